package coordinator

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/coordinator/auth"
)

// TestTokenErrors checks that errors in tokens and in [mail] have file, line and key.
func TestTokenErrors(t *testing.T) {
	good := auth.HashToken("secret")
	const provider = "data = 'd'\n[openid]\nissuer = 'https://iam.example.org'\nclient_id = 'c'\n"
	const mapping = provider + "groups_claim = 'groups'\n[openid.groups]\n"
	for _, c := range []struct{ text, want string }{
		{"data = 'd'\n[[token]]\nname = 'a'\nsha256 = '" + good + "'\n", ""},
		{"data = 'd'\n[[token]]\nname = 'a'\nsha256 = 'abc'\n", ":4: token[0].sha256: must be 64 hexadecimal digits"},
		{
			"data = 'd'\n[[token]]\nname = 'a'\nsha256 = '" + good + "'\n[[token]]\nname = 'b'\n",
			":5: token[1].sha256: must be 64",
		},
		{
			"data = 'd'\n[[token]]\nname = 'a:b'\nsha256 = '" + good + "'\n",
			":3: token[0].name: must have 1 to 128 visible characters",
		},
		{
			"data = 'd'\n[[token]]\nname = 'a'\nsha256 = '" + good + "'\noperator = true\n[[token]]\nname = 'a'\nsha256 = '" +
				auth.HashToken("other") + "'\n",
			":7: token[1].name: rights belong to the user",
		},
		{
			"data = 'd'\npublic_url = 'https://c'\nwebhook_networks = ['10.1.0.0/16', '10.2.0.1']\n" +
				"[mail]\nserver = 'm:25'\nfrom = 'a@b.c'\n", "",
		},
		{"data = 'd'\n[mail]\nserver = 'm:25'\nfrom = 'a@b.c'\n", ":2: mail: needs public_url"},
		{"data = 'd'\n[mail]\nserver = 'm'\nfrom = 'a@b.c'\n", ":3: mail.server: must be an address"},
		{"data = 'd'\nwebhook_networks = ['10.1']\n", ":2: webhook_networks[0]: "},
		{"data = 'd'\norigins = ['*']\n", `:2: origins[0]: "*" has a wildcard`},
		{"data = 'd'\norigins = ['https://a', 'portal.org']\n", `:2: origins[1]: "portal.org" is not an origin`},
		{"data = 'd'\norigins = ['null']\n", `:2: origins[0]: "null" is not an origin`},
		{"data = 'd'\norigins = ['https://a/tools']\n", `:2: origins[0]: "https://a/tools" has a path`},
		{"data = 'd'\norigins = ['https://münchen.de']\n", `:2: origins[0]: "https://münchen.de" has a host that is not`},
		{"data = 'd'\norigins = ['https://a:70000']\n", `:2: origins[0]: "https://a:70000" has a port above`},
		{"data = 'd'\n[web]\nlogo = 'none.png'\n", ":3: web.logo: open "},
		{"data = 'd'\n[web]\nlogo = 'coordinator.toml'\n", ":3: web.logo: /"},
		{"data = 'd'\nhtpp = 'x'\n", ":2: htpp: unknown key"},
		{"data = 'd'\n[openid]\nissuer = 'https://iam.example.org'\nclient_id = 'c'\n", ""},
		{"data = 'd'\n[openid_providers.orcid]\nissuer = 'https://o.example'\nclient_id = 'c'\n", ""},
		{"data = 'd'\n[openid_providers.orcid]\nissuer = 'o'\n", ":3: openid_providers.orcid.issuer: must be"},
		{"data = 'd'\n[openid_providers.'a/b']\nissuer = 'o'\n", ":2: openid_providers.a/b: the name must have"},
		{
			"data = 'd'\n[openid]\nissuer = 'https://o.example'\nclient_id = 'c'\n" +
				"[openid_providers.b]\nissuer = 'https://o.example'\nclient_id = 'd'\n",
			":6: openid_providers.b.issuer: is also the issuer of [openid]",
		},
		{"data = 'd'\n[openid]\nissuer = 'iam.example.org'\n", ":3: openid.issuer: must be the https URL"},
		{"data = 'd'\n[openid]\nissuer = 'https://iam.example.org'\n", ":2: openid.client_id: is missing"},
		{mapping + "'/hess/members' = 'hess'\n'urn:geant:x.org:group:cta#x.org' = 'cta'\n", ""},
		{mapping + "'/a' = 'users'\n", ":7: openid.groups./a: a provider cannot choose the members of the group users"},
		{mapping + "hess = '/hess'\n", `:7: openid.groups.hess: "/hess" cannot be the name of a group`},
		{mapping + "'x.org' = 'A'\n", `:7: openid.groups.x.org: "A" cannot be the name of a group`},
		{mapping + "'/a' = ['a', 'b']\n", ":7: openid.groups."},
		{mapping + "'/a' = 'a'\ngroups_valid = 'week'\n", ":8: openid.groups.groups_valid: is a key of the provider"},
		{mapping, `:5: openid.groups_claim: needs a table "groups"`},
		{provider + "[openid.groups]\na = 'a'\n", ":2: openid.groups_claim: is missing"},
		{provider + "groups_valid = '1d'\n", ":5: openid.groups_valid: has no effect without groups_claim"},
		{provider + "groups_claim = 'g'\ngroups_valid = '0'\ngroups = {a = 'a'}\n", ":6: openid.groups_valid: must be longer"},
	} {
		path := filepath.Join(t.TempDir(), "coordinator.toml")
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := LoadFile(path)
		if c.want == "" && err == nil {
			continue
		}
		if err == nil || c.want == "" || !strings.HasPrefix(err.Error(), path+c.want) {
			t.Errorf("%q: %v, want %s", c.text, err, c.want)
		}
	}
}

func TestValidateAddresses(t *testing.T) {
	for address, want := range map[string]string{
		"127.0.0.1:0": "", "[::1]:8080": "", ":0": "",
		"127.0.0.1:99999":           "http: \"127.0.0.1:99999\": a port is a number from 0 to 65535",
		"127.0.0.1:no-such-service": "http: \"127.0.0.1:no-such-service\": a port is a number",
		"127.0.0.1":                 "http: \"127.0.0.1\" is not an address of the form host:port",
	} {
		c := Config{Dir: "d", Logger: slog.New(slog.DiscardHandler), HTTP: address, SFTP: ":0"}
		got := ""
		if err := c.validate(); err != nil {
			got = err.Error()
		}
		if (got == "") != (want == "") || !strings.HasPrefix(got, want) {
			t.Errorf("%s: %q, want %q", address, got, want)
		}
	}
}

func TestMistakesThatOnlyWarn(t *testing.T) {
	t.Setenv("HOME", "/home/ada")
	path := filepath.Join(t.TempDir(), "coordinator.toml")
	if err := os.WriteFile(path, []byte("\ufeffdata = '~/consort'\n[file.s3]\nbucket = 'b'\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := LoadFile(path)
	if err != nil || f.Data != "/home/ada/consort" || len(f.Warnings) != 1 ||
		!strings.Contains(f.Warnings[0], ":2: file: unknown key") {
		t.Errorf("got %+v, %v; want the data in the home folder, and a warning about the table", f, err)
	}
}

func TestOriginsAsBrowsersSendThem(t *testing.T) {
	for written, want := range map[string]string{
		"https://portal.example.org": "https://portal.example.org", " HTTPS://Portal.Org:443/ ": "https://portal.org",
		"http://localhost:8000": "http://localhost:8000", "http://a:80": "http://a", "https://a:80": "https://a:80",
		"http://[::1]:8000/": "http://[::1]:8000", "http://[::1]": "http://[::1]",
	} {
		if got, err := parseOrigin(written); got != want || err != nil {
			t.Errorf("origin %q: got %q, %v; want %q", written, got, err, want)
		}
	}
}

func TestKindsOfLogos(t *testing.T) {
	for text, want := range map[string]string{
		"\x89PNG\r\n\x1a\n": "image/png", "\xff\xd8\xff": "image/jpeg", "": "", "%PDF-1.7": "",
		"\ufeff<!-- logo -->\r\n<svg/>":      "image/svg+xml",
		"<!doctype html><html><svg/></html>": "",
		"<?xml version='1.0' encoding='iso-8859-1'?><!-- \xe9 -->" +
			"<!DOCTYPE svg [<!ENTITY ns 'x'>]><svg xmlns='&ns;'/>": "image/svg+xml",
	} {
		path := filepath.Join(t.TempDir(), "logo.PNG")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, got, err := readLogo(path); got != want || (err == nil) != (want != "") {
			t.Errorf("logo %q: got type %q, %v; want %q", text, got, err, want)
		}
	}
}
