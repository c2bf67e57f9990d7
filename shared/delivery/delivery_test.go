package delivery

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"consort/shared/filelist"
)

// TestDelivery has the cases that the histories of package receive lack. Each delivery is repeated.
func TestDelivery(t *testing.T) {
	otherDisk, err := os.MkdirTemp("/dev/shm", "consort-test-")
	if err != nil {
		otherDisk = t.TempDir()
	}
	defer os.RemoveAll(otherDisk)

	for _, c := range []struct{ name, before, received, outputs, want string }{
		{"received", "printf 1 >a", "a=1", "a=2", "R/j/a=1 a=2"},
		{"identical", "printf 1 >a", "", "a=1", "a=1"},
		{"earlier backup", "printf 1 >a; mkdir -p $R/j; printf 0 >$R/j/a", "", "a=2", "R/j/a=0 R/j/repeat-2/a=1 a=2"},
		{
			"earlier backup of a database", "printf 1 | tee c >c-wal; mkdir -p $R/j; printf 0 >$R/j/c", "", "c=2",
			"R/j/c=0 R/j/repeat-2/c-wal=1 R/j/repeat-2/c=1 c=2",
		},
		{"link", "printf 1 >b; ln -s b a", "a=1", "a=2", "a.j=2 a=1 b=1"},
		{"broken link", "ln -s b a", "", "a=2", "a.j=2"},
		{"pipe", "mkfifo a", "", "a=", "a.j="},
		{"file for directory", "mkdir a; printf 1 >a/b", "", "a=2", "a.j=2 a/b=1"},
		{"directory for file", "printf 1 >a", "a=1", "a/b=2 a/c/d=3", "a.j/b=2 a.j/c/d=3 a=1"},
		{"one name twice", "", "", "a=1 a=2", "a.j=1 a=2"},
		{"file and directory", "", "", "a=1 a/b=2", "a.j=1 a/b=2"},
		{
			"whole backup of a store", "mkdir z; printf m >z/.zarray; printf 7 >z/0", "", "z/.zarray=m z/3=7",
			"R/j/z/.zarray=m R/j/z/0=7 z/.zarray=m z/3=7",
		},
		{
			"table on another disk", "ln -s " + otherDisk + " t; mkdir t/S; printf 1 | tee t/table.dat t/table.info >t/S/f", "",
			"t/table.dat=2 t/table.info=1", "R/j/t/S/f=1 R/j/t/table.dat=1 R/j/t/table.info=1 t/table.dat=2 t/table.info=1",
		},
		{"no table", "mkdir t; printf 1 | tee t/table.dat >t/a", "", "t/table.dat=1", "t/a=1 t/table.dat=1"},
		{"no store before", "mkdir src; printf 1 >src/a", "", "src/.zgroup=m", "src.j/.zgroup=m src/a=1"},
		{"store in an empty directory", "mkdir z", "", "z/.zgroup=m z/s/0=1", "z/.zgroup=m z/s/0=1"},
		{"read-only store", "mkdir z; printf m >z/.zgroup; chmod a-w z", "", "z/.zgroup=n", "z.j/.zgroup=n z/.zgroup=m"},
		{"linked database", "printf 1 >b; ln -s b c.db", "c.db=1", "c.db=1 c.db-wal=2", "b=1 c.db=1 c.j.db-wal=2 c.j.db=1"},
		{"lock of a reader", "mkdir t; printf 1 >t/table.lock", "", "t/table.lock=2", "t/table.lock=1"},
		{
			"begun by the fourth release",
			`mkdir -p z $R/j/z .consort-j.part; printf m | tee z/.zarray >$R/j/z/.zarray; printf old | tee $R/j/z/0 >z/1
			printf new | tee z/0 .consort-j.part/2 >.consort-j.part/.consort-1.part; printf . >.consort-j.part/backup
			touch .consort-j.part/cleared`, "", "z/.zarray=m z/0=new z/1=new",
			"R/j/repeat-2/z/.zarray=m R/j/repeat-2/z/0=new R/j/repeat-2/z/1=old R/j/z/.zarray=m R/j/z/0=old " +
				"z/.zarray=m z/0=new z/1=new",
		},
		{
			"other files in the staging directory",
			"mkdir -p .consort-j.part/other/0/z/0; cd .consort-j.part/other/0/z; touch 7 .consort-1.part 0/a", "",
			"z/.zarray=m z/0=1", "z/.zarray=m z/0=1",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := WithoutLinks(t.TempDir())
			if out, err := exec.Command("sh", "-ec", `cd "$0"; R=`+ReplacedDir+"; "+c.before, dir).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			for _, turn := range []string{"first", "second"} {
				_, err := newDelivery(dir, c.received, c.outputs).Run(t.Context())
				if got := strings.Join(filesIn(dir, "."), " "); err != nil || got != c.want {
					t.Fatalf("the %s delivery leaves %s and the error %v, want %s", turn, got, err, c.want)
				}
			}
			_ = os.Chmod(dir+"/z", 0o700) // so that an ordinary account can remove it
		})
	}
}

// newDelivery is for a job that has completed. Files are written as PATH=CONTENT.
func newDelivery(dir, received, outputs string) *Delivery {
	given := map[string]Given{}
	for text := range strings.FieldsSeq(received) {
		p, content, _ := strings.Cut(text, "=")
		given[p] = Given{SHA256: filelist.Hash([]byte(content))}
	}
	d := &Delivery{Job: "j", Dir: dir, Received: func(p string) Given { return given[p] }}

	for text := range strings.FieldsSeq(outputs) {
		p, content, _ := strings.Cut(text, "=")
		d.Files = append(d.Files, &File{Path: p, SHA256: filelist.Hash([]byte(content)), Size: int64(len(content)), Source: content})
	}
	d.Fetch = func(staging string, files []*File) error {
		for _, f := range files {
			if err := os.WriteFile(filepath.Join(staging, f.Staged), []byte(f.Source.(string)), 0o644); err != nil {
				return err
			}
		}
		return nil
	}
	return d
}

func filesIn(top, dir string) (files []string) {
	entries, _ := os.ReadDir(filepath.Join(top, dir))
	for _, e := range entries {
		p := filepath.Join(dir, e.Name())
		if e.Name() == ".gitignore" || e.Type() == fs.ModeNamedPipe {
			continue
		}
		if data, err := os.ReadFile(filepath.Join(top, p)); err == nil {
			files = append(files, strings.Replace(p, ReplacedDir, "R", 1)+"="+string(data))
		}
		files = append(files, filesIn(top, p)...)
	}
	slices.Sort(files)
	return files
}

func TestOrderWithWrongClocks(t *testing.T) {
	now := time.Now()
	started := now.Add(-time.Minute)
	for _, skew := range []time.Duration{-time.Hour, -15 * time.Second, 0, 45 * time.Second, time.Hour} {
		var files []*File
		for _, seconds := range []time.Duration{30, 10, 20} {
			files = append(files, &File{Modified: started.Add(seconds*time.Second + skew)})
		}
		times := timesOf(files, started, now)
		first, second, last := times[files[1]], times[files[2]], times[files[0]]
		if !first.Before(second) || !second.Before(last) || first.Before(started) || last.After(now) {
			t.Errorf("with a clock that is off by %v: got %v, want rising times from %v to %v", skew, times, started, now)
		}
	}
}

func TestDatasetKeepsItsAccess(t *testing.T) {
	dir := WithoutLinks(t.TempDir())
	other, err := os.MkdirTemp("/dev/shm", "consort-test-")
	if err != nil {
		other = t.TempDir()
	}
	defer os.RemoveAll(other)
	before := `cd "$0"; ln -s ` + other + ` z; printf m >z/.zarray; printf 0 >z/0; printf c >cal; ln -s "$0"/cal z/f
		chgrp 100 z/. z/0 z/.zarray 2>/dev/null || true; chmod 2770 z/.; chmod 640 z/0; `
	const show = `cd "$0"; stat -c '%n %a %g %F' z z/. z/0 z/.zarray; readlink z/f`
	want, err := exec.Command("sh", "-ec", before+show, dir).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, want)
	}

	_, err = newDelivery(dir, "", "z/.zarray=m z/0=1 z/f=c").Run(t.Context())
	if got, _ := exec.Command("sh", "-ec", show, dir).CombinedOutput(); err != nil || string(got) != string(want) {
		t.Errorf("got the error %v and\n%swant\n%s", err, got, want)
	}
	if info, err := os.Stat(filepath.Join(dir, ReplacedDir, "j")); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the backup of a linked store is %v (%v), want it private", info, err)
	}
}

func TestCopyOfLinkIsPrivate(t *testing.T) {
	dir := WithoutLinks(t.TempDir())
	const before = `cd "$0"; mkdir -p work/z; mkdir -m 700 vault; printf m | tee vault/a >work/z/.zarray
		ln -s ../vault/a work/a; ln -s ../../vault/a work/z/0`
	if out, err := exec.Command("sh", "-ec", before, dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if _, err := newDelivery(dir+"/work", "", "a=1 z/.zarray=m z/0=1").Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a.j", "z/0"} {
		if info, err := os.Lstat(dir + "/work/" + name); err != nil || info.Mode() != 0o600 {
			t.Errorf("%s is %v (%v), want a file for its owner alone", name, info, err)
		}
	}
}

// TestDisturbed lets something else change a store at each comparison of a file. The delivery must leave exactly its own
// store.
func TestDisturbed(t *testing.T) {
	const store = "mkdir -p sub/z/s; printf g >sub/z/.zgroup; printf 0 | tee sub/z/s/.zarray sub/z/s/0 >sub/z/s/1"
	const outputs = "z/.zgroup=g z/s/.zarray=i z/s/0=a z/s/1=b"
	remove := func(top string) error { return os.RemoveAll(filepath.Join(top, "sub/z")) }
	deliver := func(outputs string) func(string) error {
		return func(top string) error {
			outer := newDelivery(top, "", outputs)
			outer.Job = "outer"
			_, err := outer.Run(t.Context())
			return err
		}
	}

	for name, c := range map[string]struct {
		before  string
		disturb func(top string) error
	}{
		"removed":     {store, remove},
		"other array": {store, deliver("sub/z/.zgroup=g sub/z/t/.zarray=o sub/z/t/0=x")},
		"same names":  {store, deliver("sub/z/.zgroup=g sub/z/s/.zarray=i sub/z/s/0=x sub/z/s/1=y")},
	} {
		t.Run(name, func(t *testing.T) {
			for moment, isDisturbed := 1, true; isDisturbed; moment++ {
				top := WithoutLinks(t.TempDir())
				if out, err := exec.Command("sh", "-ec", `cd "$0"; `+c.before, top).CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, out)
				}

				inner := newDelivery(filepath.Join(top, "sub"), "", outputs)
				calls := 0
				inner.Remembered = func(string) string {
					if calls++; calls != moment {
						return ""
					}
					if err := c.disturb(top); err != nil {
						t.Fatal(err)
					}
					return ""
				}
				_, err := inner.Run(t.Context())
				isDisturbed = calls >= moment

				if got := strings.Join(filesIn(inner.Dir, "z"), " "); err != nil || got != outputs {
					t.Errorf("disturbed at comparison %d: got %s and the error %v, want %s", moment, got, err, outputs)
				}
			}
		})
	}
}

// TestTurns starts a delivery into the parent directory while the first one changes its store.
func TestTurns(t *testing.T) {
	top := WithoutLinks(t.TempDir())
	inner := newDelivery(filepath.Join(top, "sub"), "", "z/0=a z/1=a z/zarr.json=m zz=1")
	outer := newDelivery(top, "", "sub/z/0=b sub/z/zarr.json=m")
	outer.Job = "outer"
	inner.Turns = t.TempDir()
	outer.Turns = inner.Turns

	fetched := make(chan struct{})
	fetch := outer.Fetch
	outer.Fetch = func(staging string, files []*File) error {
		defer close(fetched)
		return fetch(staging, files)
	}
	ended := make(chan error)
	disturb := sync.OnceFunc(func() {
		go func() {
			_, err := outer.Run(t.Context())
			ended <- err
		}()
		<-fetched
		if f, _ := tryLock(openRoot(t, inner.Turns), turnFile); f != nil {
			t.Error("the lock of Turns is free while files are placed, want it taken")
			f.Close()
		}
	})
	_, err := inner.Run(afterFile{t.Context(), filepath.Join(top, "sub/z/0"), disturb})

	err = errors.Join(err, <-ended)
	if got, want := strings.Join(filesIn(inner.Dir, "z"), " "), "z/0=b z/zarr.json=m"; err != nil || got != want {
		t.Errorf("got %s and the error %v, want %s", got, err, want)
	}
}

func TestDeliveryIntoTurns(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	d := newDelivery(WithoutLinks(t.TempDir()), "", "z/0=a")
	d.Turns = d.Dir
	d.Waiting = cancel

	_, err := d.Run(ctx)
	if got, want := strings.Join(filesIn(d.Dir, "z"), " "), "z/0=a"; err != nil || got != want {
		t.Errorf("got %s and the error %v, want %s without a wait for the delivery's own lock", got, err, want)
	}
}

func openRoot(t *testing.T, dir string) *os.Root {
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	return root
}

// afterFile calls a function between the steps of a delivery, as soon as a file exists.
type afterFile struct {
	context.Context
	path string
	then func()
}

func (c afterFile) Err() error {
	if !IsGone(c.path) {
		c.then()
	}
	return c.Context.Err()
}

// TestJournalWithoutDatabase has the results of an older agent, for a job that has not closed its database.
func TestJournalWithoutDatabase(t *testing.T) {
	const received = "old"
	for _, c := range []struct{ name, database, journal, want string }{
		{"unchanged", received, "", "c.db-shm c.db-wal"},
		{"edited", "edited", "", "c.j.db"},
		{"edited and still open", received, "mine", "c.j.db"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := WithoutLinks(t.TempDir())
			const before = `cd "$0"; printf %s "$1" >c.db; [ -z "$2" ] || printf %s "$2" >c.db-wal`
			if out, err := exec.Command("sh", "-ec", before, dir, c.database, c.journal).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			d := newDelivery(dir, "c.db="+received, "c.db-shm=job c.db-wal=job")

			report, err := d.Run(t.Context())
			got := strings.ReplaceAll(strings.Join(slices.Concat(report.Paths[Written], report.Paths[BesideEdited]), " "), dir+"/", "")
			if err != nil || got != c.want {
				t.Errorf("the journals were saved as %s, with the error %v; want %s", got, err, c.want)
			}
		})
	}
}

// TestJournalInBackupHasItsDatabase interrupts a delivery before the database gets its turn.
func TestJournalInBackupHasItsDatabase(t *testing.T) {
	for _, c := range []struct {
		name, received, outputs string
	}{
		{"new journal here", "c=old", "a=1 c=job"},
		{"identical database", "c=old c-wal=mine", "a=1 c=old c-wal=job"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := WithoutLinks(t.TempDir())
			if _, err := newDelivery(dir, "", "c=old c-wal=mine").Run(t.Context()); err != nil {
				t.Fatal(err)
			}
			d := newDelivery(dir, c.received, c.outputs)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if _, err := d.Run(afterFile{ctx, filepath.Join(dir, "a"), cancel}); !errors.Is(err, context.Canceled) {
				t.Fatalf("got %v, want an interrupted delivery", err)
			}

			_, err := d.Run(t.Context())
			got := filesIn(dir, ReplacedDir)
			if err != nil || !slices.Contains(got, "R/j/c=old") || !slices.Contains(got, "R/j/c-wal=mine") {
				t.Errorf("the backup has %s, and the error is %v; want the old database with its journal", got, err)
			}
		})
	}
}

func TestRepeatMixesNothing(t *testing.T) {
	const store = "z/.zarray=m z/0=a z/1=a"
	for _, c := range []struct{ name, before, meanwhile, outputs, want, warned string }{
		{"missing chunk", "printf a >z/0", "", store, store, ""},
		{"changed chunk", "printf b >z/0", "", store, "z/.zarray=m z/0=b", "z"},
		{"changed and complete", "printf b | tee z/0 >z/1", "", store + " zz=a", "z/.zarray=m z/0=b z/1=b zz=a", ""},
		{"new chunk", "printf a | tee z/0 >z/2", "", store, "z/.zarray=m z/0=a z/2=a", "z"},
		{"changed during the download", "printf a >z/0", "printf bb >z/0", store, "z/.zarray=m z/0=bb", "z"},
		{"lock of a reader", "printf b >z/table.lock", "", store + " z/table.lock=a", store + " z/table.lock=b", ""},
		{"changed database", "rm -r z; printf b >c.db", "", "c.db=a c.db-wal=a", "c.db=b", "c.db"},
		{"other journal", "rm -r z; printf b >c.db-wal", "", "c.db=a", "c.db-wal=b", "c.db"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := WithoutLinks(t.TempDir())
			shell := func(lines string) {
				if out, err := exec.Command("sh", "-ec", `cd "$0"; `+lines, dir).CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, out)
				}
			}
			shell("mkdir z; printf m >z/.zarray; " + c.before)
			d := newDelivery(dir, "", c.outputs)
			for _, f := range d.Files {
				f.IsRepeat = true
			}
			fetch := d.Fetch
			d.Fetch = func(staging string, files []*File) error {
				shell(c.meanwhile)
				return fetch(staging, files)
			}

			report, err := d.Run(t.Context())
			if got := strings.Join(filesIn(dir, "."), " "); err != nil || got != c.want {
				t.Errorf("got %s and the error %v, want %s", got, err, c.want)
			}
			if got := strings.TrimPrefix(strings.Join(report.Paths[KeptChanged], " "), dir+"/"); got != c.warned {
				t.Errorf("got a warning about %q, want one about %q", got, c.warned)
			}
		})
	}
}
