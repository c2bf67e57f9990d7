package worldtest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sync/errgroup"

	"consort/agent"
	"consort/agent/batch/slurm/slurmtest"
	"consort/agent/policy"
	"consort/shared/config"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// TestWaysAgree runs random codes alone, and then by every other way that a job can take. All must give the same
// results. The tables are in ways_codes_test.go and ways_table_test.go.
func TestWaysAgree(t *testing.T) {
	t.Parallel()
	compareWays(t, nil, t.TempDir(), 8, waysAtOnce())
}

// TestWaysAgreeInSlurm is TestWaysAgree with the ways and habits that need a batch system.
//
// The test is not parallel, because it keeps all cores busy by itself.
func TestWaysAgreeInSlurm(t *testing.T) {
	cluster := startWaysCluster(t, nil)
	compareWays(t, cluster, cluster.Dir, 4, waysAtOnce())
}

// waysAtOnce returns how many ways may run at the same time. The coordinator shares this process with an agent for each
// way. On a busy machine, too many agents make the coordinator's commands time out.
func waysAtOnce() int {
	if !testenv.SoakTier() {
		return 3
	}
	return len(otherWays)
}

// startWaysCluster starts Slurm with the partitions of the ways. daemons is as in slurmtest.Options.
func startWaysCluster(t *testing.T, daemons []string) *slurmtest.Cluster {
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 3, Cores: 8, Lines: []string{
		"PartitionName=whole Nodes=ALL OverSubscribe=EXCLUSIVE",
		"PartitionName=narrow Nodes=ALL MaxCPUsPerNode=1",
		"MessageTimeout=100", // in the guest with NFS, a step can take longer to start than srun waits by default
	}, Daemons: daemons})
	// One core: with more, each attempt could get a runner of its own.
	node := strings.Fields(cluster.Run("sinfo", "--noheader", "--Node", "--format=%N"))[0]
	cluster.Run("scontrol", "update", "PartitionName=narrow", "Nodes="+node)
	return cluster
}

// compareWays plays one round, or soakRounds with the seeds that follow. Without a cluster, the sites use local.
// Their work folders are below shared. At most atOnce ways run at the same time.
func compareWays(t *testing.T, cluster *slurmtest.Cluster, shared string, soakRounds uint64, atOnce int) {
	rounds := uint64(1)
	if testenv.SoakTier() {
		rounds = soakRounds
	}
	for round := range rounds {
		t.Run(fmt.Sprint("seed ", *seed+round), func(t *testing.T) {
			r := newWaysRound(t, cluster, shared, *seed+round)
			r.take(t, alone)
			if r.take(t, reused); t.Failed() { // before other ways have jobs that could be reused too
				return
			}
			var running errgroup.Group
			running.SetLimit(atOnce)
			for _, w := range otherWays {
				if cluster != nil || !w.needsSlurm {
					running.Go(func() error { r.take(t, w); return nil })
				}
			}
			_ = running.Wait()
		})
	}
}

// waysRound is a coordinator with random codes.
type waysRound struct {
	world   *world
	cluster *slurmtest.Cluster // nil: local
	shared  string             // a folder that jobs can write
	tasks   []*task
}

// task is a request to a code.
type task struct {
	code *randomCode
	request
	paths []string // of data and files, on the user's disk

	alone   string            // the job that ran alone
	results map[string]string // of that job
}

func (k *task) String() string { return fmt.Sprintf("%s with %v", k.code.name, k.request) }

func newWaysRound(t *testing.T, cluster *slurmtest.Cluster, shared string, seed uint64) *waysRound {
	r := &waysRound{world: newInProcess(t), cluster: cluster, shared: filepath.Join(shared, fmt.Sprint("round", seed))}
	u, random := r.world.userIn(t), rand.New(rand.NewPCG(seed, 0))
	u.publishFrom(fstest.MapFS{"relay/definition.toml": {Data: []byte(relayCode)}}, "relay")

	others := len(differences)
	for _, c := range randomCodes(random, cluster != nil) {
		r.publish(u, c)
		for _, request := range randomRequests(random, others) {
			k := &task{code: c, request: request}
			for _, f := range append([]givenFile{k.data}, k.files...) {
				k.paths = append(k.paths, filepath.Join(t.TempDir(), f.name))
				writeFile(t, k.paths[len(k.paths)-1], f.content+"\n")
			}
			r.tasks = append(r.tasks, k)
		}
		others = 2 // only the first code, which sees all differences, gets all
	}
	return r
}

// publish publishes a code, and again for each way that needs further keys.
func (r *waysRound) publish(u *user, c *randomCode) {
	script := c.script(filepath.Join(r.shared, "scratch"))
	u.Logf("%s:\n%s", c.name, script)
	files := fstest.MapFS{"code/run.sh": {Data: []byte(script)}}
	for _, h := range c.habits {
		if h.program != "" {
			files["code/"+strings.TrimSuffix(h.program, ".go")] = &fstest.MapFile{Data: compileHabit(u, h.program), Mode: 0o700}
		}
	}
	c.files = maps.Clone(files)
	for _, w := range append([]way{alone}, otherWays...) {
		if w.name == alone.name || w.keys != "" {
			files["code/definition.toml"] = &fstest.MapFile{Data: []byte(c.definition(w.codeName(c), w.keys))}
			u.publishFrom(files, "code")
		}
	}
}

func compileHabit(t testing.TB, source string) []byte {
	path := filepath.Join(t.TempDir(), "program")
	testenv.DependOn("testdata/ways")
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", path, "testdata/ways/"+source)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("compile %s: %v\n%s", source, err, out)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return program
}

// wayRun is one way in a round. It has a site of its own.
type wayRun struct {
	*stayWorld
	round *waysRound
	way   way
	tasks []*task
}

// take runs all tasks by a way, and checks them. The site starts after the submits, so that it gets all jobs at once.
func (r *waysRound) take(t *testing.T, w way) {
	t.Run(w.name, func(t *testing.T) {
		run := &wayRun{&stayWorld{r.world.userIn(t), map[string]func(){}}, r, w, r.tasks}
		run.enrol(w.name, w.site)
		ids := w.submit(run)
		run.start(w.name)
		if w.meanwhile != nil {
			w.meanwhile(run, ids)
		}

		var jobs []*userapi.Job
		for i, k := range r.tasks {
			ref := run.job(userapi.Ref{ID: ids[i]}).Ref()
			run.wait(ref, uws.Completed)
			jobs = append(jobs, run.job(ref)) // before a download fetches the results that stay
			run.checkResults(k, ref)
		}
		if err := w.happened(run, jobs); err != nil {
			t.Errorf("the jobs did not take the way %q: %v", w.name, err)
		}
	})
}

// checkResults compares the results of a job with what its habits must print, and with the job that ran alone.
func (w *wayRun) checkResults(k *task, ref userapi.Ref) {
	results := w.readResults(ref)
	if w.way.name == "script" {
		results = k.asDeclared(results)
	}
	for _, h := range k.code.habits {
		if got := results["report/"+h.file()]; h.want != nil && got != h.want(k.request) {
			w.Errorf("wrong result of the habit %q, by the way %q: got %q, want %q\n%v", h.name, w.way.name, got,
				h.want(k.request), k)
		}
	}
	if k.alone == "" {
		k.alone, k.results = ref.ID, results
	} else if !maps.Equal(k.results, results) {
		w.Errorf("the results of %v differ (-alone +%s):\n%s", k, w.way.name, cmp.Diff(k.results, results))
	}
}

// waySite is how the site of a way differs from a plain one.
type waySite struct {
	packs     bool
	partition string   // of Slurm
	keeps     bool     // results that stay
	options   []string // of sbatch
}

func (w *wayRun) workFolder(site string) string { return filepath.Join(w.round.shared, site) }

// enrol adds a site that allows all codes of the round. It does not start it.
func (w *wayRun) enrol(name string, s waySite) {
	invitation, err := w.client.AddSite(w.Context(), userapi.AddSite{Name: name})
	if err != nil {
		w.Fatal(err)
	}
	site := agent.EnrolConfig{
		Server: w.url, Token: invitation.Token, Version: "test", Dir: filepath.Join(w.dir, name), Work: w.workFolder(name),
		Batch: agent.Batch{Slots: len(w.tasks), Cores: len(w.tasks), Pack: s.packs},
	}
	rule := policy.Rule{Definition: "relay", Versions: []string{policy.AnyVersion}, Options: s.options}
	if w.round.cluster != nil {
		site.Batch.System, rule.Partition = "slurm", s.partition
		site.Batch.Slurm = slurmBatch(w.round.cluster).Slurm
	}
	policyFile := enrolAgent(w, site)

	p := &policy.Policy{Format: policy.Format, Allow: []policy.Rule{rule}}
	for _, k := range w.tasks {
		if name := w.way.codeName(k.code); name != rule.Definition {
			rule.Definition = name
			p.Allow = append(p.Allow, rule)
		}
	}
	if name == "script" {
		p.Allow = []policy.Rule{{Scripts: true, Keys: []string{w.asOwner(w.dir, "key")}, Sandbox: new(false)}} // some call srun
	}
	if s.keeps {
		p.Stay = &policy.Stay{MaxSize: 16 * config.MiB}
	}
	writePolicy(w, policyFile, p)
}

func (w *wayRun) start(site string) {
	w.startSite(site)
	w.Cleanup(w.stops[site])
}

// flags returns the flags of a submit for a task. files has the values of its inputs: data, and then the others.
func (w *wayRun) flags(k *task, files []string) []string {
	flags := []string{w.way.codeName(k.code), "--site", w.way.name, "-p", fmt.Sprint("n=", k.n)}
	for _, file := range files[1:] {
		flags = append(flags, "-f", "files="+file)
	}
	return append(flags, "-f", "data="+files[0])
}

// uploads returns the values of the inputs of a task, as files of the user.
func (k *task) uploads() (files []string) {
	for _, path := range k.paths {
		files = append(files, "@"+path)
	}
	return files
}

// submitJob submits a task with the values of its inputs and further flags, and returns the id of its job.
func (w *wayRun) submitJob(k *task, files []string, more ...string) string {
	return w.consort(append(append([]string{"job", "submit"}, more...), w.flags(k, files)...)...)
}
