package authortest

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent"
	"consort/agent/allow"
	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/userapi"
)

// withData writes a definition that also has a file "data".
func withData(t *testing.T, script, data string) string {
	dir := folder(t, strings.Replace(source("mine", "1", ""), `["bin/run.sh"]`, `["bin/run.sh", "data"]`, 1), script)
	write(t, filepath.Join(dir, "data"), data)
	return dir
}

func TestAdministratorSeesLargeDefinition(t *testing.T) {
	w, data := newWorld(t), make([]byte, 33<<20)
	w.alice.ok(publish, withData(t, "echo the script", string(data)))
	c, err := userapi.New(userapi.Config{Server: w.URL, Token: coordtest.Operator})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	invitation, err := c.AddSite(t.Context(), userapi.AddSite{Name: "rome"})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	_, err = agent.Enrol(t.Context(), agent.EnrolConfig{Server: w.URL, Token: invitation.Token, Dir: dir, Site: "rome"})
	if err != nil {
		t.Fatal(err)
	}
	site, err := agent.LoadConfig(filepath.Join(dir, "agent.toml"))
	if err != nil {
		t.Fatal(err)
	}
	spool, err := definition.NewSpool(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer spool.Close()

	var shown strings.Builder
	bundle, err := allow.Fetch(t.Context(), site, "mine", spool)
	if err == nil {
		err = allow.Show(&shown, bundle, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	w.WantWords(shown.String(), "echo the script", fmt.Sprintf("not text; SHA-256 %x", sha256.Sum256(data)))
}

// TestLargeDefinitionRuns has more files than an agent keeps in memory.
func TestLargeDefinitionRuns(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "try")
	const script = "test -x bin/run.sh && test ! -x data && tail -c 4 data >answer.txt"
	code := withData(t, script, strings.Repeat("x", 2<<20)+"end")
	user{t: t}.ok("definition try", code, "-d", dir)
	wantFile(t, "xend", dir, "job/work/answer.txt")
}
