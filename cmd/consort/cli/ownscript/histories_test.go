package ownscript

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/userapi"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the seed of the first history")
	histories = flag.Uint64("histories", 40, "the number of histories")
)

// TestNoContentIsLost plays random histories in one directory, with the code of "consort run" that needs no server.
// Every content that was ever there must stay somewhere below it, unless the user or a completed script has replaced it.
func TestNoContentIsLost(t *testing.T) {
	happened := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*histories; seed++ {
		h := &scenario{
			T: t, Rand: rand.New(rand.NewPCG(seed, 0)), dir: delivery.WithoutLinks(t.TempDir()),
			owed: map[string]string{}, released: map[string]bool{}, happened: happened, stateDir: t.TempDir(),
		}
		steps := []func(){h.edit, h.edit, h.start, h.start, h.start, h.finish, h.finish, h.finishTwo, h.kill, h.expire}
		for i := 0; i < 50 && !t.Failed(); i++ {
			pick(h, steps...)()
			h.checkContents()
		}
		if t.Failed() {
			t.Fatalf("repeat this history with -seed %d -histories 1:\n%s", seed, strings.Join(h.log, "\n"))
		}
	}
	for _, event := range []string{
		"kill", "wait", "expiry", delivery.BackedUp.String(), delivery.MovedAway.String(), delivery.Removed.String(),
	} {
		if happened[event] == 0 && *histories >= 40 {
			t.Errorf("no history had %q, want some", event)
		}
	}
}

type scenario struct {
	*testing.T
	*rand.Rand
	dir      string
	stateDir string
	log      []string
	numbers  int
	pending  []*playedJob
	owed     map[string]string // where each content was seen
	released map[string]bool   // contents that may be gone
	happened map[string]int
}

// playedJob is a job that has ended, and whose files the server has.
type playedJob struct {
	userapi.Job
	origin     Origin
	dir, sweep string
	received   map[string]string // contents by path
	outputs    map[string]string
}

var (
	plainPaths = []string{"a.txt", "b.txt", "out/1.txt", "out/2.txt", "out/3.txt", "x", "x/y"}
	storePaths = []string{"m.zarr/0", "m.zarr/1", "m.zarr/2"}
)

func pick[T any](h *scenario, choices ...T) T { return choices[h.IntN(len(choices))] }

func (h *scenario) unique(prefix string) string {
	h.numbers++
	return fmt.Sprint(prefix, h.numbers)
}

func (h *scenario) logf(format string, args ...any) {
	h.log = append(h.log, fmt.Sprintf(format, args...))
}

// contents returns the files below a directory, without Consort's markers and unfinished downloads.
func contents(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(p string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case delivery.UnfinishedJob(e.Name()) != "":
			return fs.SkipDir
		case e.Type().IsRegular() && e.Name() != rowFile:
			var data []byte
			data, err = os.ReadFile(filepath.Join(dir, p))
			all[p] = string(data)
		}
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return all
}

func (h *scenario) checkContents() {
	exists := map[string]bool{}
	for p, content := range contents(h.T, h.dir) {
		exists[content] = true
		h.owed[content] = p
	}
	for content, p := range h.owed {
		if !exists[content] && !h.released[content] {
			h.Errorf("the only copy of %q is lost; it was in %s", content, p)
		}
	}
}

// edit writes or removes a file, as the user does.
func (h *scenario) edit() {
	p := path.Join(pick(h, "", "", "res", "grid/1"), pick(h, slices.Concat(plainPaths, storePaths)...))
	local := filepath.Join(h.dir, p)
	if strings.HasPrefix(p, "grid/") && ReadRowFolder(filepath.Join(h.dir, "grid/1")).Sweep == "" {
		return
	}
	if old, err := os.ReadFile(local); err == nil {
		h.released[string(old)] = true
	}

	// These calls fail if a file or a directory is in the way, and then change nothing.
	_ = os.Remove(local)
	if h.IntN(4) == 0 {
		h.logf("the user removes %s", p)
		return
	}
	content := h.unique("user")
	h.logf("the user writes %s to %s", content, p)
	_ = os.MkdirAll(filepath.Dir(local), 0o777)
	_ = os.WriteFile(local, []byte(content), pick[fs.FileMode](h, 0o644, 0o644, 0o644, 0o444))
}

// start runs a single job, or the rows of a new sweep that has the name of the earlier ones.
func (h *scenario) start() {
	c := Command{
		Dir: h.dir, Words: []string{"true"}, Account: new(Account), Notef: func(string, ...any) {}, StateDir: h.stateDir,
		Results: pick(h, "", "", "res", "grid"), Without: pick(h, nil, nil, []string{"out", "m.zarr"}, []string{"*.txt"}),
	}
	rows := []string{""}
	if c.Results == "grid" {
		c.Sweep = "grid"
		rows = []string{"1", "2"}
	}
	s, err := Read(h.Context(), c)
	if err != nil {
		h.Fatal(err)
	}
	received := contents(h.T, h.dir)
	maps.DeleteFunc(received, func(p, _ string) bool { return s.Origin.Sent[p] == "" })

	for _, row := range rows {
		j := &playedJob{origin: s.Origin, dir: filepath.Join(s.Origin.Results, row), sweep: c.Sweep, received: received}
		j.ID = h.unique("j")
		j.Phase = pick(h, "COMPLETED", "COMPLETED", "ERROR", "ABORTED")
		j.Attempts = []userapi.Attempt{{CollectsAll: true, Removed: []byte{byte(h.Uint32()), byte(h.Uint32())}}}
		j.outputs = h.outputs(received)
		h.pending = append(h.pending, j)
		h.logf("%s starts without %v, is %s, and has for %q: %v", j.ID, c.Without, j.Phase, j.origin.Shown(j.dir), j.outputs)
	}
}

func (h *scenario) outputs(received map[string]string) map[string]string {
	outputs := map[string]string{}
	for range h.IntN(6) {
		p := pick(h, slices.Concat(plainPaths, storePaths)...)
		outputs[p] = h.unique("result")
		if received[p] != "" && h.IntN(4) == 0 {
			outputs[p] = received[p]
		}
		if slices.Contains(storePaths, p) {
			outputs["m.zarr/.zarray"] = "metadata"
		}
	}
	if outputs["x"] != "" {
		delete(outputs, "x/y")
	}
	return outputs
}

// take returns a job whose delivery begins, or nil.
func (h *scenario) take() *playedJob {
	if len(h.pending) == 0 {
		return nil
	}
	i := h.IntN(len(h.pending))
	j := h.pending[i]
	h.pending = slices.Delete(h.pending, i, i+1)
	h.logf("%s is delivered", j.ID)

	for p, content := range j.outputs {
		if j.Phase == "COMPLETED" && j.dir == h.dir && content != j.received[p] {
			h.released[j.received[p]] = true
		}
	}
	return j
}

func (h *scenario) expire() {
	if len(h.pending) > 0 {
		h.logf("%s expires", h.pending[0].ID)
		h.pending = h.pending[1:]
		h.happened["expiry"]++
	}
}

// outputsOf returns the results of a job, from their contents by stored path. Their download first calls downloading.
func outputsOf(job *userapi.Job, files map[string]string, downloading func()) Outputs {
	out := Outputs{Job: job}
	for _, p := range slices.Sorted(maps.Keys(files)) {
		data := []byte(files[p])
		out.Files = append(out.Files, userapi.Member{Path: p, Size: int64(len(data)), SHA256: filelist.Hash(data)})
	}
	out.Download = func(dir string, names map[int]string) error {
		downloading()
		for i, name := range names {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(files[out.Files[i].Path]), 0o644); err != nil {
				return err
			}
		}
		return nil
	}
	return out
}

func (j *playedJob) deliver(ctx context.Context, downloading, waiting func()) (delivery.Report, error) {
	out := outputsOf(&j.Job, j.outputs, downloading)
	out.Waiting = waiting
	report, _, err := j.origin.Deliver(ctx, j.dir, j.sweep, out)
	return report, errors.Join(err, j.saveProducts())
}

func (j *playedJob) saveProducts() error {
	if j.sweep != "" { // the rows share their record, and can be delivered at once
		return nil
	}
	return j.origin.SaveProducts(context.Background())
}

func (h *scenario) delivered(j *playedJob, report delivery.Report, err error) {
	if err != nil {
		h.Errorf("the delivery of %s fails: %v", j.ID, err)
	}
	for p, content := range j.outputs {
		h.owed[content] = "the output " + p + " of " + j.ID
	}
	for outcome := range report {
		h.happened[outcome.String()]++
	}
}

func (h *scenario) finish() {
	j := h.take()
	if j == nil {
		return
	}
	hadStore := contents(h.T, j.dir)["m.zarr/.zarray"] != ""
	report, err := j.deliver(h.Context(), pick(h, func() {}, sync.OnceFunc(h.edit)), nil)
	h.delivered(j, report, err)

	hasOutputIn := map[string]bool{}
	for p := range j.outputs {
		hasOutputIn[path.Dir(p)] = true
	}
	named := slices.Concat(slices.Collect(maps.Values(report))...)
	for p, content := range contents(h.T, j.dir) {
		isWhole := j.sweep != "" || path.Dir(p) == "m.zarr" && hasOutputIn["m.zarr"] && hadStore
		isUnseen := j.outputs[p] == "" && (j.received[p] == "" || j.dir != h.dir)
		isSilent := path.Dir(p) == "out" && hasOutputIn["out"] && !slices.Contains(named, filepath.Join(j.dir, p))
		if isWhole && content != j.outputs[p] || isUnseen && isSilent {
			h.Errorf("%s with %q passes for a result of %s", p, content, j.ID)
		}
	}
}

// finishTwo starts a second command while the first one downloads.
func (h *scenario) finishTwo() {
	if len(h.pending) < 2 {
		return
	}
	h.logf("two commands at once:")
	first, second := h.take(), h.take()
	var other sync.WaitGroup
	var reports [2]delivery.Report
	var errs [2]error
	begin := sync.OnceFunc(func() {
		arrived := make(chan struct{})
		arrive := sync.OnceFunc(func() { close(arrived) })
		other.Go(func() {
			defer arrive()
			reports[1], errs[1] = second.deliver(h.Context(), arrive, func() { h.happened["wait"]++; arrive() })
		})
		<-arrived
	})

	reports[0], errs[0] = first.deliver(h.Context(), begin, nil)
	begin()
	other.Wait()
	for i, j := range []*playedJob{first, second} {
		if errors.Is(errs[i], delivery.ErrDisturbed) && first.dir != second.dir {
			h.logf("%s was disturbed, and is delivered again", j.ID)
			reports[i], errs[i] = j.deliver(h.Context(), func() {}, nil)
		}
		h.delivered(j, reports[i], errs[i])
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

// kill ends a command in the middle of its delivery. The job is delivered again later, unless it expires.
func (h *scenario) kill() {
	j := h.take()
	if j == nil {
		return
	}
	ctx := &mortal{context.Background(), h.IntN(6)}
	defer func() {
		if cause := recover(); cause == any(ctx) {
			h.logf("that command is killed")
			h.happened["kill"]++
			h.pending = append(h.pending, j)
		} else if cause != nil {
			panic(cause)
		}
	}()
	report, err := j.deliver(ctx, func() {}, nil)
	h.delivered(j, report, err)
}
