// Package batchtest has the tests that every batch.System must pass. They run real jobs. What only one batch system
// does is tested in the package of its adapter.
package batchtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// Fixture is a batch system under test. It runs as long as the test.
type Fixture interface {
	// System returns the current adapter.
	System() batch.System
	// Restart replaces the adapter by a new one for the same batch system, as a restart of the agent does. Jobs continue.
	Restart(t *testing.T) batch.System
	// Dir returns a folder that the jobs can write to.
	Dir() string
	// Cores returns how many cores a job must have so that no second one can run at the same time.
	Cores() int
	// Timeout returns how long the batch system may take to start or end a small job, and to write its accounting.
	Timeout() time.Duration
	// ShortWall returns a short wall time, at the end of which the batch system ends a job. 0: it does not do that.
	ShortWall() time.Duration
}

// Strict is implemented by the Fixture of a batch system that ends jobs at their run limit, and accepts a repeated
// submit without starting a second job.
type Strict interface {
	// ShortLimit returns the shortest run limit.
	ShortLimit() time.Duration
}

// Forgetful is implemented by the Fixture of a batch system whose accounting has no record of a job that was cancelled
// while it waited.
type Forgetful interface{ ForgetsQueued() }

// Leaky is implemented by the Fixture of a batch system that ends all processes of a job only on some machines.
type Leaky interface {
	// NeedCleanEnds skips a test on the other machines.
	NeedCleanEnds(t *testing.T)
}

// Run runs all tests. Each has its own Fixture, but they can belong to the same batch system. One job runs during all
// other tests, until the end of its wall time.
func Run(t *testing.T, make func(t *testing.T) Fixture) {
	limited := startLimited(&env{T: t, Fixture: make(t)})
	for _, test := range []struct {
		name string
		run  func(*env)
	}{
		{"Runs", (*env).runs},
		{"Ends", (*env).ends},
		{"CancelRunning", (*env).cancelRunning},
		{"CancelQueued", (*env).cancelQueued},
		{"CancelTwice", (*env).cancelTwice},
		{"CancelTooLate", (*env).cancelTooLate},
		{"Rejects", (*env).rejects},
		{"Unknown", (*env).unknown},
		{"Restart", (*env).restart},
		{"LostAnswer", (*env).lostAnswer},
		{"Many", (*env).many},
		{"Array", (*env).array},
		{"ArrayQueued", (*env).arrayQueued},
		{"Avoid", (*env).avoid},
		{"Pack", (*env).pack},
		{"RunLimit", (*env).runLimit},
		{"SubmitTwice", (*env).submitTwice},
		{"Find", (*env).findsAgain},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(&env{T: t, Fixture: make(t)}) })
	}
	t.Run("WallTime", func(t *testing.T) { limited.check(t) })
}

// env is one test with its fixture.
type env struct {
	*testing.T
	Fixture
}

// job is a submitted job.
type job struct {
	batch.Spec
	ref batch.Ref
}

// NewSpec prepares an attempt that runs a shell script on one core, in a new folder below dir.
func NewSpec(t testing.TB, dir, script string) batch.Spec {
	t.Helper()
	return NewSpecWith(t, dir, batch.Variables{}, script)
}

// NewSpecWith is like NewSpec, but the script gets variables of the batch system.
func NewSpecWith(t testing.TB, dir string, variables batch.Variables, script string) batch.Spec {
	t.Helper()
	return newSpec(t, dir, script, batch.Program{Variables: variables})
}

// newSpec completes a program that runs a script, and returns its job.
func newSpec(t testing.TB, dir, script string, p batch.Program) batch.Spec {
	t.Helper()
	job := ids.NewJob(time.Now())
	dir = filepath.Join(dir, job)
	work := filepath.Join(dir, "work")
	if err := os.MkdirAll(work, 0o755); err != nil {
		t.Fatal(err)
	}
	p.Job, p.Epoch, p.WorkDir, p.Env = job, 1, work, []string{"PATH=/usr/bin:/bin"}
	p.Args = append(p.Args, "/bin/sh", "-c", script)
	p.Stdout, p.Stderr = filepath.Join(dir, "stdout"), filepath.Join(dir, "stderr")
	wrapper, err := batch.WriteWrapper(dir, p)
	if err != nil {
		t.Fatal(err)
	}
	return batch.Spec{Name: ids.BatchName(job, 1), Job: job, Epoch: 1, Dir: dir, WorkDir: work, Wrapper: wrapper,
		Resources: siteapi.Resources{Cores: 1, MemoryBytes: 20 << 20}}
}

func (e *env) spec(script string) batch.Spec {
	e.Helper()
	return NewSpec(e, e.Dir(), script)
}

func (e *env) submit(specs ...batch.Spec) []job {
	e.Helper()
	now := time.Now()
	var jobs []job
	for _, spec := range specs {
		r := e.System().Submit(e.Context(), spec)
		if r.Err != nil || r.ID == "" {
			e.Fatalf("%+v", r)
		}
		jobs = append(jobs, job{spec, batch.Ref{ID: r.ID, Name: spec.Name, Submitted: now}})
	}
	return jobs
}

func (e *env) run(script string) job {
	e.Helper()
	return e.submit(e.spec(script))[0]
}

func (e *env) cancel(refs ...batch.Ref) {
	e.Helper()
	if err := e.System().Cancel(e.Context(), refs); err != nil {
		e.Fatal(err)
	}
}

// eventually waits for a condition.
func (e *env) eventually(what string, timeout time.Duration, done func() bool) {
	e.Helper()
	if !testenv.Poll(timeout, done) {
		e.Fatalf("timeout after %v: %s", timeout, what)
	}
}

func (e *env) history(refs ...batch.Ref) map[batch.Ref]batch.Record {
	e.Helper()
	all, err := e.System().History(e.Context(), refs)
	if err != nil {
		e.Fatal(err)
	}
	return all
}

// ended waits until the accounting has the end of jobs, and returns their records in the same order.
func (e *env) ended(jobs ...job) (records []batch.Record) {
	e.Helper()
	var refs []batch.Ref
	for _, j := range jobs {
		refs = append(refs, j.ref)
	}
	e.eventually("the accounting has the end of "+jobs[0].Name, e.Timeout(), func() bool {
		all := e.history(refs...)
		records = nil
		for _, r := range refs {
			records = append(records, all[r])
		}
		return !slices.ContainsFunc(records, func(r batch.Record) bool { return !r.Ended })
	})
	return records
}

func (e *env) find(name string) (found batch.Status, ok bool) {
	e.Helper()
	list, err := e.System().Queue(e.Context())
	if err != nil {
		e.Fatal(err)
	}
	for _, st := range list {
		if st.Name == name {
			return st, true
		}
	}
	return found, false
}

func (e *env) waitState(name string, want batch.State) (st batch.Status) {
	e.Helper()
	e.eventually(name+" is "+string(want), e.Timeout(), func() bool {
		st, _ = e.find(name)
		return st.State == want
	})
	return st
}

func (e *env) read(spec batch.Spec, file string) string {
	data, err := os.ReadFile(filepath.Join(spec.Dir, file))
	if errors.Is(err, os.ErrNotExist) {
		return ""
	}
	if err != nil {
		e.Fatal(err)
	}
	return string(data)
}

func (e *env) waitOutput(spec batch.Spec, want string) {
	e.Helper()
	e.eventually("the output of "+spec.Name, e.Timeout(), func() bool {
		return strings.Contains(e.read(spec, "stdout"), want)
	})
}

func (e *env) letGo(spec batch.Spec) {
	e.Helper()
	if err := os.WriteFile(filepath.Join(spec.Dir, "go"), nil, 0o600); err != nil {
		e.Fatal(err)
	}
}

func (e *env) runs() {
	const clockError = 2 * time.Second // times are whole seconds in some batch systems
	before := time.Now().Add(-clockError)
	j := e.run(`echo hello; pwd; echo "$CONSORT_JOB $CONSORT_EPOCH"; echo bad >&2`)
	r := e.ended(j)[0]
	if !r.Succeeded() || r.ID != j.ref.ID || r.Node == "" || r.Start.Before(before) || r.End.Before(r.Start) ||
		r.End.After(time.Now().Add(clockError)) {
		e.Errorf("%+v", r)
	}
	if got, want := e.read(j.Spec, "stdout"), fmt.Sprintf("hello\n%s\n%s 1\n", j.WorkDir, j.Job); got != want {
		e.Errorf("standard output %q, want %q", got, want)
	}
	if got := e.read(j.Spec, "stderr"); got != "bad\n" {
		e.Errorf("standard error %q", got)
	}
}

// ends compares how codes end with the accounting. The wrapper replaces the codes 99 and 100, and some batch systems
// change codes above 127. They must not become a success.
func (e *env) ends() {
	scripts := []string{"exit 0", "exit 1", "exit 2", "exit 75", "exit 127", "exit 99", "exit 100", "exit 128", "exit 255",
		"kill -KILL $$"}
	status := []int{0, 1, 2, 75, 127, 99, 100, 128, 255, 128 + 9}
	var specs []batch.Spec
	for _, s := range scripts {
		specs = append(specs, e.spec(s))
	}
	jobs := e.submit(specs...)
	for i, r := range e.ended(jobs...) {
		isExact := i < 5
		if r.Cause != batch.Exited || r.Succeeded() != (status[i] == 0) || isExact && r.ExitCode != status[i] {
			e.Errorf("%s: %+v", scripts[i], r)
		}
		if exit, err := batch.ReadExit(specs[i].Dir); err != nil || exit.Status != status[i] {
			e.Errorf("%s: the wrapper wrote %+v %v", scripts[i], exit, err)
		}
	}
}

// family is a script of a child, a grandchild and one in a session of its own, all deaf to TERM.
const family = `trap '' TERM
beat() { while echo x >>"$1"; do sleep 0.05; done; }
beat ../child & (beat ../grandchild &) & 
setsid sh -c 'trap "" TERM; while echo x >>../leaver; do sleep 0.05; done' &
until [ -s ../child ] && [ -s ../grandchild ] && [ -s ../leaver ]; do sleep 0.01; done
echo up; beat ../parent`

func (e *env) cancelRunning() {
	j := e.run(family)
	e.waitOutput(j.Spec, "up")
	e.waitState(j.Name, batch.Running)
	e.waitIdle("a busy core", func(idle, all int) bool { return idle < all })
	e.cancel(j.ref)
	if r := e.ended(j)[0]; r.Cause != batch.Cancelled {
		e.Errorf("%+v", r)
	}
	e.quiet(j.Spec)
	e.waitIdle("an idle core", func(idle, _ int) bool { return idle > 0 })
}

// quiet waits until no process of a family writes to its file any more.
func (e *env) quiet(spec batch.Spec) {
	e.Helper()
	if leaky, ok := e.Fixture.(Leaky); ok {
		leaky.NeedCleanEnds(e.T)
	}
	e.eventually("the end of all processes", e.Timeout(), func() bool {
		sizes := func() (all []int) {
			for _, f := range []string{"child", "grandchild", "leaver", "parent"} {
				all = append(all, len(e.read(spec, f)))
			}
			return all
		}
		before := sizes()
		time.Sleep(500 * time.Millisecond) // ten beats
		return slices.Equal(before, sizes())
	})
}

// big returns a job that cannot run at the same time as another one.
func (e *env) big(script string) batch.Spec {
	spec := e.spec(script)
	spec.Resources.Cores = e.Cores()
	return spec
}

func (e *env) cancelQueued() {
	e.waitIdle("idle cores for a large job", func(idle, _ int) bool { return idle >= e.Cores() })
	first := e.submit(e.big("echo up; exec sleep 600"))[0]
	e.waitOutput(first.Spec, "up")
	second := e.submit(e.big("echo ran"))[0]
	e.waitState(second.Name, batch.Queued)
	e.waitIdle("too few idle cores for a second large job", func(idle, _ int) bool { return idle < e.Cores() })
	e.cancel(second.ref)
	e.cancel(first.ref)
	recorded := []job{first, second}
	if _, forgets := e.Fixture.(Forgetful); forgets {
		e.waitState(second.Name, "")
		recorded = recorded[:1]
	}
	for _, r := range e.ended(recorded...) {
		if r.Cause != batch.Cancelled {
			e.Errorf("%+v", r)
		}
	}
	if _, err := batch.ReadStarted(second.Dir); !errors.Is(err, os.ErrNotExist) {
		e.Errorf("a job cancelled in the queue was started: %v", err)
	}
}

func (e *env) cancelTwice() {
	j := e.run("echo up; exec sleep 600")
	e.waitOutput(j.Spec, "up")
	e.cancel(j.ref)
	e.cancel(j.ref, j.ref)
	if r := e.ended(j)[0]; r.Cause != batch.Cancelled {
		e.Errorf("%+v", r)
	}
	e.cancel(j.ref)
	if r := e.ended(j)[0]; r.Cause != batch.Cancelled {
		e.Errorf("after one more cancel: %+v", r)
	}
}

func (e *env) cancelTooLate() {
	j := e.run("exit 0")
	e.ended(j)
	e.cancel(j.ref)
	if r := e.ended(j)[0]; !r.Succeeded() {
		e.Errorf("%+v", r)
	}
}

func (e *env) rejects() {
	for _, change := range []func(*batch.Spec){
		func(s *batch.Spec) { s.Name = "" },
		func(s *batch.Spec) { s.Name = "../evil" },
		func(s *batch.Spec) { s.Name = "$(touch pwned)" },
		func(s *batch.Spec) { s.Name = "a'; touch pwned; '" },
		func(s *batch.Spec) { s.Name = "two\nlines" },
		func(s *batch.Spec) { s.Name = "--wrap=touch" },
		func(s *batch.Spec) { s.Name = "\xff" },
		func(s *batch.Spec) { s.Job = "`touch pwned`" },
		func(s *batch.Spec) { s.Wrapper = s.Dir + "/nothing" },
		func(s *batch.Spec) { s.Resources.Cores = -1 },
		func(s *batch.Spec) { s.Resources.Cores = 1 << 14 },
		func(s *batch.Spec) { s.Resources.MemoryBytes = 1 << 50 },
	} {
		bad := e.spec("echo ran")
		change(&bad)
		if r := e.System().Submit(e.Context(), bad); !errors.Is(r.Err, batch.ErrRejected) {
			e.Errorf("%+v: %+v, want %v", bad, r, batch.ErrRejected)
		}
	}
	e.ended(e.submit(e.spec("echo ran"))...) // the refusals have done no harm

	done, cancel := context.WithCancel(e.Context())
	cancel()
	if r := e.System().Submit(done, e.spec("echo ran")); r.Err == nil {
		e.Errorf("submitted under a context that is over: %+v", r)
	}
}

func (e *env) unknown() {
	unknown := batch.Ref{ID: "999999999", Name: "consort-nothing-1", Submitted: time.Now()}
	e.cancel(unknown)
	e.cancel()
	if all := e.history(unknown, batch.Ref{Name: unknown.Name}); len(all) != 0 {
		e.Errorf("accounting of an unknown job: %v", all)
	}
	if all := e.history(); len(all) != 0 {
		e.Errorf("accounting of no job: %v", all)
	}
	if _, ok := e.find(unknown.Name); ok {
		e.Error("found a job that was never submitted")
	}
}

// restart replaces the adapter while jobs run, wait and end.
func (e *env) restart() {
	over := e.run("exit 4")
	e.ended(over)
	runs := e.submit(e.big("echo up; while [ ! -e ../go ]; do sleep 0.02; done; exit 5"))[0]
	e.waitOutput(runs.Spec, "up")
	waits := e.submit(e.big("exit 6"))[0]

	e.Restart(e.T)
	if st := e.waitState(runs.Name, batch.Running); st.ID != runs.ref.ID || st.Start.IsZero() {
		e.Errorf("%+v", st)
	}
	if st := e.waitState(waits.Name, batch.Queued); st.ID != waits.ref.ID || !st.Start.IsZero() || st.Ran != 0 {
		e.Errorf("%+v", st)
	}
	e.letGo(runs.Spec)
	for i, r := range e.ended(over, runs, waits) {
		if r.Cause != batch.Exited || r.ExitCode != 4+i {
			e.Errorf("want exit code %d: %+v", 4+i, r)
		}
	}

	e.Restart(e.T)
	if r := e.ended(runs)[0]; r.Cause != batch.Exited || r.ExitCode != 5 {
		e.Errorf("after another restart: %+v", r)
	}
	if got := e.read(runs.Spec, "stdout"); got != "up\n" {
		e.Errorf("it was started again: %q", got)
	}
}

// lostAnswer submits, forgets the id, and finds the job by its name: in the queue while it runs, and in the accounting
// after its end.
func (e *env) lostAnswer() {
	j := e.run("echo up; while [ ! -e ../go ]; do sleep 0.02; done; exit 7")
	id := j.ref.ID
	j.ref.ID = ""
	e.Restart(e.T)
	if st := e.waitState(j.Name, batch.Running); st.ID != id {
		e.Errorf("%+v", st)
	}
	e.letGo(j.Spec)
	if r := e.ended(j)[0]; r.ID != id || r.ExitCode != 7 {
		e.Errorf("%+v", r)
	}
}

func (e *env) many() {
	var specs []batch.Spec
	for i := range 100 {
		specs = append(specs, e.spec(fmt.Sprintf("echo %d", i)))
	}
	jobs := e.submit(specs...)
	for i, r := range e.ended(jobs...) {
		if !r.Succeeded() || r.ID != jobs[i].ref.ID || e.read(specs[i], "stdout") != fmt.Sprintln(i) {
			e.Errorf("job %d: %+v", i, r)
		}
	}
}

// limited is a job that the batch system ends at its wall time.
type limited struct {
	env  *env
	job  job
	wall time.Duration
}

func startLimited(e *env) *limited {
	l := &limited{env: e, wall: e.ShortWall()}
	if l.wall > 0 {
		spec := e.spec(family)
		spec.WallTime = l.wall
		l.job = e.submit(spec)[0]
	}
	return l
}

// check allows two minutes more than the wall time, because some batch systems look at it only sometimes.
func (l *limited) check(t *testing.T) {
	if l.wall == 0 {
		t.Skip("the batch system has no wall times")
	}
	e := &env{T: t, Fixture: l.env.Fixture}
	e.eventually("the end of the wall time", l.wall+2*time.Minute, func() bool {
		return e.history(l.job.ref)[l.job.ref].Ended
	})
	if r := e.ended(l.job)[0]; r.Cause != batch.OverRunLimit || r.End.Sub(r.Start) < l.wall-time.Second {
		e.Errorf("%+v", r)
	}
	e.quiet(l.job.Spec)
}
