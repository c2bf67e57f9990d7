package ownscript

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/cmd/consort/cli/news"
	"consort/shared/definition"
	"consort/shared/sbatch"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/userkey"
)

// TestDefinitionsOfRelease compares the definitions of some commands with those that the releases wrote, both plain and
// sealed. Sweeps, --key and --reuse know a script by its digest, so with any other text they would miss their stored jobs.
// An update of the TOML library can change that text too.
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

	fit := []string{"fit.py"}
	job := []string{"job.sh"}
	array := sbatch.Option{Name: "array", Value: "1-7:2%2"}
	inPlace := sbatch.Option{Name: "chdir", Value: "tycho:/data/m31"}
	inCopy := sbatch.Option{Name: "chdir", Value: "data"}
	export := sbatch.Option{Name: "export", Value: "ALL,TARGET,SEED=42"}
	afterOther := sbatch.Option{Name: "dependency", Value: "afterok:4711"}
	shell := fixedShell{}
	key := fixedKey(t)

	for name, c := range map[string]Command{
		"single":    {Words: []string{"fit.py", "data/a.txt", "--title", "M 31"}},
		"jobscript": {Words: job, Software: []string{"casa"}},
		"own-site":  {Words: fit, Account: ownSite},
		"chain":     {Words: []string{"fit.py", "sweep:earlier/files"}},
		"sweep":     {Words: []string{"fit.py", "{n}", "{band}", "{f}"}, Sweep: "all", Rows: rows},
		"env": {
			Words: []string{"fit.py", "{n}", "{f}"}, Sweep: "all", Rows: rows,
			Env: []string{"BAND={band}", "TARGET", `NOTE=it's "5 µm"`, "PYTHONPATH=data"},
		},
		"secret":         {Words: fit, SecretNames: []string{"TOKEN"}},
		"checkpoint":     {Words: fit, Parts: Parts{Patterns: []string{"state/*.h5", "chain.txt"}, Most: 10, Limit: 2 * time.Hour}},
		"chdir":          {Words: job, Account: slurmAccount(), Sbatch: []sbatch.Option{inPlace}},
		"chdir-in-copy":  {Words: job, Account: slurmAccount(), Sbatch: []sbatch.Option{inCopy}},
		"array":          {Words: job, Sbatch: []sbatch.Option{array}},
		"array-in-place": {Words: job, Account: slurmAccount(), Sbatch: []sbatch.Option{array, inPlace}},

		"streams":        {Words: fit, StdinFile: "data/a.txt", StdoutFile: "table.txt"},
		"shell":          {Words: job, Account: loginNodeAccount(), Shell: shell, Sbatch: []sbatch.Option{inPlace, export}},
		"slurm-array":    {Words: job, Account: loginNodeAccount(), Shell: shell, Sbatch: []sbatch.Option{array, inPlace}},
		"dependency":     {Words: job, Account: loginNodeAccount(), Sbatch: []sbatch.Option{inPlace, afterOther}},
		"array-for-site": {Words: job, Account: loginNodeAccount(), Sbatch: []sbatch.Option{array}, Results: "tycho:/data/out"},
	} {
		t.Run(name, func(t *testing.T) {
			c.Dir = t.TempDir()
			if err := os.CopyFS(c.Dir, folder); err != nil {
				t.Fatal(err)
			}

			plain := repeatableBundle(t, c)
			compareWithRelease(t, name+".txt", plain)

			sealed, err := script.Seal(plain, key)
			if err != nil {
				t.Fatal(err)
			}
			compareWithRelease(t, name+".sealed.txt", sealed)
		})
	}
}

// slurmAccount has one personal site with Slurm, at which every directory exists.
func slurmAccount() *Account {
	return &Account{
		Sites: []userapi.Site{{Name: "tycho.ada", Batch: "slurm"}},
		Ask: func(siteapi.FileQuestion) (*siteapi.FileAnswer, error) {
			return &siteapi.FileAnswer{Store: strings.Repeat("5", 32)}, nil
		},
	}
}

// loginNodeAccount is slurmAccount for a command on the cluster, whose Slurm gets whole arrays and dependencies.
func loginNodeAccount() *Account {
	account := slurmAccount()
	account.Sites[0].SlurmKeepsQueue = true
	account.Here = []string{"tycho.ada"}
	return account
}

// fixedShell reaches every agent. Its seal needs no key.
type fixedShell struct{}

func (fixedShell) IsTakenBy(site, store string) bool { return true }

func (fixedShell) Seal(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// fixedKey returns the key whose seed has only zeros.
func fixedKey(t *testing.T) *userkey.Key {
	data, err := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: data}), 0o600); err != nil {
		t.Fatal(err)
	}

	key, err := userkey.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// repeatableBundle returns the plain definition of a command, with fixed values in place of its random ones.
func repeatableBundle(t *testing.T, c Command) *definition.Bundle {
	c = withVariables(c, map[string]string{"TARGET": "M {31}", "TOKEN": "hush"})
	c.Reporter = news.New(func(line string) { t.Log(line) })
	c.Resources = map[string]string{}
	if c.Account == nil {
		c.Account = new(Account)
	}
	if c.StdinFile != "" {
		c.StdinFile = filepath.Join(c.Dir, c.StdinFile)
		c.StdoutFile = filepath.Join(c.Dir, c.StdoutFile)
		if err := os.WriteFile(c.StdoutFile, nil, 0o644); err != nil { // as the shell does
			t.Fatal(err)
		}
	}

	s, err := Read(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if s.Array != nil {
		s.variables[sbatch.ArrayIDVariable] = "1234567890"
	}
	if s.Account.InPlace != nil {
		s.Account.InPlace.Number = strings.Repeat("7", 32)
	}
	if inPlace := s.Account.InPlace; inPlace != nil && inPlace.SubmitDir == c.Dir {
		inPlace.SubmitDir = "/home/ada/m31"
	}
	if s.Account.HasShell() {
		s.Account.InPlace.Shell = s.shellID(strings.Repeat("8", 32))
	}

	project, err := s.Project(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return project.Bundle
}

// compareWithRelease compares the digest, the definition.toml and the folder.list with a file of testdata/released.
func compareWithRelease(t *testing.T, name string, b *definition.Bundle) {
	t.Helper()
	files := b.Contents()
	got := fmt.Sprintf("%s\n\n%s\n%s", b.Digest, files[definition.MainFile], files[definition.FolderFile])

	want, err := os.ReadFile("testdata/released/" + name)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s: stored sweeps would take this for an edit of their script (-release +today):\n%s", name, diff)
	}
}
