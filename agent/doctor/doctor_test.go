package doctor

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/agent"
	"consort/agent/agenttest"
	"consort/agent/attempt/trial"
	"consort/agent/batch"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// queue is a batch system with a given answer to the trial job. The tests of cmd/consort-agent use the real one.
type queue struct {
	output string
	err    error
	has    siteapi.Capabilities
	answer func(agent.Trial) (string, error) // replaces output and err
}

func (q queue) Check(context.Context) []batch.Finding { return []batch.Finding{{Subject: "sbatch"}} }

func (q queue) TrySandbox(context.Context, batch.Placement) error { return agent.ErrNoSandbox }

func (q queue) Capabilities(context.Context, batch.Placement) (siteapi.Capabilities, error) {
	return q.has, nil
}

func (q queue) Run(_ context.Context, job agent.Trial) (string, error) {
	if job.Placement.Account == "nope" {
		return "", batch.ErrRejected
	}
	if q.answer != nil {
		return q.answer(job)
	}
	return q.output, q.err
}

// TestTrialOfEachPlacement: a wrong rule is named, and does not prevent the other checks.
func TestTrialOfEachPlacement(t *testing.T) {
	site := agent.Config{Policy: filepath.Join(t.TempDir(), "policy.toml")}
	text := "format = 1\n"
	for _, account := range []string{"nope", "astro", "astro", "solar"} {
		text += "[[allow]]\ndefinition = 'probe'\nversion = ['*']\naccount = '" + account + "'\n"
	}
	if err := os.WriteFile(site.Policy, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	cfg := Config{TrialTimeout: time.Minute, Batch: func(agent.Config) Batch { return queue{output: "node n7\n"} }}
	all := slices.DeleteFunc(checkBatch(t.Context(), cfg, site), func(r Result) bool {
		return r.Check == "code probe" || strings.HasSuffix(r.Check, "sandbox")
	})
	if len(all) != 5 || all[1].OK || !strings.Contains(all[1].Fix, "rule 1") || all[2].Detail != "it ran on n7" ||
		!strings.Contains(all[4].Detail, "rule 4") {
		t.Errorf("%+v", all)
	}
}

// examine enrols a site, changes its agent.toml, and returns the result of a check.
func examine(t *testing.T, q queue, check, pattern, text string) Result {
	t.Helper()
	dir := t.TempDir()
	done, err := agent.Enrol(t.Context(), agent.EnrolConfig{
		Server: agenttest.New(t).URL, Token: agenttest.Token, Dir: dir,
	})
	if err != nil {
		t.Fatal(err)
	}
	config, err := os.ReadFile(done.ConfigFile)
	if err != nil {
		t.Fatal(err)
	}
	changed := regexp.MustCompile("(?m)"+pattern).ReplaceAll(config, []byte(text))
	if err := os.WriteFile(done.ConfigFile, changed, 0o600); err != nil {
		t.Fatal(err)
	}

	all := Run(t.Context(), Config{
		ConfigFile: done.ConfigFile, TrialTimeout: time.Minute, Batch: func(agent.Config) Batch { return q },
	})
	for _, r := range all {
		if r.Check == check {
			return r
		}
	}
	t.Fatalf("%s is missing in %+v", check, all)
	return Result{}
}

func TestProblems(t *testing.T) {
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	defer secure.Close()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	const none = "^no such line$"
	const otherKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAov4LCXFMP3ZPhbcQttGpTU5IDgaXfnM2TyRDIbX+BE"
	for _, c := range []struct {
		name, check, pattern, text string
		q                          queue
		problem, fix               string // both empty: all is well
	}{
		{"all is well", "protection", none, "", queue{output: "node n7\n"}, "", ""},
		{"host key", "SFTP", "^host_key = .*$", "host_key = '" + otherKey + "'", queue{}, ", expected ", "Ask the operator"},
		{"removed node", "SFTP", "^address = .*$", "address = '" + testenv.ReserveAddress(t) + "'", queue{}, "", ""},
		{"removed server", "HTTPS", `^servers = \[`, "servers = ['" + secure.URL + "', ", queue{}, "unknown authority",
			"has been removed from the cluster"},
		{"name", "name service", "^servers = .*$", "servers = ['https://no.invalid']", queue{}, "no.invalid", "getent hosts"},
		{"authority", "HTTPS", "^servers = .*$", "servers = ['" + secure.URL + "']", queue{}, "unknown authority", "set ca"},
		{"wrong cluster", "site key", "^cluster = .*$", "cluster = 'other'", queue{}, "not valid", "ask the operator"},
		{"state is a file", "disk of state", "^state = .*$", "state = '" + file + "'", queue{}, "not a directory",
			"set state"},
		{"not shared", "work folder", none, "", queue{err: trial.ErrNotShared}, "compute nodes", "set work"},
		{"no trial", "trial job", none, "", queue{err: errors.New("invalid partition")}, "invalid partition", "by hand"},
		{"key is exposed", "protection", none, "", queue{output: "node n\nreads /k\nwrites /p\n"},
			"a job can read /k and write /p", "Get the sandbox"},
		{"configuration", "configuration", "^site = .*$", "sites = 'x'", queue{}, "sites", "correct"},
		{"dotted header", "configuration", `\z`, "[bach.slurm]\na = 1\n", queue{}, "bach: unknown key", "correct"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := examine(t, c.q, c.check, c.pattern, c.text)
			if r.OK != (c.problem == "") || !strings.Contains(r.Problem, c.problem) || !strings.Contains(r.Fix, c.fix) {
				t.Errorf("got %+v", r)
			}
		})
	}
}

// TestClock checks a clock that differs by an hour.
func TestClock(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(time.Hour).UTC().Format(http.TimeFormat))
	}))
	defer s.Close()
	all := checkServer(t.Context(), s.URL, "")
	if last := all[len(all)-1]; last.Check != "clock" || last.OK || !strings.Contains(last.Problem, "by 1h0m") {
		t.Errorf("got %+v", last)
	}
}
