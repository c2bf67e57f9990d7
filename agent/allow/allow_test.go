package allow

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/agent/agenttest"
	"consort/agent/policy"
	"consort/shared/config"
	"consort/shared/definition"
)

func bundle(t *testing.T, files map[string]string) *definition.Bundle {
	t.Helper()
	contents := map[string][]byte{}
	for name, text := range files {
		contents[name] = []byte(text)
	}
	b, err := definition.FromFiles(contents)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func writePolicy(t *testing.T, text string, mode os.FileMode) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policy.toml")
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestAdd checks that the new rule allows exactly the definition, and that the rest of the file stays as it is.
func TestAdd(t *testing.T) {
	b := bundle(t, agenttest.Code(agenttest.Hello))
	rule := policy.Rule{
		Definition: "code", Digests: []string{b.Digest}, Owners: []string{"ada"}, MaxDuration: config.Duration(time.Hour),
		MaxMemory: 4 << 30,
	}
	text, err := Text(rule)
	if err != nil {
		t.Fatal(err)
	}

	const before = "# mine  \nformat = 1\n[[allow]]\ndefinition='x'\nversion=['1']   # no line break at the end"
	path := writePolicy(t, before, 0o640)
	link := filepath.Join(t.TempDir(), "link.toml")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	if err := Add(link, text); err != nil {
		t.Fatal(err)
	}

	after, _ := os.ReadFile(path)
	if !strings.HasPrefix(string(after), before+"\n\n[[allow]]\n") {
		t.Errorf("the file is now:\n%s", after)
	}
	if info, err := os.Lstat(path); err != nil || info.Mode() != 0o640 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	p, err := policy.Load(link)
	if err != nil {
		t.Fatal(err)
	}
	request := policy.Request{Definition: "code", Version: "1", Digest: b.Digest, Owner: "ada", Duration: time.Minute}
	if n, err := p.Match(request); n != 2 || err != nil {
		t.Errorf("rule %d, %v", n, err)
	}
	request.Digest = strings.Repeat("0", 64)
	if _, err := p.Match(request); err == nil {
		t.Error("another code is allowed, too")
	}
}

func TestRefusesInvalidPolicies(t *testing.T) {
	good := "[[allow]]\ndefinition = 'a'\nversion = ['1']\n"
	for _, c := range []struct{ before, rule, want string }{
		{"format = 1\nx = 1\n", good, "correct the policy first"},
		{"format = 1\nallow = []\n", good, "would not be valid"},
		{"format = 1\n", "[[allow]]\ndefinition = 'a'\nunknown = 'x'\n", "unknown"},
	} {
		path := writePolicy(t, c.before, 0o600)
		if err := Add(path, c.rule); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %q", c.before, err, c.want)
		}
		if text, _ := os.ReadFile(path); string(text) != c.before {
			t.Errorf("%q was changed to %q", c.before, text)
		}
	}
}

// TestShow checks that no file is missing, and that a code cannot hide its text with escape sequences.
func TestShow(t *testing.T) {
	files := agenttest.Code("echo 1 \x1b[2K\u202e hidden\n")
	files["definition.toml"] = strings.Replace(files["definition.toml"], `["run.sh"]`, `["run.sh", "data"]`, 1)
	files["data"] = "a\x00b"
	b := bundle(t, files)
	var out strings.Builder
	if err := Show(&out, b, false); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{b.Digest, "----- run.sh", "echo 1 \uFFFD[2K\uFFFD hidden",
		"----- data (3 bytes)\nnot text", "a time limit of 1m by default, at most 10m", "the parameter mark, which can be any text",
		"the file data, which is not shown"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, out.String())
		}
	}
	if strings.ContainsAny(out.String(), "\x1b\u202e") {
		t.Error("control characters reach the terminal")
	}
}

func TestCheckNames(t *testing.T) {
	files := map[string][]byte{}
	for name, text := range agenttest.Code(agenttest.Hello) {
		files[name] = []byte(text)
	}
	for ref, ok := range map[string]bool{
		"code": true, "other": false, "code@9": false, "code@draft": true, "other@draft": false, "code@9-draft1": false,
	} {
		if _, err := check(ref, definition.NewFiles(files)); (err == nil) != ok {
			t.Errorf("%s: %v", ref, err)
		}
	}
}
