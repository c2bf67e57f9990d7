package policy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/siteapi"
)

const restrictedTable = "[[data]]\nurl = 'https://a.org/hess/'\npath = '/data/hess'\ndefinitions = ['cutout']\n"

const somePublicKey = "ed25519:O2onvM62pC1io6jQKm8Nc2UyFXcd4kOmOsBIoYtZ2ik"

func parseWithFormat(t *testing.T, text string) *Policy {
	t.Helper()
	p, err := Parse("policy.toml", []byte("format = 1\n"+text))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func ruleByVersion(name string) string {
	return fmt.Sprintf("[[allow]]\ndefinition = %q\nversion = ['*']\n", name)
}

func TestURLsOfRestrictedData(t *testing.T) {
	dir := t.TempDir()
	hess, link := filepath.Join(dir, "h e"), filepath.Join(t.TempDir(), "link")
	if err := errors.Join(os.MkdirAll(hess+"/dl3", 0o700), os.Symlink(hess, link)); err != nil {
		t.Fatal(err)
	}
	text := "fetch.urls = ['https://*/', 'http://*/']\n" + strings.Replace(restrictedTable, "/data/hess", hess, 1)
	for address, path := range map[string]string{"parent": dir, "child": hess + "/dl3", "link": link} {
		text += fmt.Sprintf("[[data]]\nurl = 'https://%s.org'\npath = %q\n", address, path)
	}
	p := parseWithFormat(t, text+ruleByVersion("cutout")+ruleByVersion("detect"))

	for address, want := range map[string]string{
		"https://a.org/hess/x":       "cutout",
		"https://a.org/hess":         "cutout",
		"https://A.org:443/h%65ss/":  "cutout",
		"https://parent.org/h%20e/x": "cutout",
		"https://child.org/x":        "cutout",
		"https://link.org/x":         "cutout",

		"https://a.org/hess/x?a=b": "",
		"http://a.org/hess/x":      "",
		"https://a.org//hess/x":    "",
		"https://a.org/hess%2Fx":   "",
		"https://a.org/hess;a/x":   "",

		"https://a.org/hess2/x": "cutout detect",
		"https://parent.org/x":  "cutout detect",
		"https://parent.org/":   "cutout detect",
	} {
		var got []string
		for _, code := range []string{"cutout", "detect"} {
			_, err := p.Match(Request{Definition: code, URLs: []string{address}})
			if refusal, _ := errors.AsType[*Refusal](err); err == nil {
				got = append(got, code)
			} else if refusal == nil || refusal.Clause != "data.definitions" {
				t.Errorf("%s with %s: got %v, want a refusal by data.definitions", code, address, err)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s is given to %q, want %q", address, got, want)
		}
	}
}

func TestWhoIsTheListedCode(t *testing.T) {
	key, digest := somePublicKey, strings.Repeat("a", 64)
	signed := fmt.Sprintf("keys = [%q]\n", key)
	byDigest := fmt.Sprintf("[[allow]]\ndefinition = 'cutout'\ndigest = [%q]\ndrafts = true\n", digest)
	anyCode := "[[allow]]\ndefinition = '*'\n" + signed
	for _, c := range []struct {
		name, rules string
		request     Request
		refusal     string
	}{
		{"by version", ruleByVersion("cutout"), Request{}, ""},
		{"by key", "[[allow]]\ndefinition = 'cutout'\n" + signed, Request{}, ""},
		{"reviewed draft", byDigest, Request{Draft: true}, ""},
		{"any draft", ruleByVersion("cutout") + "drafts = true\n", Request{Draft: true}, "not to a draft"},
		{"any code of a key", anyCode, Request{}, `no rule with definition = "cutout"`},
		{"other owner", byDigest + "owners = ['ada']\n" + anyCode, Request{Owner: "bob"}, "no rule with"},
		{"test", byDigest, Request{Owner: siteapi.TestOwner}, "not to test jobs"},
		{"script", byDigest + "[[allow]]\nscripts = true\n" + signed, Request{Definition: siteapi.Scripts}, "not to scripts"},
	} {
		p, r := parseWithFormat(t, "tests = true\n"+restrictedTable+c.rules), c.request
		r.Key, r.Digest, r.Version = key, digest, "1"
		if r.Definition == "" {
			r.Definition = "cutout"
		}
		if _, err := p.Match(r); err != nil {
			t.Errorf("%s: a job without the data is refused: %v", c.name, err)
		}
		if access := p.AccessFor(r); (len(access.Closed) == 0) != (c.refusal == "") {
			t.Errorf("%s: the access is %+v, and the expected refusal %q", c.name, access, c.refusal)
		}
		r.URLs = []string{"https://a.org/hess/x"}
		if _, err := p.Match(r); (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: got %v, want the refusal %q", c.name, err, c.refusal)
		}
	}
}

func TestRestrictedDataNeedsSandbox(t *testing.T) {
	rule := parseWithFormat(t, restrictedTable+ruleByVersion("detect")).Allow[0]
	if rule.Sandbox == nil || !*rule.Sandbox {
		t.Error("a rule without the key sandbox does not demand it")
	}

	trust := fmt.Sprintf("[[allow]]\nscripts = true\nkeys = [%q]\n", somePublicKey)
	for text, want := range map[string]string{
		restrictedTable + trust + "sandbox = false":                   "policy.toml:9: allow[0].sandbox: cannot be false",
		restrictedTable + ruleByVersion("detect") + "sandbox = false": "could read /data/hess",
		strings.Replace(restrictedTable, "'cutout'", "", 1):           "data[0].definitions: the list is empty",
		strings.Replace(restrictedTable, "cutout", "*", 1):            `"*" is not a valid definition name`,
	} {
		if _, err := Parse("policy.toml", []byte("format = 1\n"+text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s\ngot %v, want %q", text, err, want)
		}
	}
}

func TestAccessAfterChange(t *testing.T) {
	first := parseWithFormat(t, restrictedTable)
	other := parseWithFormat(t, strings.Replace(restrictedTable, "cutout", "detect", 1))
	for _, c := range []struct {
		name   string
		now    *Policy
		access Access
		want   bool
	}{
		{"unchanged", first, first.AccessOf("cutout"), true},
		{"new table", first, Access{}, false},
		{"code removed", other, first.AccessOf("cutout"), false},
		{"code added", other, first.AccessOf("detect"), true},
		{"table removed", new(Policy), first.AccessOf("detect"), true},
	} {
		if got := c.now.Holds(c.access); got != c.want {
			t.Errorf("%s: Holds is %v, want %v", c.name, got, c.want)
		}
	}
}
