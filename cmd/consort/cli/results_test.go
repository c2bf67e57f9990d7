package cli

import (
	"archive/tar"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/shared/userapi"
)

// folderServer is a server whose job has the folder out/obs.ms as its result. The content of a file is its name.
type folderServer struct {
	*world
	names            []string
	tarFault         string // "missing", "cut", "wrong", or none
	tars, singleGets atomic.Int64
}

func newFolderServer(t *testing.T, tarFault string) *folderServer {
	s := &folderServer{tarFault: tarFault, names: []string{".lock", "-a", "A:b*?.dat", "a:b*?.dat", ` c\d `, "SUB/.x/é"}}
	for n := range 300 {
		s.names = append(s.names, fmt.Sprint("table.f", n))
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/v1/jobs/{id}", func(w http.ResponseWriter, _ *http.Request) {
		result := userapi.Result{ID: "vis", Collection: true, Folder: true, FileName: "obs.ms", Files: int64(len(s.names))}
		reply(w, userapi.Job{ID: fold, Phase: "COMPLETED", Results: []userapi.Result{result}})
	})
	mux.HandleFunc("GET /api/v1/jobs/{id}/results/vis/members", s.members)
	mux.HandleFunc("GET /api/v1/jobs/{id}/results/vis/tar", s.tar)
	mux.HandleFunc("GET /file/{n}", func(w http.ResponseWriter, r *http.Request) {
		s.singleGets.Add(1)
		n, _ := strconv.Atoi(r.PathValue("n"))
		io.WriteString(w, s.names[n])
	})
	s.world = &world{t: t, Server: httptest.NewServer(mux)}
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
	got := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		data := []byte("/")
		if err == nil && !entry.IsDir() {
			data, err = os.ReadFile(filepath.Join(dir, path))
		}
		got[path] = string(data)
		return err
	})
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		s.t.Errorf("the downloaded folder: %v (-want +got):\n%s", err, diff)
	}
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
	wantRequests("into an empty folder", 3, 0)
	s.fetch(dir)
	wantRequests("again", 0, 0)

	for _, name := range []string{".lock", "table.f100", "table.f101"} {
		if err := os.Remove(filepath.Join(dir, "obs.ms", name)); err != nil {
			t.Fatal(err)
		}
	}
	s.fetch(dir)
	wantRequests("without three files", 1, 1)

	if o := s.run("job", "results", "ls", fold); !strings.Contains(o.out, "obs.ms/ (306 files)") {
		t.Errorf("ls: got %q, want the name of the folder", o.out)
	}
}

func TestFolderResultWithoutTar(t *testing.T) {
	for _, fault := range []string{"missing", "cut", "wrong"} {
		t.Run(fault, func(t *testing.T) {
			s := newFolderServer(t, fault)
			s.fetch(t.TempDir())
			if s.tars.Load() != 3 || s.singleGets.Load() == 0 {
				t.Errorf("%d tar files and %d single files were sent, want 3 and some", s.tars.Load(), s.singleGets.Load())
			}
		})
	}
}

func TestLocalNames(t *testing.T) {
	var messages []string
	n := newLocalNames(nil, func(message string) { messages = append(messages, message) })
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
