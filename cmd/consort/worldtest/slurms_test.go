package worldtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"consort/agent/batch/sitetest"
	"consort/agent/doctor"
	"consort/shared/definition"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// TestSlurms follows an administrator at Slurms that differ: enrol, run doctor, add the lines that it prints, and run
// the same jobs. All that happens as an ordinary account. Without -soak, -seed chooses one of the set-ups.
func TestSlurms(t *testing.T) {
	t.Parallel()
	testenv.Need(t, sitetest.Slurm.Program)
	testenv.NeedRoot(t, "to run the agent as another account")
	setups := slices.Clone(slurmSetups)
	if !testenv.SoakTier() {
		setups = slices.DeleteFunc(setups, func(s slurmSetup) bool { return s.downloads })
		rand.New(rand.NewPCG(*seed, 3)).Shuffle(len(setups), func(i, j int) { setups[i], setups[j] = setups[j], setups[i] })
		setups = setups[:1]
	}

	for _, setup := range setups {
		t.Run(setup.name, func(t *testing.T) {
			r := newSlurmRun(t, setup)
			r.followDoctor(t)
			agent := r.command("sh", "-c", fmt.Sprintf(`ulimit -l %d && exec "$@"`, loginLimit), "sh",
				r.programs.Agent, "run", "--config", r.file("agent.toml"), "--log-level", "debug")
			launch(t, "", agent.Args...).name = "agent"
			r.runJobs(r.userIn(t))
		})
	}
}

// loginLimit is how many KiB of memory the agent may lock. No job must have this limit.
const loginLimit = 61

// slurmRun is a coordinator and a site with one of slurmSetups.
type slurmRun struct {
	*standalone // without its agent
	setup       slurmSetup
	cluster     *sitetest.Site
	clusterName string   // where jobs must run
	enter       []string // beginning of a command line as the site's account; variables can follow
}

func newSlurmRun(t *testing.T, setup slurmSetup) *slurmRun {
	t.Helper()
	s := &federation{standalone: &standalone{
		world: newWorld(t), http: testenv.ReserveAddress(t), sftp: testenv.ReserveAddress(t),
	}}
	s.token = aliceToken
	s.share(t)
	addReports(t, s.world)
	s.startCoordinator(t, "")

	settings := append([]string{"GPUS=2", "ACCT=0"}, setup.settings...)
	cluster := sitetest.Start(t, sitetest.Slurm, sitetest.Options{Settings: settings})
	r := &slurmRun{s.standalone, setup, cluster, slurmValue(cluster, "ClusterName"), cluster.EnterAsAccount()}
	if setup.prepare != nil {
		setup.prepare(t, r)
	}

	invitation, err := s.operator(t).AddSite(t.Context(), userapi.AddSite{Name: "meudon"})
	if err != nil {
		t.Fatalf("add the site: %v", err)
	}
	enrol := r.command(s.programs.Agent, "enroll", "--server", s.url, "--token-file", "-", "--dir", r.file(""))
	enrol.Stdin = strings.NewReader(invitation.Token + "\n")
	if out, err := enrol.CombinedOutput(); err != nil {
		t.Fatalf("enroll: %v\n%s", err, out)
	}
	addToTable(t, r.file("agent.toml"), "[batch]", "query_gap = '1s'\n"+setup.chosen)
	const rule = "[[allow]]\ndefinition = %q\nversion = ['*']\n"
	writeFile(t, r.file("policy.toml"), "format = 1\n"+fmt.Sprintf(rule+rule, "reports", "reports-mpi"))
	return r
}

// addReports adds the definition reports, and the same with a launcher as reports-mpi.
func addReports(t *testing.T, w *world) {
	t.Helper()
	w.addDefinitions(t, "testdata/slurms")
	mpi := filepath.Join(w.definitions, "reports-mpi")
	text, err := os.ReadFile("testdata/slurms/reports/definition.toml")
	if err := errors.Join(err, os.CopyFS(mpi, os.DirFS("testdata/slurms/reports"))); err != nil {
		t.Fatal(err)
	}
	change := strings.NewReplacer(`"reports"`, `"reports-mpi"`, "[run]", "[run]\nlauncher = 'mpi'")
	writeFile(t, filepath.Join(mpi, "definition.toml"), change.Replace(string(text)))
}

func (r *slurmRun) file(name string) string { return filepath.Join(r.dir, "meudon", name) }

func (r *slurmRun) command(words ...string) *exec.Cmd {
	words = slices.Concat(r.enter, words)
	return exec.Command(words[0], words[1:]...)
}

var advicePattern = regexp.MustCompile(
	"add the line `(.*?)` to the (?:table )?(\\[\\S+\\]) (?:of|rule in) (\\w+\\.toml)")

// followDoctor adds the lines that doctor prints, until it finds no problem with Slurm or a trial job.
func (r *slurmRun) followDoctor(t *testing.T) {
	t.Helper()
	for _, want := range r.setup.lines {
		want = strings.ReplaceAll(want, "CLUSTER", r.clusterName)
		problems, _ := r.doctor(t)
		m := advicePattern.FindStringSubmatch(problems)
		if m == nil || m[1] != want {
			t.Fatalf("doctor does not begin with the advice to add %s:\n%s", want, problems)
		}
		addToTable(t, r.file(m[3]), m[2], m[1])
	}

	problems, passed := r.doctor(t)
	if problems != "" {
		t.Fatalf("doctor finds problems:\n%s", problems)
	}
	for _, check := range []string{"trial job", "two tasks", "GPU"} {
		if !slices.Contains(passed, check) {
			t.Errorf("doctor has passed %q, want also %q", passed, check)
		}
	}
}

// ofThisMachine are the checks of doctor that do not depend on Slurm.
var ofThisMachine = regexp.MustCompile(`protection|disk`)

func (r *slurmRun) doctor(t *testing.T) (problems string, passed []string) {
	t.Helper()
	out, exit := r.command(r.programs.Agent, "doctor", "--config", r.file("agent.toml"), "-o", "json").Output()
	var results []doctor.Result
	if err := json.Unmarshal(out, &results); err != nil {
		t.Fatalf("doctor: %v\n%s", errors.Join(exit, err), out)
	}
	for _, result := range results {
		if result.OK {
			passed = append(passed, result.Check)
		} else if !ofThisMachine.MatchString(result.Check) {
			problems += fmt.Sprintf("%s: %s → %s\n", result.Check, result.Problem, result.Fix)
		}
	}
	return problems, passed
}

// slurmJob is what a job asks for. memory is in MiB.
type slurmJob struct{ nodes, tasks, cores, gpus, memory, exit int }

func (j slurmJob) submit(u *user) userapi.Ref {
	u.Helper()
	const prefix = definition.ResourcePrefix
	pairs := []string{"exit", fmt.Sprint(j.exit), prefix + "memory", fmt.Sprint(j.memory, " MiB")}
	for name, n := range map[string]int{"nodes": j.nodes, "tasks": j.tasks, "cores": j.cores, "gpus": j.gpus} {
		pairs = append(pairs, prefix+name, fmt.Sprint(n))
	}
	return u.run(map[bool]string{false: "reports", true: "reports-mpi"}[j.tasks > 1], pairs...)
}

func (r *slurmRun) runJobs(u *user) {
	jobs := map[string]slurmJob{
		"serial":       {nodes: 1, tasks: 1, cores: 1, memory: 300},
		"threads":      {nodes: 1, tasks: 1, cores: 3, memory: 1100},
		"two tasks":    {nodes: 1, tasks: 2, cores: 1, memory: 1100},
		"two nodes":    {nodes: 2, tasks: 2, cores: 2, memory: 100},
		"GPU":          {nodes: 1, tasks: 1, cores: 1, gpus: 1, memory: 100},
		"GPU per task": {nodes: 1, tasks: 2, cores: 1, gpus: 1, memory: 100},
		"failing":      {nodes: 1, tasks: 1, cores: 1, memory: 100, exit: 3},
	}
	refs := map[string]userapi.Ref{}
	for name, j := range jobs {
		refs[name] = j.submit(u)
	}

	for name, j := range jobs {
		switch {
		case j.nodes > 1 && r.setup.oneNode:
			checkWaits(u, refs[name], "meudon: 2 nodes are over its limit of 1")
		case j.exit != 0:
			if doc := u.wait(refs[name], uws.Error); !strings.Contains(doc.Error.Message, "no stars") {
				u.Errorf("%s: the message is %q, want that of the code", name, doc.Error.Message)
			}
		default:
			u.wait(refs[name], uws.Completed)
			r.checkReports(u, name, j, u.readResults(refs[name]))
		}
	}
}

// checkWaits checks that a job waits for a reason, and was never given to the site.
func checkWaits(u *user, ref userapi.Ref, reason string) {
	u.Helper()
	eventually(u, "the job waits because "+reason, func() error {
		if text := u.mustGet(jobPath(ref, "")); !strings.Contains(text, reason) {
			return errors.New(text)
		}
		return nil
	})
	if attempts := u.job(ref).Attempts; len(attempts) > 0 {
		u.Errorf("the job that waits has the attempts %+v, want none", attempts)
	}
}

// taskReport is what a task has got. CPUs and Memory are those of its node.
type taskReport struct {
	Cluster, Node, GPUs, Locked string
	CPUs, Memory                int
}

func (r *slurmRun) checkReports(u *user, name string, j slurmJob, files map[string]string) {
	u.Helper()
	nodes, gpus := map[string]bool{}, map[string]bool{}
	for _, text := range files {
		var got taskReport
		if err := json.Unmarshal([]byte(text), &got); err != nil {
			u.Fatalf("%s: %v: %s", name, err, text)
		}
		nodes[got.Node] = true
		for gpu := range strings.FieldsFuncSeq(got.GPUs, func(c rune) bool { return c == ',' }) {
			gpus[gpu] = true
		}

		if got.Cluster != r.clusterName || got.Locked == fmt.Sprint(loginLimit) {
			u.Errorf("%s: got %+v, want the cluster %s and the limits of its node", name, got, r.clusterName)
		}
		if got.CPUs < j.cores*j.tasks/j.nodes || got.Memory < j.memory && !r.setup.noMemory {
			u.Errorf("%s: got %+v, want at least %+v", name, got, j)
		}
	}
	if len(files) != j.tasks || len(nodes) != j.nodes || len(gpus) < j.gpus*j.tasks && !r.setup.wholeNodes {
		u.Errorf("%s: the tasks report %v, want %+v", name, files, j)
	}
}
