package ownscript

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"consort/shared/definition"
	"consort/shared/userapi"
)

// TestDefinitionsOfRelease compares the definitions of some commands with those that the third release wrote. A stored
// sweep knows its script by the digest, so with any other text its completed rows would count as outdated.
func TestDefinitionsOfRelease(t *testing.T) {
	folder := fstest.MapFS{
		"fit.py":     {Data: []byte("import model\n")},
		"model.py":   {Data: []byte("slope = 2\n")},
		"job.sh":     {Data: []byte("#!/bin/sh\n#SBATCH -t 5 --mem=300 -o log.txt --no-requeue\necho $1\n"), Mode: 0o755},
		"data/a.txt": {Data: []byte("1\n")},
		"data/b.txt": {Data: []byte("2\n")},
	}

	var rows Rows
	for _, each := range [][2]string{{"n", "1..3"}, {"band", "g,r"}} {
		if _, err := rows.AddValues(t.Context(), each[0], each[1]); err != nil {
			t.Fatal(err)
		}
	}
	if err := rows.AddFiles("f", []string{"data/a.txt", "data/b.txt"}); err != nil {
		t.Fatal(err)
	}

	ownSite := &Account{Sites: []userapi.Site{{Name: "tycho.ada"}}}
	ownSite.Name = "tycho.ada"
	ownSite.Conda = "astro"

	for name, c := range map[string]Command{
		"single":    {Words: []string{"fit.py", "data/a.txt", "--title", "M 31"}},
		"jobscript": {Words: []string{"job.sh"}, Software: []string{"casa"}},
		"own-site":  {Words: []string{"fit.py"}, Account: ownSite},
		"chain":     {Words: []string{"fit.py", "sweep:earlier/files"}},
		"sweep":     {Words: []string{"fit.py", "{n}", "{band}", "{f}"}, Sweep: "all", Rows: rows},
	} {
		t.Run(name, func(t *testing.T) {
			c.Dir = t.TempDir()
			if err := os.CopyFS(c.Dir, folder); err != nil {
				t.Fatal(err)
			}

			want, err := os.ReadFile("testdata/released/" + name + ".txt")
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(string(want), describeDefinition(t, c)); diff != "" {
				t.Errorf("stored sweeps would take this for an edit of their script (-release +today):\n%s", diff)
			}
		})
	}
}

// describeDefinition returns the digest, the definition.toml and the folder.list of a command.
func describeDefinition(t *testing.T, c Command) string {
	c.Key = "ed25519:" + strings.Repeat("A", 43)
	c.Notef = t.Logf
	c.Resources = map[string]string{}
	if c.Account == nil {
		c.Account = new(Account)
	}

	s, err := Read(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	project, err := s.Project(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := project.Bundle.File(definition.MainFile).Bytes()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s\n\n%s\n%s", project.Bundle.Digest, text, s.Folder.Text())
}
