package project

import (
	"os/exec"
	"strings"
	"testing"

	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userkey"
)

func TestPythonPathKeepsThatOfSite(t *testing.T) {
	s := &definition.Script{PythonPath: []string{"my $lib", "/opt/a"}}
	for ofSite, want := range map[string]string{"": "/usr/my $lib:/opt/a", "/a b": "/usr/my $lib:/opt/a:/a b"} {
		cmd := exec.Command("/bin/sh", "-c", "cd /usr && "+exportVariables(s)+`printf %s "$PYTHONPATH"`)
		cmd.Env = []string{"PYTHONPATH=" + ofSite}
		if got, err := cmd.Output(); string(got) != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func TestOnlySignedSecretsAreAccepted(t *testing.T) {
	key, err := userkey.Open(t.TempDir() + "/key")
	if err != nil {
		t.Fatal(err)
	}
	d := &definition.Definition{Script: &definition.Script{Secrets: map[string]string{"p": "TOKEN"}}}
	d.Key = key.Public()
	scope := script.Scope{Federation: "f", Owner: "ada", Digest: "1"}
	sent := func(text string) []siteapi.Parameter {
		return []siteapi.Parameter{{Name: "p", Values: []string{text}, Secret: true}}
	}

	signed := script.SignSecret(key, scope, "TOKEN", "hush")
	if err := checkSecrets(d, scope, sent(signed.Text())); err != nil {
		t.Errorf("the signed secret was refused: %v", err)
	}
	if signed == script.SignSecret(key, scope, "TOKEN", "hush") {
		t.Error("two signatures are equal, want a new salt for each")
	}

	changed := signed
	changed.Value = "other"
	for name, parameters := range map[string][]siteapi.Parameter{
		"another value":  sent(changed.Text()),
		"another name":   sent(script.SignSecret(key, scope, "OTHER", "hush").Text()),
		"another script": sent(script.SignSecret(key, script.Scope{Federation: "f", Owner: "ada"}, "TOKEN", "hush").Text()),
		"no signature":   sent("hush"),
		"one more":       append(sent(changed.Text()), sent(signed.Text())...),
		"none":           nil,
	} {
		if err := checkSecrets(d, scope, parameters); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: got %v, want a refusal without the value", name, err)
		}
	}
}
