package main

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/policy"
	"consort/coordinator"
	"consort/shared/userapi"
)

// TestDevNeedsToken checks that other machines can only reach a server that requires a token.
func TestDevNeedsToken(t *testing.T) {
	logger := slog.New(slog.DiscardHandler)
	for _, c := range []struct {
		http, token string
		refused     bool
	}{
		{"127.0.0.1:8080", "", false}, {"[::1]:0", "", false}, {"localhost:0", "", false},
		{"0.0.0.0:0", "", true}, {"[::]:0", "", true}, {":8080", "", true}, {"192.0.2.1:80", "", true},
		{"0.0.0.0:0", "secret", false}, {"192.0.2.1:80", "secret", false},
	} {
		cfg, _, err := devConfig(&serverFlags{data: t.TempDir(), http: c.http, token: c.token}, logger)
		if want := c.token == ""; cfg.LocalOnly != want { // with a token, the login page must be open to any name
			t.Errorf("%s %q: LocalOnly is %t, want %t", c.http, c.token, cfg.LocalOnly, want)
		}
		if (err != nil) != c.refused {
			t.Errorf("%s %q: %v", c.http, c.token, err)
		}
		if err != nil && !strings.Contains(err.Error(), "--token-file") {
			t.Errorf("%s: %v", c.http, err)
		}
	}
}

func TestDevReadsOrigins(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	flags := &serverFlags{config: "../../examples/portal/coordinator.toml", http: "127.0.0.1:0"}
	cfg, _, err := devConfig(flags, slog.New(slog.DiscardHandler))
	if err != nil || len(cfg.Origins) == 0 || cfg.Origins[0] != "http://localhost:8000" {
		t.Errorf("the file of the example portal gives the origins %q, %v; want http://localhost:8000", cfg.Origins, err)
	}
}

// TestReadyLine checks that clients on this machine can use the printed addresses and commands.
func TestReadyLine(t *testing.T) {
	got := readyLine("https", coordinator.Addresses{
		HTTP: "[::]:1", SFTP: "0.0.0.0:2", Peer: "192.0.2.1:3", Metrics: "[::1]:4",
	})
	if want := "ready http=https://127.0.0.1:1 sftp=127.0.0.1:2 peer=192.0.2.1:3 metrics=[::1]:4"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	open, guarded := firstSteps("consort", "http://127.0.0.1:1", false), firstSteps("consort", "http://127.0.0.1:1", true)
	if first, _, _ := strings.Cut(open, "\n"); first != "Open http://127.0.0.1:1 in your browser." {
		t.Errorf("a person reads first: %q", first)
	}
	if strings.Contains(open, "oken") || !strings.Contains(guarded, "export CONSORT_TOKEN=") ||
		!strings.HasPrefix(guarded, "Open http://127.0.0.1:1 in your browser. Log in with the token") ||
		!strings.Contains(guarded, `curl -sS -D- -o/dev/null -H "Authorization: Bearer $CONSORT_TOKEN" -F series`) {
		t.Errorf("%s%s", open, guarded)
	}
}

// TestDevKeepsThePolicy checks that a start only adds rules for definitions that the policy does not name.
func TestDevKeepsThePolicy(t *testing.T) {
	site := &localSite{dir: filepath.Join(t.TempDir(), "agent")}
	path := filepath.Join(site.dir, "policy.toml")
	published := []userapi.DefinitionSummary{{Name: "fold"}, {Name: "probe"}, {Name: "many"}}
	start := func() string {
		t.Helper()
		if err := errors.Join(site.writePolicy(firstPolicy), allowPublished(path, published)); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	if first := start(); !strings.Contains(first, "\n[packages]\n") {
		t.Errorf("the first policy has no [packages]:\n%s", first)
	}
	const mine = "format = 1\n# [packages]\n[[allow]]\ndefinition = 'fold'\nversion = ['1']\nmax_cores = 1\n" +
		"# [[allow]]\n# definition = \"probe\"\n"
	if err := os.WriteFile(path, []byte(mine), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if got, want := start(), mine+"\n[[allow]]\ndefinition = \"many\"\nversion = [\"*\"]\ndrafts = true\n"; got != want {
			t.Errorf("the policy is now\n%s", got)
		}
	}
	p, err := policy.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Match(policy.Request{Definition: "many", Version: "0.9"}); err != nil {
		t.Error(err)
	}
	if _, err := p.Match(policy.Request{Definition: "probe", Version: "1"}); err == nil {
		t.Error("the policy allows a definition that it does not name")
	}
	const broken = "format = \n"
	if err := os.WriteFile(path, []byte(broken), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := start(); got != broken {
		t.Errorf("a policy with an error became\n%s", got)
	}
}
