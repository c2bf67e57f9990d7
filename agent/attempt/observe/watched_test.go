package observe

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/batch"
	"consort/agent/readwatch"
	"consort/shared/script"
)

// noTimes makes the probes say that the node has Lustre, whose access times clear no file.
const noTimes = `echo bd00bd0 >"$dir/probed-type"`

// watch runs lines next to a real watcher, and then afterProbes. $watcher is the watcher's process id.
func watch(t *testing.T, lines, afterProbes string, files ...File) Report {
	t.Helper()
	j := newJobWith(t, t.TempDir(), "meta", files...)
	defer j.held.Release()
	j.marks.ListForWatcher(j.root)
	return j.watch(lines, afterProbes)
}

func (j job) watch(lines, afterProbes string) Report {
	t := j.T
	t.Helper()
	watcherDir := t.TempDir()
	program, err := os.Executable()
	must(t, err)
	must(t, os.Symlink(program, filepath.Join(watcherDir, batch.WatcherFile)))

	cmd := exec.Command("sh", "-c", batch.ProbesScript+batch.WatcherScript+tick+
		`dir=$PWD/meta nodes=1 watcher_dir=$0; start_read_watcher; watcher=${read_watcher%% *}
		(set -e; `+lines+") || exit; use_probes; "+afterProbes+"; end_read_watcher", watcherDir)
	cmd.Dir = j.root.Name()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", lines, err, out)
	}
	return j.report()
}

func TestWatcherAlone(t *testing.T) {
	for line, want := range map[string]script.Access{
		"ls -l d; test -s d/f; cat other": no,
		"echo new >d/g; cat d/g":          no,
		": <d/f":                          yes,
		": <>d/f":                         yes,
		"ln -s d/f link; : <link":         yes,
		"mv d e; : <e/f; mv e d":          yes,
		"mv d/f g; mv g d/f":              yes,
		": <d/f; : <other; echo new >d/f": yes,
		": <d/f; echo new >g; mv g d/f":   yes,
		"printf x 1<>d/f; : <d/f":         maybe,
		"ln d/f g; rm d/f; dd if=g of=d/f iflag=noatime; rm g": maybe,
		"ln d/f g; : <g; rm g":                                 maybe,
		"ln d/f g; rm d/f; echo new >d/f":                      yes,
		"mv d e; mkdir d; mv e/f g; cp g d/f":                  yes,
	} {
		got := watch(t, line, noTimes, File{Path: "d/f"}, File{Path: "other"})
		if got.Reads[0] != want || got.Unobserved != "" || !got.OnlyNode {
			t.Errorf("%s: got %+v, want %d for the first file, on the node", line, got, want)
		}
	}
}

func TestBothWitnesses(t *testing.T) {
	needExactTimes(t)
	for line, want := range map[string]script.Access{
		"cat other": no, "cat f": yes, "echo new >f": no, "rm f; echo new >f; cat f": no,
		"dd if=f of=g iflag=noatime": maybe, ": <f": maybe,
	} {
		if got := watch(t, line, ":", File{Path: "f"}, File{Path: "other"}); got.Reads[0] != want || got.OnlyNode {
			t.Errorf("%s: got %+v, want %d for the first file, on all nodes", line, got, want)
		}
	}
}

func TestOverwrittenAndThenRead(t *testing.T) {
	needExactTimes(t)
	for line, isDiscarded := range map[string]bool{
		"echo x >f":                            true,
		"echo x >f; cat f":                     true,
		"cat original >f; cat f":               true,
		"head -c 5 original >f; cat f":         true,
		"seq 9999 >f; cat f; cat f":            true,
		"cat original original >f; cp f g":     true,
		"echo x >f; echo y >>f; cat f":         true,
		"rm f; echo x >f; cat f":               true,
		"echo x >g; mv g f; cat f":             true,
		"echo x >>f; cat f":                    false,
		"echo x >>f; sort -o f f; cat f":       false,
		"echo x >>f; sed -i s/x/y/ f":          false,
		"touch f; cat f":                       false,
		"printf x 1<>f; cat f":                 false,
		"printf '#' 1<>f; cat f":               false,
		"cat f; echo x >f; cat f":              false,
		"cat <>f; echo x >f; cat f":            false,
		"sed -i s/old/new/ f; cat f":           false,
		"truncate -s 5 f; cat f":               false,
		"seq 99 | dd of=f bs=1 seek=5; cat f":  false,
		"ln f g; cat g; rm g; echo x >f":       false,
		"ln f g; rm f; echo x >f; cat g; rm g": false,
	} {
		for _, probes := range []string{":", noTimes} {
			got := watch(t, line, probes, File{Path: "f"})
			if (got.Reads[0] == no) != isDiscarded || got.Unobserved != "" {
				t.Errorf("%s; %s: got %+v, want \"not read\" to be %v", line, probes, got, isDiscarded)
			}
		}
	}
}

// A job of an earlier agent has no FollowFile, and neither has one on NFS.
func TestOverwrittenButNotFollowed(t *testing.T) {
	needExactTimes(t)
	j := newJobWith(t, t.TempDir(), "meta", File{Path: "f"}, File{Path: "unread"})
	j.marks.ListForWatcher(j.root)
	must(t, j.root.Remove("meta/"+readwatch.FollowFile))
	wantReport(t, j.watch("echo x >f; tick; cat f", noTimes), "", maybe, no)
}

func TestWatcherFails(t *testing.T) {
	const overflow = `kill -STOP $watcher; i=$(cat /proc/sys/fs/inotify/max_queued_events)
		while [ $i -gt 0 ]; do : <read; : <.; i=$((i - 1)); done; kill -CONT $watcher`

	for line, reason := range map[string]string{
		"kill -KILL $watcher":                "the watcher did not start, or was killed",
		overflow:                             "lost events",
		`: <"$dir/probe-unread"`:             "another program on the node",
		`echo >"$dir/"` + readwatch.ListFile: "cannot read",
	} {
		got := watch(t, line, noTimes, File{Path: "read", IsNamed: true}, File{Path: "unread"})
		wantReport(t, got, reason, yes, maybe)
		if got.OnlyNode {
			t.Errorf("%s: the report claims to know the reads of the node", line)
		}
	}
}

func TestWatcherIgnoresSignals(t *testing.T) {
	var lines []string
	for _, signal := range strings.Fields("HUP INT QUIT TERM USR1 USR2 XCPU ABRT PIPE ALRM TSTP 34 64") {
		lines = append(lines, fmt.Sprintf("kill -%s $watcher", signal))
	}
	wantReport(t, watch(t, strings.Join(lines, "; "), noTimes, File{Path: "unread"}), "", no)
}

func TestStoppedWatcherHoldsNoJob(t *testing.T) {
	wantReport(t, watch(t, "kill -STOP $watcher", noTimes, File{Path: "unread"}), "", no)
}

func TestNodeOfEachPartCounts(t *testing.T) {
	report := Report{Reads: script.Reads{no}}
	report.Add(Report{Reads: script.Reads{no}, OnlyNode: true})
	if !report.OnlyNode {
		t.Error("the report claims all nodes, although one part has seen only its own")
	}
}
