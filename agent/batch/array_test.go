package batch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// arraySite is a slowSystem with arrays, and a Tracker that can be restarted.
type arraySite struct {
	*tracked
	answer func(size int) error // nil: every array is accepted. With ErrAmbiguous, it is accepted, too
	sizes  []int                // of the accepted arrays
	name   string               // of the last one
	stop   func()
}

type slowArrays struct {
	*slowSystem
	site *arraySite
}

func (slowArrays) IndexVariable() string { return "INDEX" }

func (s slowArrays) SubmitArray(ctx context.Context, spec Spec, size int) (ids []string, err error) {
	s.call(ctx, "array")
	s.mu.Lock()
	defer s.mu.Unlock()
	if members, err := readIndex(s.site.dir, spec.Name); len(members) != size && !isPackName(spec.Name) {
		s.site.Errorf("at the submit, the index has %d of %d members: %v", len(members), size, err)
	}
	if s.site.answer != nil {
		if err = s.site.answer(size); err != nil && !errors.Is(err, ErrAmbiguous) {
			return nil, err
		}
	}
	s.site.sizes, s.site.name = append(s.site.sizes, size), spec.Name
	for i := range size {
		ids = append(ids, s.add(spec.Name))
		s.jobs[len(s.jobs)-1].Index = i + 1
	}
	return ids, err
}

func simulateArrays(t *testing.T, test func(*arraySite)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := &arraySite{tracked: &tracked{T: t, system: &slowSystem{}, dir: dir}, stop: func() {}}
		w.restart()
		defer func() { w.stop() }()
		test(w)
	})
}

func (w *arraySite) restart() {
	w.stop()
	w.Tracker = NewTracker(TrackerConfig{System: slowArrays{w.system, w}, Work: w.dir})
	w.run()
}

func (w *arraySite) run() {
	ctx, cancel := context.WithCancel(w.Context())
	var running sync.WaitGroup
	running.Go(func() { w.Tracker.Run(ctx) })
	w.stop = func() { cancel(); running.Wait() }
}

// prepare returns n new jobs with their wrappers.
func (w *arraySite) prepare(n int, change ...func(*Spec)) (jobs []*Job) {
	change = append(change, func(s *Spec) { s.WorkDir, s.Wrapper = s.Dir, filepath.Join(s.Dir, WrapperFile) })
	for i := range n {
		jobs = append(jobs, w.follow(change...))
		w.write(jobs[i], WrapperFile, wrapperEnd)
	}
	return jobs
}

// submitBurst submits jobs that were prepared together shortly after each other, and checks the result of each.
func (w *arraySite) submitBurst(jobs []*Job, want error) []*Job {
	for _, j := range jobs {
		w.Expect(j.spec)
	}
	var all sync.WaitGroup
	for _, j := range jobs {
		all.Go(func() {
			if err := j.Submit(w.Context(), func(string) {}); !errors.Is(err, want) {
				w.Errorf("submit %s: %v, want %v", j.spec.Name, err, want)
			}
		})
		time.Sleep(20 * time.Millisecond)
	}
	all.Wait()
	return jobs
}

func (w *arraySite) wantSubmits(singles int, arrays ...int) {
	w.Helper()
	if got := w.system.count("submit"); got != singles || !slices.Equal(w.sizes, arrays) {
		w.Errorf("%d single jobs and the arrays %v, want %d and %v", got, w.sizes, singles, arrays)
	}
}

func TestArraysHaveEqualJobs(t *testing.T) {
	simulateArrays(t, func(w *arraySite) {
		damaged := w.prepare(1)
		w.write(damaged[0], WrapperFile, "")
		w.submitBurst(slices.Concat(w.prepare(40), damaged,
			w.prepare(2, func(s *Spec) { s.Owner = "bob" }),
			w.prepare(1, func(s *Spec) { s.Resources.Cores = 2 }),
			w.prepare(1, func(s *Spec) { s.RunLimit = time.Minute }),
			w.prepare(1, func(s *Spec) { s.Placement.Account = "survey" }),
			w.prepare(40)), nil)
		w.wantSubmits(4, 2, 80)
	})
}

type arraysWithOneID struct{ slowArrays }

func (arraysWithOneID) ArraysShareID() {}

func TestArraysOfCodesThatUseTheID(t *testing.T) {
	usesID := func(s *Spec) { s.OwnBatchJob = true }
	simulateArrays(t, func(w *arraySite) {
		w.submitBurst(w.prepare(3, usesID), nil)
		w.wantSubmits(0, 3)

		w.stop()
		w.arraySystem = arraysWithOneID{slowArrays{w.system, w}}
		w.run()
		w.submitBurst(slices.Concat(w.prepare(4, usesID), w.prepare(2)), nil)
		w.wantSubmits(4, 3, 2)
	})
}

func TestArrayWaitsForPreparation(t *testing.T) {
	for lasts, arrays := range map[time.Duration][]int{3 * time.Second: {5}, time.Minute: {2, 3}} {
		simulateArrays(t, func(w *arraySite) {
			late := w.prepare(3)
			done := w.Expect(late[0].spec)
			go w.submitBurst(w.prepare(2), nil)
			time.Sleep(lasts)
			done()
			w.submitBurst(late, nil)
			synctest.Wait()
			w.wantSubmits(0, arrays...)
		})
	}
}

func TestRefusedArrayGetsSmaller(t *testing.T) {
	for _, refusal := range []error{ErrRejected, ErrBusy} {
		simulateArrays(t, func(w *arraySite) {
			w.answer = func(size int) error { return map[bool]error{true: refusal}[size > 6] }
			w.submitBurst(w.prepare(20), nil)
			w.wantSubmits(2, 5, 5, 5, 3)
			if folders := listArrays(w.dir, 100); len(folders) != 4 {
				w.Errorf("folders of arrays: %q", folders)
			}
		})
	}
}

func TestArrayOfRefusedJobs(t *testing.T) {
	simulateArrays(t, func(w *arraySite) {
		w.answer = func(int) error { return ErrRejected }
		w.system.submit = func(*slowSystem, Spec) error { return ErrRejected }
		w.submitBurst(w.prepare(9), ErrRejected)
		if n := w.system.count("array"); n != 2 { // with and without time to save the outputs
			w.Errorf("%d arrays were tried", n)
		}
	})
}

func TestArrayMembersAreFound(t *testing.T) {
	simulateArrays(t, func(w *arraySite) {
		find := func(j *Job, id int) {
			if found, err := j.Find(w.Context()); !found || j.Ref().ID != fmt.Sprint(id) {
				w.Errorf("found %v, %v: %+v, want the id %d", found, err, j.Ref(), id)
			}
		}
		w.answer = func(int) error { return ErrAmbiguous }
		jobs := w.submitBurst(w.prepare(3), ErrAmbiguous)
		find(jobs[0], 1)

		w.restart()
		time.Sleep(time.Hour) // the index must stay, although no member is followed
		find(w.Follow(jobs[1].spec, Ref{}, func() {}), 2)

		w.stop()
		w.system.jobs, w.system.history = nil, map[string]Record{w.name: {ID: "3", Ended: true}}
		w.restart()
		find(w.Follow(jobs[2].spec, Ref{}, func() {}), 3)
		w.wantSubmits(0, 3)
	})
}

func TestArrayMembersEndAlone(t *testing.T) {
	simulateArrays(t, func(w *arraySite) {
		jobs := w.submitBurst(w.prepare(4), nil)
		jobs[1].Cancel()
		w.awaitEnd(jobs[1], Cancelled, time.Minute)

		// Two members leave the queue. A person has cancelled one, and the files of the other one appear late.
		for _, id := range []string{"3", "4"} {
			w.system.change(id, func(s *Status) { *s = Status{} })
		}
		time.Sleep(time.Minute)
		w.start(jobs[3], "4")
		w.exit(jobs[3], "4", 0, "-")
		w.awaitEnd(jobs[3], Exited, time.Minute)
		w.awaitEnd(jobs[2], Cancelled, time.Minute)
		if v := jobs[0].Verdict(); v.State != Queued {
			w.Errorf("the first member: %+v", v)
		}

		for _, j := range jobs {
			j.Close()
			if err := os.RemoveAll(j.spec.Dir); err != nil {
				w.Fatal(err)
			}
		}
		w.await("the folder is removed", time.Hour, func() bool { return len(listArrays(w.dir, 1)) == 0 })
	})
}

// TestHostileArrayIndex: whatever a code does to the index file, a restarted agent cancels the right member.
func TestHostileArrayIndex(t *testing.T) {
	for name, attack := range map[string]func(path string, old []byte) error{
		"removed": func(string, []byte) error { return nil },
		"pipe":    func(path string, _ []byte) error { return syscall.Mkfifo(path, 0o600) },
		"link":    func(path string, _ []byte) error { return os.Symlink("/dev/zero", path) },
		"huge": func(path string, old []byte) error {
			return errors.Join(os.WriteFile(path, old, 0o600), os.Truncate(path, 1<<36))
		},
		"changed": func(path string, old []byte) error {
			return os.WriteFile(path, bytes.ReplaceAll(old, []byte("j2"), []byte("j1")), 0o600)
		},
	} {
		simulateArrays(t, func(w *arraySite) {
			jobs := w.submitBurst(w.prepare(2), nil)
			path := filepath.Join(w.dir, arraysFolder, w.name, indexFile)
			old, err := os.ReadFile(path)
			if err := errors.Join(err, os.Remove(path), attack(path, old)); err != nil {
				w.Fatal(err)
			}

			w.restart()
			for i, j := range jobs {
				jobs[i] = w.Follow(j.spec, j.Ref(), func() {})
			}
			jobs[0].Cancel()
			time.Sleep(11 * time.Minute)
			if list, _ := w.system.Queue(w.Context()); list[0].State != Ended || jobs[1].Verdict().State != Queued {
				w.Errorf("%s: the queue has %+v, and the second job is %+v", name, list, jobs[1].Verdict())
			}
		})
	}
}

func TestArraysFolderIsLink(t *testing.T) {
	outside := t.TempDir()
	simulateArrays(t, func(w *arraySite) {
		if err := os.Symlink(outside, filepath.Join(w.dir, arraysFolder)); err != nil {
			w.Fatal(err)
		}
		w.submitBurst(w.prepare(5), nil)
		w.wantSubmits(5)
		if files, err := os.ReadDir(outside); len(files) > 0 || err != nil {
			w.Errorf("outside the work folder: %v, %v", files, err)
		}
	})
}

func FuzzArrayIndex(f *testing.F) {
	f.Add([]byte(`{"members":[{"name":"a","dir":"a/meta"}]}`))
	f.Add([]byte(`{"members":[{"name":"a","dir":"../etc"}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		members, _ := parseIndex(arrayName(data), data)
		for _, m := range members {
			if !ValidName(m.Name) || !filepath.IsLocal(m.Dir) {
				t.Errorf("%+v", m)
			}
		}
	})
}
