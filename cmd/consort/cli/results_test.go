package cli

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/agent/attempt/trial"
	"consort/shared/delivery"
	"consort/shared/userapi"
)

// folderServer is a server whose job has the folder out/obs.ms as its result. The content of a file is its name.
type folderServer struct {
	*world
	names            []string
	tarFault         string // "missing", "cut", "wrong", or none
	tars, singleGets atomic.Int64
	isCollection     bool        // the folder is an item of a collection
	refusesLast      atomic.Bool // its last file is not found
}

func newFolderServer(t *testing.T, tarFault string) *folderServer {
	s := &folderServer{tarFault: tarFault, names: []string{".lock", "-a", "A:b*?.dat", "a:b*?.dat", ` c\d `, "SUB/.x/é"}}
	for n := range 300 {
		s.names = append(s.names, fmt.Sprint("table.f", n))
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/v1/jobs/{id}", func(w http.ResponseWriter, _ *http.Request) {
		result := userapi.Result{ID: "vis", Collection: true, Folder: true, FileName: "obs.ms", Files: int64(len(s.names))}
		result.Folder = !s.isCollection
		reply(w, userapi.Job{ID: fold, Phase: "COMPLETED", Results: []userapi.Result{result}})
	})
	mux.HandleFunc("GET /api/v1/jobs/{id}/results/vis/members", s.members)
	mux.HandleFunc("GET /api/v1/jobs/{id}/results/vis/tar", s.tar)
	mux.HandleFunc("GET /file/{n}", func(w http.ResponseWriter, r *http.Request) {
		s.singleGets.Add(1)
		n, _ := strconv.Atoi(r.PathValue("n"))
		if s.refusesLast.Load() && n == len(s.names)-1 {
			http.NotFound(w, r)
			return
		}
		io.WriteString(w, s.names[n])
	})
	s.world = &world{t: t, Server: httptest.NewServer(withVersion(mux.ServeHTTP))}
	t.Cleanup(s.Close)
	return s
}

func (s *folderServer) members(w http.ResponseWriter, r *http.Request) {
	list, from, to := userapi.MemberList{Root: "out/obs.ms/"}, 20, len(s.names)
	if r.FormValue("cursor") == "" {
		list.Folders, list.Next, from, to = []string{"out/obs.ms/", "out/obs.ms/SUB/EMPTY/"}, "20", 0, 20
	}
	for n := from; n < to; n++ {
		name := s.names[n]
		list.Members = append(list.Members, userapi.Member{
			Path: list.Root + name, URL: fmt.Sprint("http://", r.Host, "/file/", n), SHA256: sha(name), Size: int64(len(name)),
		})
	}
	if s.isCollection {
		list.Root = ""
	}
	reply(w, list)
}

func (s *folderServer) tar(w http.ResponseWriter, r *http.Request) {
	s.tars.Add(1)
	if s.tarFault == "missing" {
		http.NotFound(w, r)
		return
	}
	offset, _ := strconv.Atoi(r.FormValue("offset"))
	limit, _ := strconv.Atoi(r.FormValue("limit"))
	archive := tar.NewWriter(w)
	for n, name := range s.names[offset : offset+limit] {
		archive.WriteHeader(&tar.Header{Name: "../" + name, Size: int64(len(name))})
		switch {
		case n == 10 && s.tarFault == "cut":
			io.WriteString(archive, name[:2])
			return
		case n == 10 && s.tarFault == "wrong":
			name = strings.ToUpper(name)
		}
		io.WriteString(archive, name)
	}
	archive.Close()
}

// fetch runs "results get", and checks that dir then has the folder and nothing else.
func (s *folderServer) fetch(dir string) {
	s.t.Helper()
	o := s.run("job", "results", "get", fold, "-d", dir)
	if o.status != 0 || strings.Count(o.out, "\n") != len(s.names) ||
		o.err != "Result vis is the folder "+filepath.Join(dir, "obs.ms")+"\n" {
		s.t.Fatalf("got %+v, want a path for each file, and a message with the folder", o)
	}
	want := map[string]string{".": "/", "obs.ms": "/", "obs.ms/SUB": "/", "obs.ms/SUB/EMPTY": "/", "obs.ms/SUB/.x": "/"}
	for _, name := range s.names {
		want["obs.ms/"+name] = name
	}
	if diff := cmp.Diff(want, readTree(s.t, dir)); diff != "" {
		s.t.Errorf("the downloaded folder (-want +got):\n%s", diff)
	}
}

// readTree returns the content of each file, "/" for a folder, and "->" with the target for a link.
func readTree(t testing.TB, dir string) map[string]string {
	t.Helper()
	tree := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		data := []byte("/")
		if target, notLink := os.Readlink(filepath.Join(dir, path)); notLink == nil {
			data = []byte("->" + target)
		} else if err == nil && !entry.IsDir() {
			data, err = os.ReadFile(filepath.Join(dir, path))
		}
		tree[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

func TestFolderResult(t *testing.T) {
	s, dir := newFolderServer(t, ""), t.TempDir()
	wantRequests := func(when string, tars, singleGets int64) {
		t.Helper()
		if a, b := s.tars.Swap(0), s.singleGets.Swap(0); a != tars || b != singleGets {
			t.Errorf("%s: %d tar files and %d single files were sent, want %d and %d", when, a, b, tars, singleGets)
		}
	}
	s.fetch(dir)
	wantRequests("into an empty folder", 2, 0)
	s.fetch(dir)
	wantRequests("again", 0, 0)

	for _, name := range []string{".lock", "table.f100", "table.f101"} {
		if err := os.Remove(filepath.Join(dir, "obs.ms", name)); err != nil {
			t.Fatal(err)
		}
	}
	if o := s.run("job", "results", "get", fold, "-d", dir, "--replace"); o.status != 0 {
		t.Fatalf("--replace: got %+v, want status 0", o)
	}
	wantRequests("without three files", 1, 1)
	s.fetch(dir)

	if o := s.run("job", "results", "ls", fold); !strings.Contains(o.out, "obs.ms/ (306 files)") {
		t.Errorf("ls: got %q, want the name of the folder", o.out)
	}
}

// TestFolderIsNotMerged fetches a folder to a place where a different one is.
func TestFolderIsNotMerged(t *testing.T) {
	write := func(dir, name string) error { return os.WriteFile(filepath.Join(dir, name), []byte("old"), 0o666) }
	link := func(target, name string) error { return errors.Join(os.RemoveAll(name), os.Symlink(target, name)) }
	for _, c := range []struct {
		change           func(folder string) error
		refusal, removed string
	}{
		{func(f string) error { return write(f, "chunk") }, "also has PLACE/chunk", "obs.ms/chunk"},
		{func(f string) error { return write(f, "table.f2") }, "content differs in PLACE/table.f2", ""},
		{func(f string) error { return os.Remove(f + "/table.f2") }, "is missing PLACE/table.f2", ""},
		{func(f string) error { return os.Mkdir(f+"/NEW", 0o777) }, "also has PLACE/NEW", "obs.ms/NEW"},
		{func(f string) error { return link("../mine", f+"/SUB") }, "differs in PLACE/SUB", "previous versions"},
		{func(f string) error { return link("mine", f) }, "is a file or a symbolic link", ""},
	} {
		for _, place := range []string{"obs.ms", "vis/out/obs.ms"} {
			s, dir := newFolderServer(t, ""), t.TempDir()
			s.names, s.isCollection = s.names[:22], place != "obs.ms"
			get, folder := []string{"job", "results", "get", fold, "-d", dir}, filepath.Join(dir, place)
			if o := s.run(get...); o.status != 0 {
				t.Fatalf("%s: got %+v, want status 0", place, o)
			}
			if err := errors.Join(os.Mkdir(folder+"/../mine", 0o777), write(folder, "../mine/keep")); err != nil {
				t.Fatal(err)
			}
			whole := readTree(t, dir)
			if err := c.change(folder); err != nil {
				t.Fatal(err)
			}
			changed := readTree(t, dir)

			o := s.run(get...)
			if diff := cmp.Diff(changed, readTree(t, dir)); o.status != 1 || !strings.Contains(o.err, strings.Replace(c.refusal, "PLACE", place, 1)) || diff != "" {
				t.Errorf("%s: got %+v, want a refusal with %q and no change:\n%s", place, o, c.refusal, diff)
			}
			o = s.run(append(get, "--replace")...)
			now := readTree(t, dir)
			maps.DeleteFunc(now, func(p, _ string) bool { return strings.HasPrefix(p, delivery.ReplacedDir) })
			if diff := cmp.Diff(whole, now); o.status != 0 || !strings.Contains(o.err, c.removed) || diff != "" {
				t.Errorf("%s %s, --replace: got %+v, want %q and the result:\n%s", place, c.refusal, o, c.removed, diff)
			}
		}
	}
}

func TestInterruptedFolder(t *testing.T) {
	s, dir := newFolderServer(t, "missing"), t.TempDir()
	s.names = s.names[:22]
	s.refusesLast.Store(true)
	o := s.run("job", "results", "get", fold, "-d", dir)
	if _, err := os.Lstat(filepath.Join(dir, "obs.ms")); err == nil || o.status == 0 || o.out != "" {
		t.Fatalf("got %+v, and %v for the folder; want an error, no paths and no folder", o, err)
	}

	s.refusesLast.Store(false)
	s.singleGets.Store(0)
	s.fetch(dir)
	if n := s.singleGets.Load(); n != 1 {
		t.Errorf("the second run fetched %d files, want only the missing one", n)
	}
}

func TestFolderWithOneFile(t *testing.T) {
	results := resultRows([]userapi.Result{{Collection: true, Files: 1}, {Folder: true, FileName: "a", Files: 1}})
	inputs := inputRows([]userapi.Input{{Folder: true, Files: 1, SHA256: sha("")}})
	if got := fmt.Sprint(results, inputs); strings.Count(got, "1 file") != 3 || strings.Contains(got, "files") {
		t.Errorf(`got %s, want "1 file" three times`, got)
	}
}

func TestTryPrintsFolderAsOneLine(t *testing.T) {
	got := outputFacts([]trial.TriedOutput{
		{Name: "ms", Path: "/w/a.ms/"}, {Name: "ms", Path: "/w/a.ms/EMPTY/"},
		{Name: "ms", Path: "/w/a.ms/x", Size: 3}, {Name: "ms", Path: "/w/a.ms/y", Size: 4},
		{Name: "ms", Path: "/w/b.ms", Size: 5}, {Name: "log", Path: "/w/a.ms/x", Size: 3},
	})
	want := [][2]string{
		{"output ms", "/w/a.ms/ (2 files, 7 B)"}, {"output ms", "/w/b.ms (5 B)"}, {"output log", "/w/a.ms/x (3 B)"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the lines of the outputs (-want +got):\n%s", diff)
	}
}

func TestFolderResultWithoutTar(t *testing.T) {
	for _, fault := range []string{"missing", "cut", "wrong"} {
		t.Run(fault, func(t *testing.T) {
			s := newFolderServer(t, fault)
			s.fetch(t.TempDir())
			if s.tars.Load() != 2 || s.singleGets.Load() == 0 {
				t.Errorf("%d tar files and %d single files were sent, want 2 and some", s.tars.Load(), s.singleGets.Load())
			}
		})
	}
}

func TestLocalNames(t *testing.T) {
	var messages []string
	n := newLocalNames("", onLinux, func(message string) { messages = append(messages, message) })
	n.ignoresCase = func() bool { return true }
	long := strings.Repeat("é", 200)
	for _, c := range []struct {
		path, want string
		messages   int
	}{
		{"a.fits", "r/a.fits", 0}, {"A.fits", "r/A-2.fits", 1}, {".x", "r/.x", 0}, {".X", "r/.X-2", 1},
		{"a.fits/1", "r/a-3.fits/1", 1}, {"a.fits/2", "r/a-3.fits/2", 0}, {"/../b\nc", "r/__/b_c", 2},
		{long + ".dat", "r/" + long[:250] + ".dat", 1},
	} {
		messages = nil
		if got := n.file("r", c.path); got != c.want || len(messages) != c.messages {
			t.Errorf("%q: got %q and the messages %q, want %q and %d", c.path, got, messages, c.want, c.messages)
		}
	}
}
