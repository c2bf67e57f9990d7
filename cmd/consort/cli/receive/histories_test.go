package receive_test

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"consort/shared/script"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the seed of the first history")
	histories = flag.Uint64("histories", 40, "the number of histories")
)

// TestNoContentIsLost plays random histories in one directory, with the code of "consort run" that needs no server.
// model_test.go says what the directory must have after each step.
func TestNoContentIsLost(t *testing.T) {
	happened := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*histories; seed++ {
		h := &scenario{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), stateDir: t.TempDir(), happened: happened, ledger: newLedger()}
		var err error
		h.dir, err = filepath.EvalSymlinks(t.TempDir())
		h.must(err)

		for _, p := range pick(h, nil, storePaths, append([]string{database}, storePaths...)) {
			h.userWrites(p, h.content("user", p))
		}
		steps := []func(){h.edit, h.edit, h.finish, h.finish, h.repeat, h.repeat, h.removeOutput, h.kill}
		if seed%2 == 0 { // the steps of one array would rarely follow each other among all the others
			steps = append(steps, h.startArray, h.rerun, h.rerun, h.rerun)
		} else {
			steps = append(steps, h.start, h.start, h.start, h.startArray, h.rerun, h.finishTwo, h.expire)
		}
		for i := 0; i < 50 && !t.Failed(); i++ {
			pick(h, steps...)()
			h.checkContents()
		}
		if t.Failed() {
			t.Fatalf("repeat this history with -seed %d -histories 1:\n%s", seed, strings.Join(h.log, "\n"))
		}
	}
	for _, event := range []string{"kill", "wait", "expiry", "retry", "only-failed", "repetition", "contest", "removal"} {
		if happened[event] == 0 && *histories >= 40 {
			t.Errorf("no history had %q, want some", event)
		}
	}
}

type scenario struct {
	*testing.T
	*rand.Rand
	ledger
	dir, stateDir      string
	log                []string
	numbers            int
	pending, delivered []*playedRun
	happened           map[string]int
}

// playedRun is a single job, a row or an array.
type playedRun struct {
	isRow, isArray bool
	dir            string // for the results, relative to the project
	newest         *playedVersion
	jobs           []*playedJob // the current ones
	record         string       // the id of its step

	last       tree            // the project after the last delivery or submission; nil before the first delivery
	isFinished bool            // all current jobs were delivered
	wasKilled  bool            // its last delivery was
	disturbed  map[string]bool // paths that have changed between its deliveries
}

// playedVersion is one upload of the project.
type playedVersion struct {
	name     string
	folder   script.Folder
	received tree
	atStart  disk
}

const (
	zarrStore   = "m.zarr"
	casaTable   = "t.ms"
	database    = "c.db"
	journalFile = "c.db-wal"
)

var (
	storePaths = []string{"m.zarr/.zarray", "m.zarr/0", "m.zarr/1", "m.zarr/2", "m.zarr/3"}
	allPaths   = append([]string{
		"a.txt", "b.txt", "out/1.txt", "out/2.txt", "x", "x/y", "t.ms/table.dat", "t.ms/table.f0", database, journalFile,
	}, storePaths...)
)

func pick[T any](h *scenario, choices ...T) T { return choices[h.IntN(len(choices))] }

func (h *scenario) must(err error) {
	if err != nil {
		h.Error(err)
	}
}

func (h *scenario) logf(format string, args ...any) {
	h.log = append(h.log, fmt.Sprintf(format, args...))
}

func (h *scenario) unique(prefix string) string {
	h.numbers++
	return fmt.Sprint(prefix, h.numbers)
}

func (h *scenario) content(author, p string) string {
	if p == database {
		return "SQLite format 3 " + h.unique(author)
	}
	return h.unique(author)
}

// metadata is the first content of a file that others need. All tasks create a store in the same way.
func (h *scenario) metadata(author, p string) string {
	if path.Dir(p) == zarrStore {
		return "metadata"
	}
	return h.content(author, p)
}

// edit writes or removes a file, as the user does.
func (h *scenario) edit() {
	dir, p := pick(h, "", "", "", "res", "grid/1"), pick(h, pick(h, allPaths, storePaths, []string{database, journalFile, journalFile})...)
	if _, isRow := jobOfRow(filepath.Join(h.dir, dir)); dir == "grid/1" && !isRow {
		return
	}
	if h.IntN(4) == 0 {
		h.userRemoves(path.Join(dir, p))
		return
	}

	h.userWrites(path.Join(dir, p), h.content("user", p))
	for _, needed := range neededBy(p) {
		if _, err := os.Stat(filepath.Join(h.dir, dir, needed)); err != nil {
			h.userWrites(path.Join(dir, needed), h.metadata("user", needed))
		}
	}
}

func (h *scenario) userRemoves(p string) {
	local := filepath.Join(h.dir, p)
	if old, err := os.ReadFile(local); err == nil {
		h.logf("the user removes %s", p)
		h.replacedByUser[string(old)] = true
		h.must(os.Remove(local))
	}
}

func (h *scenario) userWrites(p, content string) {
	h.userRemoves(p)
	local, now := filepath.Join(h.dir, p), time.Now()
	_ = os.MkdirAll(filepath.Dir(local), 0o777) // WriteFile fails too if something is in the way
	if os.WriteFile(local, []byte(content), pick[fs.FileMode](h, 0o644, 0o644, 0o644, 0o444)) == nil {
		h.logf("the user writes %s to %s", content, p)
		h.must(os.Chtimes(local, now, now)) // the clock of a file system lags
		h.edits[p] = h.look()[p]
	}
}

// removeOutput removes a result of a recent download, or all files of its dataset.
func (h *scenario) removeOutput() {
	r := h.recent()
	if r == nil {
		return
	}
	results := pick(h, r.jobs...).results
	if len(results) == 0 {
		return
	}
	chosen, isWhole := pick(h, results.paths()...), h.IntN(3) == 0
	for _, p := range results.paths() {
		if p == chosen || isWhole && results.unitOf(p) == results.unitOf(chosen) {
			h.userRemoves(path.Join(r.dir, p))
		}
	}
}

func (h *scenario) upload(r *playedRun, without []string) {
	v := &playedVersion{name: h.unique("v"), folder: h.submit(r, without), received: tree{}, atStart: h.look()}
	for _, f := range v.folder {
		if file, found := v.atStart[f.Path]; found {
			v.received[f.Path] = file.content
		}
	}
	h.logf("%s is submitted for %q without %v", v.name, r.dir, without)
	r.newest = v
}

// start runs a single job, or a row of a new sweep that has the name of the earlier ones.
func (h *scenario) start() {
	r := &playedRun{dir: pick(h, "", "", "", "res", "grid/1", "grid/2"), disturbed: map[string]bool{}}
	r.isRow = path.Dir(r.dir) == "grid"
	h.upload(r, pick(h, nil, nil, nil, []string{"out", zarrStore}, []string{"*.txt", zarrStore + "/2"}))
	r.jobs = []*playedJob{h.play(r.newest, "")}
	h.pending = append(h.pending, r)
}

func (h *scenario) startArray() {
	r := &playedRun{isArray: true, dir: pick(h, "", "", "", "res"), disturbed: map[string]bool{}}
	h.upload(r, nil)
	for _, task := range []string{"0", "1", "2"} {
		r.jobs = append(r.jobs, h.play(r.newest, task))
	}
	h.pending = append(h.pending, r)
}

// rerun gives the failed tasks of an array new jobs, with "consort sweep retry" or with --only-failed.
func (h *scenario) rerun() {
	r := h.recent()
	if r == nil || !r.isArray || !slices.ContainsFunc(r.jobs, (*playedJob).hasFailed) {
		return
	}
	if chunk := pick(h, storePaths[1:]...); h.IntN(3) == 0 {
		h.userRemoves(chunk)
	}
	how := pick(h, "retry", "only-failed", "only-failed")
	h.happened[how]++
	h.logf("%s of %s:", how, r.newest.name)
	if how == "only-failed" {
		h.upload(r, nil)
		r.noteResubmission()
	}

	for i, j := range r.jobs {
		if j.hasFailed() {
			r.jobs[i] = h.play(r.newest, j.Row)
			r.jobs[i].previous = j
		}
	}
	r.isFinished = false
	h.deliver(h.Context(), r, r.dir)
}

// recent returns a run that was delivered, mostly the last one, or nil.
func (h *scenario) recent() *playedRun {
	if len(h.delivered) == 0 {
		return nil
	}
	return pick(h, h.delivered[len(h.delivered)-1], h.delivered[len(h.delivered)-1], pick(h, h.delivered...))
}

// take returns a run whose delivery begins, or nil.
func (h *scenario) take() *playedRun {
	if len(h.pending) == 0 {
		return nil
	}
	i := h.IntN(len(h.pending))
	r := h.pending[i]
	h.pending = slices.Delete(h.pending, i, i+1)
	return r
}

func (h *scenario) expire() {
	if r := h.take(); r != nil {
		h.logf("%s expires", r.newest.name)
		h.happened["expiry"]++
	}
}

// deliver downloads a run, and compares the project with the model. The user may edit during a job's download.
func (h *scenario) deliver(ctx context.Context, r *playedRun, dir string) {
	h.begin(r, dir)
	c := h.newComparison(r, dir)
	downloading := func() {}
	if !r.isArray && h.IntN(3) == 0 {
		downloading = sync.OnceFunc(func() {
			h.edit()
			now := h.look()
			for p, f := range now {
				c.editedMeanwhile[p] = f != c.before[p]
			}
			c.before = now
		})
	}

	said, err := h.download(ctx, r, dir, downloading, nil)
	c.check(said)
	h.end(r, dir, err)
}

func (h *scenario) finish() {
	if r := h.take(); r != nil {
		h.deliver(h.Context(), r, r.dir)
	}
}

// repeat downloads a run again, sometimes into a new directory that the user then deletes.
func (h *scenario) repeat() {
	r := h.recent()
	switch {
	case r == nil:
	case r.isRow || h.IntN(3) > 0:
		h.deliver(h.Context(), r, r.dir)
	default:
		h.deliver(h.Context(), r, "fresh")
		h.must(os.RemoveAll(filepath.Join(h.dir, "fresh")))
	}
}

// finishTwo starts a second command while the first one downloads.
func (h *scenario) finishTwo() {
	if len(h.pending) < 2 {
		return
	}
	h.logf("two commands at once:")
	first, second := h.take(), h.take()
	h.begin(first, first.dir)
	h.begin(second, second.dir)
	var other sync.WaitGroup
	var errs [2]error
	startSecond := sync.OnceFunc(func() {
		arrived := make(chan struct{})
		arrive := sync.OnceFunc(func() { close(arrived) })
		waiting := sync.OnceFunc(func() {
			h.happened["wait"]++
			arrive()
		})
		other.Go(func() {
			defer arrive()
			_, errs[1] = h.download(h.Context(), second, second.dir, arrive, waiting)
		})
		<-arrived
	})

	_, errs[0] = h.download(h.Context(), first, first.dir, startSecond, nil)
	startSecond()
	other.Wait()
	for i, r := range []*playedRun{first, second} {
		if errs[i] != nil && first.dir != second.dir {
			h.logf("%s was disturbed, and is delivered again", r.newest.name)
			_, errs[i] = h.download(h.Context(), r, r.dir, func() {}, nil)
		}
		h.end(r, r.dir, errs[i])
		r.last = tree{} // either command may have come last
	}
}

// mortal kills a delivery when it has asked some times whether to continue.
type mortal struct {
	context.Context
	left int
}

func (m *mortal) Err() error {
	m.left--
	if m.left < 0 {
		panic(m)
	}
	return nil
}

// kill ends a command in the middle of its delivery. The run is delivered again later, unless it expires.
func (h *scenario) kill() {
	r := h.take()
	if r == nil {
		return
	}
	ctx := &mortal{context.Background(), h.IntN(6 * len(r.jobs))}
	defer func() {
		if cause := recover(); cause == any(ctx) {
			h.logf("that command is killed")
			h.happened["kill"]++
			r.wasKilled = true
			h.pending = append(h.pending, r)
		} else if cause != nil {
			panic(cause)
		}
	}()
	h.deliver(ctx, r, r.dir)
}
