package readwatch

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startWatcher returns a watcher that follows the files ../a and ../b, and that only works when the test calls it.
func startWatcher(t *testing.T) (*watcher, *List) {
	meta := filepath.Join(t.TempDir(), "meta")
	must(t, os.Mkdir(meta, 0o700))
	t.Chdir(meta)
	paths := []string{"a", "b"}
	for _, p := range paths {
		must(t, os.WriteFile("../"+p, []byte("old content\n"), 0o600))
		must(t, os.Chtimes("../"+p, time.Now().Add(-25*time.Hour), time.Time{}))
	}

	var system syscall.Statfs_t
	must(t, syscall.Statfs(".", &system))
	list := NewList(paths)
	must(t, os.WriteFile(ListFile, list.Encode(), 0o600))
	must(t, os.WriteFile(FollowFile, EncodeFollowed(uint32(system.Type), paths), 0o600))

	w := &watcher{}
	w.start()
	t.Cleanup(func() {
		syscall.Close(w.inotify)
		syscall.Close(w.pagemap)
		for _, f := range w.followed {
			if f.page != nil {
				f.release()
			}
		}
	})
	return w, list
}

// play does the steps of a job to the file a. In the step "look", the watcher gets a turn.
func play(t *testing.T, w *watcher, steps string) {
	const name = "../a"
	modes := map[string]int{
		"r": os.O_RDONLY, "r+": os.O_RDWR, "w": os.O_WRONLY | os.O_TRUNC, "w+": os.O_RDWR | os.O_TRUNC,
		"a": os.O_WRONLY | os.O_APPEND,
	}
	var open []*os.File
	var f *os.File // the last of them
	for step := range strings.FieldsSeq(steps) {
		if len(open) > 0 {
			f = open[len(open)-1]
		}
		var err error
		switch step {
		case "look":
			w.readEvents()
			w.lookAtFollowed()
		case "read":
			_, err = f.ReadAt(make([]byte, 1), 0)
		case "map":
			var page []byte
			page, err = syscall.Mmap(int(f.Fd()), 0, 1, syscall.PROT_READ, syscall.MAP_SHARED)
			must(t, err)
			err = syscall.Munmap(page)
		case "write":
			_, err = f.WriteString("new")
		case "empty":
			err = f.Truncate(0)
		case "cut":
			err = f.Truncate(5)
		case "empty-by-name":
			err = os.Truncate(name, 0)
		case "close":
			err = f.Close()
			open = open[:len(open)-1]
		default:
			f, err = os.OpenFile(name, modes[step], 0)
			open = append(open, f)
			t.Cleanup(func() { f.Close() })
		}
		must(t, err)
	}
}

func TestOrderOfTruncationAndRead(t *testing.T) {
	for steps, want := range map[string]bool{
		"w write close r read close":                    true,
		"w write close r map close":                     true,
		"r+ empty write close r read close":             true,
		"w write close r look read close":               true,
		"w write close look r read close w write close": true,
		"w+ look write read close":                      true,
		"w look close r close":                          true,

		"a write close r read close w write close":           false,
		"a write close look r read close look w write close": false,
		"a write close r read close empty-by-name":           false,
		"a write close r read close w write":                 false,
		"a write close r+ read empty write close":            false,
		"r+ read empty write close r read close":             false,
		"r+ read empty look write close":                     false,
		"r+ write read empty write close r read close":       false,
		"r+ map cut write close r read close":                false,
		"r+ map empty write close":                           false,
		"r+ map empty write close look r read close":         false,
		"r map close w write close r read close":             false,
		"r map w write close close r read close":             false,
		"r map look w write close r read close close":        false,
	} {
		t.Run(steps, func(t *testing.T) {
			w, list := startWatcher(t)
			play(t, w, steps)
			report, problem := list.ParseReport(w.report())
			if problem != "" {
				t.Fatal(problem)
			}
			if got := report.Use("a"); (got == Discarded) != want {
				t.Errorf("got the use %q, want Discarded to be %v", got, want)
			}
		})
	}
}

// Events of two files in turns are not merged, so one for each call would fill the queue.
func TestReadsAndWritesQueueNoEvents(t *testing.T) {
	w, list := startWatcher(t)
	var files []*os.File
	for _, name := range []string{"../a", "../b"} {
		f, err := os.OpenFile(name, os.O_RDWR, 0)
		must(t, err)
		defer f.Close()
		files = append(files, f)
	}

	data := make([]byte, 1)
	for i := range 50_000 {
		_, err := files[i%2].ReadAt(data, 0)
		must(t, err)
		_, err = files[i%2].WriteAt(data, 0)
		must(t, err)
	}
	if _, problem := list.ParseReport(w.report()); problem != "" {
		t.Errorf("got the problem %q, want a report", problem)
	}
}
