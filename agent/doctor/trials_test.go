package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/agent"
	"consort/agent/attempt/trial"
	"consort/agent/batch"
	"consort/shared/siteapi"
)

func TestLargerTrials(t *testing.T) {
	cluster := siteapi.Capabilities{Nodes: 2, GPUs: 2, Features: []string{siteapi.FeatureMPI}}
	refused := &trial.Refusal{Err: batch.ErrRejected}
	failsIf := func(fails func(siteapi.Resources) bool, err error) func(agent.Trial) (string, error) {
		return func(job agent.Trial) (string, error) {
			if fails(job.Resources) {
				return "", err
			}
			return strings.Repeat("task\n", job.Resources.TotalTasks()), nil
		}
	}
	hasGPU := func(r siteapi.Resources) bool { return r.GPUs > 0 }

	for _, c := range []struct {
		name string
		q    queue
		want string // the checks, with a "!" before each problem
		text string
	}{
		{"one node", queue{}, "trial job,work folder,sandbox", ""},
		{"all is well", queue{has: cluster, answer: failsIf(hasGPU, nil)}, "trial job,work folder,sandbox,two tasks,GPU", ""},
		{"launcher starts one task", queue{has: cluster, output: "task\n"},
			"trial job,work folder,sandbox,!two tasks,GPU", "batch.mpi"},
		{"launcher without PMI", queue{has: cluster, output: "alone\ntask\nalone\ntask\n"},
			"trial job,work folder,sandbox,two tasks,GPU", "--mpi=pmix"},
		{"setting helps", queue{has: cluster, answer: failsIf(hasGPU, &trial.Refusal{Err: refused, Advice: "add this"})},
			"trial job,work folder,sandbox,two tasks,!GPU", "add this"},
		{"GPUs are busy", queue{has: cluster, answer: failsIf(hasGPU, trial.ErrWaiting)},
			"trial job,work folder,sandbox,two tasks,GPU", "not checked"},
		{"only GPU jobs", queue{has: cluster, answer: failsIf(func(r siteapi.Resources) bool { return !hasGPU(r) }, refused)},
			"trial job,work folder,sandbox,two tasks,GPU", "refuses jobs without a GPU"},
		{"all refused", queue{has: cluster, err: refused}, "!trial job", "by hand"},
	} {
		cfg := Config{TrialTimeout: time.Minute, Batch: func(agent.Config) Batch { return c.q }}
		all := checkBatch(t.Context(), cfg, agent.Config{})[1:]
		var checks []string
		for _, r := range all {
			checks = append(checks, map[bool]string{false: "!"}[r.OK]+r.Check)
		}
		if got := strings.Join(checks, ","); got != c.want || !strings.Contains(fmt.Sprint(all), c.text) {
			t.Errorf("%s: got %s: %v; want %s with %q", c.name, got, all, c.want, c.text)
		}
	}
}

func TestReportHasNoSecrets(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("HTTPS_PROXY", "http://ada:SECRET1@proxy.example:3128")
	t.Setenv("SLURM_JWT", "SECRET2")
	t.Setenv("SLURM_CLUSTERS", "north")
	for name, text := range map[string]string{
		"agent.toml": `servers = ["https://ada:SECRET3@consort.example"] # SECRET4
site = "meudon"
cluster = "c"
batch.mpi = ["srun", "--mpi=pmix", "--export=KEY=SECRET11"]
[[sftp]]
address = "a:22"
host_key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAov4LCXFMP3ZPhbcQttGpTU5IDgaXfnM2TyRDIbX+BE"`,
		"policy.toml": `format = 1
environment = { licence = "SECRET5", PATH = "/opt/sky/bin" }
[software.sky]
environment = { API = "SECRET6", DATA_PATH = "s3://id:SECRET7/x@store" }
container = "podman"
from = "sky"
image = "sha256:` + strings.Repeat("0", 64) + `"
options = ["--env=KEY=SECRET8", "--password=SECRET10", "--rm"]
[[allow]]
definition = "probe"
version = ["*"]
owners = ["SECRET9"]
account = "astro"`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	results := []Result{problem("software sky", "the key SECRET6 is wrong; so is SECRET2", "correct it")}
	report := Report(Config{ConfigFile: dir + "/agent.toml"}, results, func(agent.Config) (batch.Capacity, error) {
		return batch.Capacity{Partitions: []batch.Partition{{Name: "bigmem"}}}, nil
	})
	if strings.Contains(report, "SECRET") {
		t.Errorf("the report has a secret:\n%s", report)
	}
	for _, want := range []string{
		"software sky", "CLUSTERS=north", "consort.example", "/opt/sky/bin", "astro", "bigmem", "--mpi=pmix", "--rm",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("the report lacks %q:\n%s", want, report)
		}
	}
}

func TestReportLeavesOutWrongSettings(t *testing.T) {
	path := filepath.Join(t.TempDir(), "agent.toml")
	if err := os.WriteFile(path, []byte("[batch.enviroment]\nkey = 'SECRET'\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := Report(Config{ConfigFile: path}, nil, nil)
	if strings.Contains(got, "SECRET") || !strings.Contains(got, "left out") {
		t.Errorf("want that a file with a misspelt table is left out:\n%s", got)
	}
}

func TestOwnerCanChangeReadOnlyPolicy(t *testing.T) {
	site := agent.Config{State: t.TempDir(), File: "agent.toml", Batch: agent.Batch{System: "slurm"}}
	all := readTrial(site, "sees "+t.TempDir()+"/policy.toml\n", false)
	if got := all[len(all)-1]; got.OK || !strings.Contains(got.Problem, "policy.toml") {
		t.Errorf("got %+v, want that a job can write the policy", got)
	}
}
