package environment

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"consort/shared/packages"
)

// site installs images, which need no batch system. Two of them fit.
type site struct {
	*testing.T
	Store
	Folder
	fetches atomic.Int32
}

func inSite(t *testing.T, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(200 * 365 * 24 * time.Hour) // so that simulated times follow those of new files
		test(&site{T: t, Store: Store{Logger: slog.New(slog.DiscardHandler)}, Folder: Folder{t.TempDir(), t.TempDir()}})
	})
}

func (s *site) request(job, image string) Request {
	attempt := filepath.Join(s.Work, job)
	if err := os.MkdirAll(attempt+"/own", 0o700); err != nil {
		s.Error(err)
	}
	return Request{
		Folder: s.Folder, Attempt: attempt, Code: image, Offer: &packages.Offer{MaxBytes: 250, MaxFiles: 100},
		Environment: &packages.Environment{
			ID: packages.Fingerprint(image), Packages: []packages.Package{{Kind: packages.Image, File: "a.sif", Size: 100}},
		},
		IsAbandoned: func() bool { return false },
		Fetch: func(_ context.Context, p packages.Package, w io.Writer) error {
			s.fetches.Add(1)
			time.Sleep(time.Second)
			_, err := w.Write(make([]byte, p.Size))
			return err
		},
	}
}

func (s *site) start(job, image string) string {
	provided, err := s.Provide(s.Context(), s.request(job, image))
	if err != nil {
		s.Errorf("provide %s: %v", image, err)
	}
	return provided.Dir
}

func (s *site) end(job string) { os.RemoveAll(filepath.Join(s.Work, job)) }

func (s *site) want(fetches int32, images ...string) {
	s.Helper()
	all, err := s.List("")
	var got []string
	for _, in := range all {
		got = append(got, in.Code)
	}
	slices.Sort(got)
	if entries, _ := os.ReadDir(s.Dir); !slices.Equal(got, images) || s.fetches.Load() != fetches || len(entries) != 2*len(got) {
		s.Fatalf("got %v in %v after %d fetches (%v), want %v after %d", got, entries, s.fetches.Load(), err, images, fetches)
	}
}

func TestLongestUnusedIsRemoved(t *testing.T) {
	inSite(t, func(s *site) {
		for _, image := range []string{"a", "b", "a", "c"} {
			s.start("job", image)
			s.end("job")
		}
		s.want(3, "a", "c")
	})
}

func TestUsedEnvironmentStays(t *testing.T) {
	inSite(t, func(s *site) {
		if err := s.Remove(filepath.Base(s.start("first", "a"))); !errors.Is(err, ErrInUse) {
			s.Errorf("removing a used environment gives %v, want ErrInUse", err)
		}
		s.start("second", "b")
		var rows sync.WaitGroup
		for i := range 20 {
			rows.Go(func() { s.start(fmt.Sprint(i), "c") })
		}
		time.Sleep(time.Minute)
		s.want(2, "a", "b")
		s.end("second")
		rows.Wait()
		s.want(3, "a", "c")
	})
}

func TestHalfEnvironmentIsNotUsed(t *testing.T) {
	inSite(t, func(s *site) {
		r := s.request("job", "a")
		r.Fetch = func(context.Context, packages.Package, io.Writer) error { return syscall.ENOSPC }
		if _, err := s.Provide(s.Context(), r); !errors.Is(err, syscall.ENOSPC) {
			s.Errorf("a full disk gives %v, want its error", err)
		}
		s.want(0)

		ctx, stop := context.WithCancel(s.Context())
		r.Fetch = func(context.Context, packages.Package, io.Writer) error { stop(); return ctx.Err() }
		half, _ := s.Provide(ctx, r)
		s.want(0, "a")
		whole := s.start("job", "a")
		s.want(1, "a")

		os.Remove(Prefix(whole) + "/a.sif")
		if again := s.start("job", "a"); half.Dir == whole || whole == again {
			s.Errorf("the installations are in %s, %s and %s; want three folders", half.Dir, whole, again)
		}
		s.want(2, "a")
	})
}

func TestFullDiskRemovesUnused(t *testing.T) {
	inSite(t, func(s *site) {
		old := s.start("job", "a")
		r := s.request("job", "b")
		r.Fetch = func(context.Context, packages.Package, io.Writer) error {
			if _, err := os.Stat(old); err == nil {
				return syscall.EDQUOT
			}
			return nil
		}
		if _, err := s.Provide(s.Context(), r); err != nil {
			s.Errorf("got %v, want that the unused environment makes room", err)
		}
		s.want(1, "b")
	})
}

func TestOtherPartitionIsNotAwaitedForEver(t *testing.T) {
	inSite(t, func(s *site) {
		stuck := s.request("first", "a")
		stuck.Job.Placement.Partition = "down"
		stuck.Fetch = func(context.Context, packages.Package, io.Writer) error { time.Sleep(time.Hour); return nil }
		var first sync.WaitGroup
		defer first.Wait()
		first.Go(func() { s.Provide(s.Context(), stuck) })
		synctest.Wait()
		began := time.Now()
		if s.start("second", "a"); time.Since(began).Round(time.Minute) != otherPlacementWait {
			s.Errorf("the job has waited %v, want %v", time.Since(began), otherPlacementWait)
		}
	})
}

func TestAbandonedInstallationIsRemoved(t *testing.T) {
	inSite(t, func(s *site) {
		ctx, leave := context.WithCancel(s.Context())
		var rows sync.WaitGroup
		for i := range 20 {
			r := s.request(fmt.Sprint(i), "a")
			r.IsAbandoned = func() bool { return true }
			r.Fetch = func(ctx context.Context, _ packages.Package, _ io.Writer) error { <-ctx.Done(); return ctx.Err() }
			rows.Go(func() { s.Provide(ctx, r) })
		}
		synctest.Wait()
		s.RemoveUnwanted(s.Context(), s.Folder)
		s.want(0, "a")
		leave()
		rows.Wait()
		s.RemoveUnwanted(s.Context(), s.Folder)
		s.want(0)
	})
}

func TestInstallationWithBatchJobIsNoRubbish(t *testing.T) {
	inSite(t, func(s *site) {
		in := &Installation{Name: "0123abcd-queued", Code: "queued", State: "installing", Job: "j", Bytes: 100}
		if err := errors.Join(s.save(in), os.Mkdir(s.dir(in.Name), 0o700)); err != nil {
			s.Fatal(err)
		}
		s.start("job", "a")
		s.end("job")
		s.start("job", "b")
		s.want(2, "b", "queued")
	})
}

// layered stores an environment of 10 bytes on a base of 100, with wheels of 30 each.
func (s *site) layered(name string, wheels ...string) Installation {
	in := Installation{Name: name + "-aaaaaa", Code: name, State: "installed", Bytes: 10, Base: "000000ba-aaaaaa"}
	all := []Installation{{Name: in.Base, Code: "base", State: "installed", Bytes: 100}}
	for _, wheel := range wheels {
		in.Wheels = append(in.Wheels, "w0000000"+wheel+"-aaaaaa")
		all = append(all, Installation{Name: in.Wheels[len(in.Wheels)-1], State: "installed", Bytes: 30})
	}
	for _, one := range append(all, in) {
		time.Sleep(time.Second)
		err := errors.Join(s.save(&one), os.MkdirAll(s.dir(one.Name), 0o700), os.Chtimes(s.record(one.Name), time.Now(), time.Now()))
		if err != nil {
			s.Fatal(err)
		}
	}
	return in
}

func TestLayersStayWhileTheyAreNeeded(t *testing.T) {
	inSite(t, func(s *site) {
		wantLeft := func(when string, want ...string) {
			t.Helper()
			var got []string
			entries, _ := os.ReadDir(s.Dir)
			for _, entry := range entries {
				if entry.IsDir() {
					got = append(got, strings.ReplaceAll(strings.TrimSuffix(entry.Name(), "-aaaaaa"), "0", ""))
				}
			}
			if !slices.Equal(got, want) || len(entries) != 2*len(want) {
				t.Fatalf("%s, the site has %v, want %v", when, entries, want)
			}
		}
		s.layered("00000001", "a", "b")
		second := s.layered("00000002", "b", "c")
		if err := s.Remove(second.Base); !errors.Is(err, ErrIsBase) || !errors.Is(err, ErrInUse) {
			t.Errorf("removing a base gives %v, want ErrIsBase", err)
		}

		for _, c := range []struct {
			limit int64
			next  Installation
			left  []string
			err   error
		}{
			{210, Installation{}, []string{"1", "2", "ba", "wa", "wb", "wc"}, nil}, // the shared wheel counts once
			{100, Installation{Bytes: 1, Base: second.Base}, []string{"1", "2", "ba", "wa", "wb", "wc"}, ErrInUse},
			{209, Installation{}, []string{"2", "ba", "wb", "wc"}, nil},
			{135, Installation{Bytes: 5, Base: second.Base, Wheels: second.Wheels[1:]}, []string{"ba", "wc"}, nil},
			{99, Installation{}, nil, nil},
		} {
			if err := s.makeRoom(&c.next, &packages.Offer{MaxBytes: c.limit}); !errors.Is(err, c.err) {
				t.Errorf("a limit of %d gives %v, want %v", c.limit, err, c.err)
			}
			wantLeft(fmt.Sprint("with a limit of ", c.limit), c.left...)
		}
	})
}

func TestExtendedEnvironmentIsRemoved(t *testing.T) {
	inSite(t, func(s *site) {
		install := func(name, code string, wheels ...string) {
			in := s.layered(name, wheels...)
			in.Code, in.Began = code, time.Now()
			if err := errors.Join(s.save(&in), os.Chtimes(s.record(in.Name), in.Began, in.Began)); err != nil {
				t.Fatal(err)
			}
		}
		install("00000001", "fit@1", "a")
		install("00000002", "plot@1", "a")
		install("00000003", "fit@2", "c")
		install("00000004", "fit@3", "a", "b")
		install("00000005", "fit@4", "b") // it is needed again
		s.RemoveUnwanted(s.Context(), s.Folder)

		var left []string
		all, err := s.List("")
		for _, in := range all {
			left = append(left, in.Code)
		}
		slices.Sort(left)
		if want := []string{"base", "fit@2", "fit@3", "fit@4", "plot@1"}; !slices.Equal(left, want) {
			t.Errorf("the site has %v (%v), want %v", left, err, want)
		}
	})
}
