package observe

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/shared/script"
	"consort/shared/testenv"
)

const (
	content = "# old content\n"
	no      = script.NotRead
	maybe   = script.MaybeRead
	yes     = script.Read
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// job is a directory with marked files.
type job struct {
	*testing.T
	root  *os.Root
	marks *Marks
	held  Held
}

func newJob(t *testing.T, dir string, files ...File) job { return newJobWith(t, dir, ".", files...) }

func newJobWith(t *testing.T, dir, probeDir string, files ...File) job {
	root, err := os.OpenRoot(dir)
	must(t, err)
	t.Cleanup(func() { root.Close() })
	must(t, root.WriteFile("original", []byte(content), 0o600))

	for i, f := range files {
		data := []byte(content)
		if f.Path == "empty" {
			data = nil
		}
		files[i].SHA256 = fmt.Sprintf("%x", sha256.Sum256(data))
		must(t, root.MkdirAll(filepath.Dir(f.Path), 0o700))
		must(t, root.WriteFile(f.Path, data, 0o700))
		must(t, root.Chtimes(f.Path, time.Time{}, time.Now().Add(-time.Duration(i+4)*time.Second)))
	}
	must(t, root.MkdirAll(probeDir, 0o700))
	marks, held := Mark(t.Context(), root, probeDir, files)
	t.Cleanup(held.Release)
	return job{t, root, marks, held}
}

// tick waits until the clock of the file system has advanced.
const tick = `tick() { touch t1; until touch t2; [ t2 -nt t1 ]; do :; done; }; tick; `

func (j job) run(lines string) Report {
	cmd := exec.Command("sh", "-ec", batch.ProbesScript+tick+"dir=.; "+lines)
	cmd.Dir = j.root.Name()
	if out, err := cmd.CombinedOutput(); err != nil {
		j.Fatalf("%s: %v: %s", lines, err, out)
	}
	return j.report()
}

func (j job) report() Report {
	return j.marks.Report(j.Context(), j.root, Job{Held: j.held, Original: func(_ string, _ int64, use func(*os.File) error) error {
		f, err := j.root.Open("original")
		must(j.T, err)
		defer f.Close()
		return use(f)
	}})
}

func needExactTimes(t *testing.T) {
	j := newJob(t, t.TempDir(), File{Path: "f"})
	if !j.marks.Files[0].HasSpare || j.run("use_probes").Unobserved != "" {
		testenv.Skip(t, "needs ext4 or tmpfs with access times as the temporary directory")
	}
}

func TestRules(t *testing.T) {
	needExactTimes(t)
	for _, c := range []struct {
		line           string
		unnamed, named script.Access
	}{
		{"ls -l d; test -s d/f; sync d/f", no, yes},
		{"cat d/f", yes, yes},
		{". d/f", yes, yes},
		{"cp -p d/f g", yes, yes},
		{"rm d/f", yes, yes},
		{"mv d e", yes, yes},
		{"ln d/f g", yes, yes},
		{"rm d/f; mkfifo d/f", yes, yes},
		{"mv d e; mkfifo d", yes, yes},
		{"ln d/f g; rm g", maybe, yes},
		{"tar --atime-preserve -cf g d", maybe, yes},
		{"touch d/f", maybe, maybe},
		{"touch -m d/f", maybe, maybe},
		{"cat d/f; cp -p other d/f", maybe, maybe},
		{": >d/f", no, no},
		{"echo short >d/f", no, no},
		{"echo '# new content' >d/f", no, no},
		{"cat original >d/f", no, no},
		{"seq 9999 >d/f", no, no},
		{"cat d/f; echo new >d/f", yes, yes},
		{"echo new >d/f; tick; cat d/f", maybe, maybe},
		{"seq 9999 >>d/f", maybe, maybe},
		{"printf x 1<>d/f", maybe, maybe},
		{"echo x | dd of=d/f seek=99 conv=notrunc", maybe, maybe},
		{"truncate -s 5 d/f", maybe, maybe},
		{"sed -i s/old/new/ d/f", yes, yes},
		{"rm d/f; echo new >d/f", no, no},
		{"echo new >g; mv g d/f; cat d/f", no, no},
		{"rm -r d; mkdir d; echo new >d/f", no, no},
		{"cat d/f; rm d/f; echo new >d/f", yes, yes},
		{"mv d/f g; echo new >d/f", yes, yes},
		{"gzip d/f; gzip -d d/f.gz", yes, yes},
		{"touch d/f; rm d/f; echo new >d/f", maybe, maybe},
	} {
		for isNamed, want := range map[bool]script.Access{false: c.unnamed, true: c.named} {
			j := newJob(t, t.TempDir(), File{Path: "d/f", IsNamed: isNamed}, File{Path: "other"})
			if got := j.run(c.line + "; use_probes"); got.Reads[0] != want || got.Unobserved != "" {
				t.Errorf("%s, named %v: got %+v, want %d for the first file", c.line, isNamed, got, want)
			}
			j.held.Release()
		}
	}
}

func TestWithoutSpareBlock(t *testing.T) {
	needExactTimes(t)
	for line, want := range map[string]script.Access{
		"cat original >f": no, "echo short >f": no, "echo >>f": maybe, "printf x 1<>f": maybe, "seq 99 >f": maybe,
	} {
		j := newJob(t, t.TempDir(), File{Path: "f"})
		j.marks.Files[0].HasSpare = false
		if got := j.run(line + "; use_probes").Reads[0]; got != want {
			t.Errorf("%s: got %d, want %d", line, got, want)
		}
	}
}

func wantReport(t *testing.T, got Report, reason string, reads ...script.Access) {
	t.Helper()
	if fmt.Sprint(got.Reads) != fmt.Sprint(reads) || !strings.Contains(got.Unobserved, reason) {
		t.Errorf("got %+v, want %v and the reason %q", got, reads, reason)
	}
}

func TestProbes(t *testing.T) {
	needExactTimes(t)
	after := func(lines string) Report {
		j := newJob(t, t.TempDir(), File{Path: "named", IsNamed: true}, File{Path: "read"}, File{Path: "unread"})
		return j.run("cat read; " + lines)
	}
	wantReport(t, after("use_probes"), "", yes, yes, no)
	wantReport(t, after("use_probes; echo 6969 >probed-type"), "", yes, yes, no)
	wantReport(t, after("use_probes; echo bd00bd0 >probed-type"), "neither local", yes, yes, maybe)
	wantReport(t, after("use_probes; rm probed-type"), "neither local", yes, yes, maybe)
	wantReport(t, after(""), "ended before", yes, yes, maybe)
	wantReport(t, after("use_probes; cat probe-unread"), "backup", yes, maybe, maybe)
	wantReport(t, after("use_probes; rm probe-read"), "were deleted", yes, maybe, maybe)
}

func TestFilesWithoutTrace(t *testing.T) {
	needExactTimes(t)
	j := newJob(t, t.TempDir(), File{Path: "empty"}, File{Path: "cached", MayBeCached: true},
		File{Path: "a.py"}, File{Path: "__pycache__/a.x.pyc"}, File{Path: "b.py"}, File{Path: "__pycache__/b.x.pyc"},
		File{Path: "c.py"})
	wantReport(t, j.run("cat __pycache__/a.*; echo >__pycache__/c.x.pyc; use_probes"), "", maybe, maybe, yes, yes, no, no, yes)
}

func TestModuleOfCompiledSource(t *testing.T) {
	needExactTimes(t)
	j := newJob(t, t.TempDir(), File{Path: "m.f90"}, File{Path: "m.mod"})
	wantReport(t, j.run("cat m.f90 m.mod; tick; echo 'module m' >m.f90; use_probes"), "", yes, yes)
}

func TestHeldFiles(t *testing.T) {
	needExactTimes(t)
	before := descriptors.free
	descriptors.free = 8
	defer func() { descriptors.free = before }()

	const replace = "rm newer older; echo >newer; echo >older; "
	start := func() job { return newJob(t, t.TempDir(), File{Path: "newer"}, File{Path: "older"}) }

	j := start()
	wantReport(t, j.run("ls -l /proc/$$/fd | grep newer && exit 1; "+replace+"use_probes"), "", no, maybe)
	j.held.Release()

	j = start()
	wantReport(t, j.run(replace), "ended before", maybe, maybe)
	j.held.Release()

	j = start()
	j.held.Release() // as by a restart; ext4 then reuses the inode number
	wantReport(t, j.run(replace+"use_probes"), "", maybe, maybe)
	j.held.Release()

	if descriptors.free != 8 {
		t.Errorf("%d descriptors are free, want all 8", descriptors.free)
	}
}

func TestAttemptsAddUp(t *testing.T) {
	report := Report{Reads: script.Reads{yes, no, no}}
	report.Add(Report{Reads: script.Reads{no, yes, no}})
	wantReport(t, report, "", yes, yes, no)
	report.Add(Report{})
	wantReport(t, report, "not known", yes, yes, maybe)
}

// bindfs passes reads on to its disk, so the probes alone find nothing wrong.
func TestOtherFileSystems(t *testing.T) {
	needExactTimes(t)
	for _, onFUSE := range []string{"agent", "node"} {
		t.Run(onFUSE, func(t *testing.T) {
			disk := t.TempDir()
			views := map[string]string{"agent": disk, "node": disk}
			views[onFUSE] = testenv.MountFUSE(t, disk)
			j := newJob(t, views["agent"], File{Path: "read"}, File{Path: "unread"})
			wantReport(t, j.run("cd "+views["node"]+"; cat read; use_probes"), "neither local nor NFS", yes, maybe)
		})
	}
}
