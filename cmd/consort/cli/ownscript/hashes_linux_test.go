package ownscript

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/history"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/filestamp"
	"consort/shared/testenv"
)

func (p *testProject) check(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

// settle waits until the newest file is old enough for the index, and reports whether its stamp proves anything.
func (p *testProject) settle(name string) bool {
	f, err := os.Open(p.dir + "/" + name)
	p.check(err)
	defer f.Close()
	stamp, err := filestamp.Of(f)
	p.check(err)
	testenv.WaitFor(p, "the clock to tick", func() bool { return time.Since(time.Unix(0, stamp.Changed)) > stamp.Resolution() })
	_, ok := filestamp.Settled(f)
	return ok
}

func (p *testProject) wantTrueHash(name string) {
	p.Helper()
	p.settle(name)
	got := p.mustRead(Command{}).Origin.Sent[name]
	if want := delivery.Hash(p.Context(), p.dir+"/"+name); got != want {
		p.Errorf("the job would get an outdated %s: SHA-256 %s, want %s", name, got, want)
	}
}

func (p *testProject) indexFile() string {
	p.Helper()
	files, _ := filepath.Glob(p.home + "/state/hashes/*")
	if len(files) != 1 {
		p.Fatalf("the indexes are %q, want one", files)
	}
	return files[0]
}

// bytesRead counts what this process and its children read during some work.
func (p *testProject) bytesRead(work func()) int {
	count := func() (n int) {
		text, err := os.ReadFile("/proc/self/io")
		p.check(err)
		_, err = fmt.Sscanf(string(text), "rchar: %d", &n)
		p.check(err)
		return n
	}
	before := count()
	work()
	return count() - before
}

func TestHiddenChangeIsNoticed(t *testing.T) {
	const files = "mkdir a b; ln -s a/f link; printf %70000s a >a/f; printf %70000s b >b/f; touch -d @1 b/f a/f"
	for name, change := range map[string]string{
		"size and time restored": "cp -p b/f a/f",
		"file swapped":           "mv b/f a/f",
		"directory swapped":      "mv a c; mv b a",
		"link retargeted":        "ln -sf b/f link",
	} {
		t.Run(name, func(t *testing.T) {
			p := newProject(t, files)
			p.wantTrueHash("link")
			newDisk := func() *history.Disk { return history.NewDisk(hashindex.Open(p.home+"/state", p.dir)) }
			was := newDisk().Content(t.Context(), p.dir+"/link")

			p.shell(change)
			if p.settle("link") && newDisk().Compare(t.Context(), p.dir+"/link", was) != history.Edited {
				t.Error("status does not report the file as edited")
			}
			p.wantTrueHash("link")
			p.wantTrueHash("a/f")
		})
	}
}

func TestWriteThroughMapIsNoticed(t *testing.T) {
	for _, place := range []string{t.TempDir(), "/dev/shm"} {
		dir, err := os.MkdirTemp(place, "consort-")
		if err != nil {
			t.Skip(err)
		}
		t.Cleanup(func() { os.RemoveAll(dir) })
		p := newProject(t, "")
		p.dir = dir
		p.shell("printf %70000s a >f; touch -d @1 f")
		p.wantTrueHash("f")

		f, err := os.OpenFile(dir+"/f", os.O_RDWR, 0)
		p.check(err)
		mapped, err := unix.Mmap(int(f.Fd()), 0, 2, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		p.check(err)
		p.check(f.Close())
		for i := range byte(3) { // the page stays dirty between the runs
			mapped[0] = mapped[1] + i + 1 // after a read, tmpfs does not see the write
			p.wantTrueHash("f")
		}
		p.check(unix.Munmap(mapped))
	}
}

func TestUnchangedFilesAreNotRead(t *testing.T) {
	const size = 4_000_000
	p := newProject(t, `git init -q; printf %4000000s a >data; echo true >s.sh; git add .
		git -c user.name=a -c user.email=a@example.org commit -qm first; touch -d @1 data`) // git's index is out of date
	isReliable := p.settle("data")
	var s *Script
	run := func(wantModified bool) int {
		return p.bytesRead(func() {
			s = p.mustRead(Command{Words: []string{"s.sh"}})
			if git := s.Sources(t.Context(), history.New()).Git; git == nil || git.Modified != wantModified {
				t.Errorf("the state of git is %+v, want modified: %t", git, wantModified)
			}
			s.Inputs(t.Context())
		})
	}

	run(false)
	p.shell("echo false >s.sh")
	if n := run(true); isReliable && n > size/10 {
		t.Errorf("a run after an edit has read %d bytes, want less than a tenth of %d", n, size)
	}
	status := func() { history.NewDisk(hashindex.Open(p.home+"/state", p.dir)).Content(t.Context(), p.dir+"/data") }
	if n := p.bytesRead(status); n > size/10 {
		t.Errorf("status has read %d bytes, want less than a tenth of %d", n, size)
	}

	p.settle("s.sh")
	run(true)
	p.shell("git add s.sh")
	run(true)
	p.shell("git -c user.name=a -c user.email=a@example.org commit -qm second")
	run(false)

	p.shell("chmod +x s.sh")
	p.settle("s.sh")
	run(true)
	p.shell("git config core.fileMode false")
	run(false)
	p.shell("echo 's.sh eol=crlf' >.git/info/attributes; rm s.sh; git checkout -q s.sh; touch -d @1 s.sh")
	p.settle("s.sh")
	run(false)
	p.shell("mv .git/info/attributes .git/info/off")
	run(true)
	p.shell("mv .git/info/off .git/info/attributes")

	s.ForgetHashes(filelist.List{s.entry("data")})
	if n := run(false); n < size {
		t.Errorf("a run after a failed upload has read %d bytes, want all %d", n, size)
	}
}

func TestDamagedIndexOnlyCostsTime(t *testing.T) {
	p := newProject(t, "printf %70000s a >f; touch -d @1 f")
	p.wantTrueHash("f")
	file := p.indexFile()
	good, err := os.ReadFile(file)
	p.check(err)

	sum := []byte(delivery.Hash(t.Context(), p.dir+"/f"))
	for _, damaged := range [][]byte{nil, good[:len(good)/2], bytes.Replace(good, sum, []byte(filelist.Hash(nil)), 1)} {
		p.check(os.WriteFile(file, damaged, 0o600))
		p.wantTrueHash("f")
	}
	p.shell("rm -r ~/state/hashes; touch ~/state/hashes") // not even root can write an index now
	p.wantTrueHash("f")
}

func TestIndexIsPrivateAndForgets(t *testing.T) {
	p := newProject(t, "printf %-70000s hush >removed; touch -d @1 removed")
	p.wantTrueHash("removed")
	p.shell("mv removed f")
	p.wantTrueHash("f")

	stored, err := os.ReadFile(p.indexFile())
	p.check(err)
	if bytes.Contains(stored, []byte("hush")) || bytes.Contains(stored, []byte("removed")) {
		t.Errorf("the index has content or a removed file: %q", stored)
	}

	p.shell("mv ../work ../moved")
	p.dir = p.home + "/study/moved"
	p.wantTrueHash("f")
	info, err := os.Stat(p.indexFile())
	p.check(err)
	if info.Mode().Perm() != 0o600 {
		t.Errorf("the index has the mode %v, want 0600", info.Mode())
	}
}
