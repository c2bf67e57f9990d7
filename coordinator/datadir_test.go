package coordinator_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"hash/crc32"
	"log/slog"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/replica"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// usedDir creates a data folder with a job, and returns the path of the job.
func usedDir(t *testing.T) (dir, job string) {
	t.Helper()
	dir = t.TempDir()
	n := coordtest.New(t, onDir(dir))
	location, err := url.Parse(n.Create("probe", "text", "kept"))
	if err != nil {
		t.Fatal(err)
	}
	halt(t, n.Server)
	return dir, location.Path
}

// startRefused starts a coordinator that must fail soon, and returns the error.
func startRefused(t *testing.T, dir string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s, err := coordinator.Start(ctx, coordinator.Config{
		Dir: dir, HTTP: "127.0.0.1:0", SFTP: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	})
	if err == nil {
		_ = s.Stop(ctx)
		t.Fatal("it starts")
	}
	return err
}

func remove(t *testing.T, dir string, parts ...string) {
	t.Helper()
	for _, p := range parts {
		if err := os.RemoveAll(filepath.Join(dir, p)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestMissingParts(t *testing.T) {
	full, _ := usedDir(t)
	for _, test := range []struct {
		remove []string
		want   error
		text   string
	}{
		{[]string{"FORMAT"}, replica.ErrForeign, "FORMAT"},
		{[]string{"pki"}, coordinator.ErrIncomplete, "pki/ssh_host_ed25519_key is missing"},
		{[]string{"pki/ssh_host_ed25519_key"}, coordinator.ErrIncomplete, "pki/ssh_host_ed25519_key is missing"},
		{[]string{"pki/ca.crt"}, coordinator.ErrIncomplete, "pki/ca.crt is missing"},
		{[]string{"pki/ca.key"}, coordinator.ErrIncomplete, "pki/ca.key is missing"},
		{[]string{"raft", "state", "pki/ca.crt", "pki/ca.key"}, coordinator.ErrIncomplete, "pki/ca.crt is missing"},
		{[]string{"content"}, coordinator.ErrIncomplete, "content/sha256 is missing"},
		{[]string{"raft"}, coordinator.ErrIncomplete, "raft/log is missing"},
		{[]string{"raft/log"}, coordinator.ErrIncomplete, "raft/log is missing"},
		{[]string{"raft/FORMAT"}, coordinator.ErrIncomplete, "raft/FORMAT is missing"},
		{[]string{"raft", "state"}, coordinator.ErrIncomplete, "state/CURRENT is missing"},
		{[]string{"raft", "state", "pki"}, coordinator.ErrIncomplete, "pki/ssh_host_ed25519_key is missing"},
		{
			[]string{"raft", "state", "pki/node.crt", "pki/node.key"},
			coordinator.ErrIncomplete, "state/CURRENT is missing",
		},
		{[]string{"state"}, coordinator.ErrIncomplete, "state/CURRENT is missing"},
		{[]string{"state/CURRENT"}, coordinator.ErrIncomplete, "state/CURRENT is missing"},
	} {
		t.Run(strings.Join(test.remove, ","), func(t *testing.T) {
			dir := t.TempDir()
			if err := os.CopyFS(dir, os.DirFS(full)); err != nil {
				t.Fatal(err)
			}
			remove(t, dir, test.remove...)
			for range 2 { // a refusal makes nothing that lets the next start pass
				err := startRefused(t, dir)
				if !errors.Is(err, test.want) || !strings.Contains(err.Error(), test.text) || !strings.Contains(err.Error(), dir) {
					t.Fatalf("got %v, want %v, %q and the directory", err, test.want, test.text)
				}
			}
		})
	}
}

// TestMissingState removes the state. The start must fail, even if other parts are missing too, and change nothing.
func TestMissingState(t *testing.T) {
	full, _ := usedDir(t)
	for name, change := range map[string]func(dir string){
		"whole log":   func(string) {},
		"damaged log": func(dir string) { damageLog(t, dir) },
		"only log":    func(dir string) { remove(t, dir, "content"); emptyDir(t, dir, "content/sha256") },
		"only segments": func(dir string) {
			remove(t, dir, "raft/FORMAT", "raft/log/wal-meta.db", "pki/node.crt", "pki/node.key")
		},
		"only content": func(dir string) {
			remove(t, dir, "raft", "pki/node.crt", "pki/node.key")
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.CopyFS(dir, os.DirFS(full)); err != nil {
				t.Fatal(err)
			}
			remove(t, dir, "state")
			change(dir)
			before := checksums(t, dir)
			err := startRefused(t, dir)
			if !errors.Is(err, coordinator.ErrIncomplete) ||
				!strings.Contains(err.Error(), "state/CURRENT is missing in "+dir) ||
				!strings.Contains(err.Error(), "from one backup") {
				t.Errorf("got %v", err)
			}
			if after := checksums(t, dir); !maps.Equal(before, after) {
				t.Errorf("the refusal changed the directory:\n%v\nbefore it was\n%v", after, before)
			}
		})
	}
}

// TestEmptyState replaces the state by an empty one. The start must fail.
func TestEmptyState(t *testing.T) {
	for name, lost := range map[string][]string{"log": {"state"}, "no log": {"state", "raft"}} {
		t.Run(name, func(t *testing.T) {
			dir, _ := usedDir(t)
			remove(t, dir, lost...)
			emptyState(t, filepath.Join(dir, "state"))
			for range 2 {
				err := startRefused(t, dir)
				if !errors.Is(err, coordinator.ErrIncomplete) || !strings.Contains(err.Error(), "the content of state is missing") {
					t.Errorf("got %v", err)
				}
			}
		})
	}
}

// TestDamagedLog damages the middle of the log, so that it seems to end there. The start must fail, because the
// state has more entries.
func TestDamagedLog(t *testing.T) {
	dir, _ := usedDir(t)
	damageLog(t, dir)
	for range 2 {
		if err := startRefused(t, dir); !errors.Is(err, replica.ErrInconsistent) ||
			!strings.Contains(err.Error(), "from one backup") {
			t.Errorf("got %v, want ErrInconsistent", err)
		}
	}
}

// damageLog overwrites bytes in the middle of the Raft log.
func damageLog(t *testing.T, dir string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, "raft/log/*.wal"))
	if err != nil || len(segments) != 1 {
		t.Fatalf("%v, %v", segments, err)
	}
	data, err := os.ReadFile(segments[0])
	if err != nil {
		t.Fatal(err)
	}
	used := len(bytes.TrimRight(data, "\x00"))
	for i := used / 2; i < used*3/4; i++ { // more than one entry: only its head shows damage at the start
		data[i] = 0xff
	}
	if err := os.WriteFile(segments[0], data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// checksums returns the checksum of each file in a directory, by path.
func checksums(t *testing.T, dir string) map[string]uint32 {
	t.Helper()
	files := map[string]uint32{}
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			files[path] = 0
			return err
		}
		data, err := os.ReadFile(path)
		files[path] = crc32.ChecksumIEEE(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func emptyDir(t *testing.T, dir, part string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(dir, part), 0o700); err != nil {
		t.Fatal(err)
	}
}

func emptyState(t *testing.T, dir string) {
	t.Helper()
	s, err := state.Open(state.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil || s.Close() != nil {
		t.Fatal(err)
	}
}

// TestForeignParts replaces parts of the data folder by those of another cluster. The start must fail at once.
func TestForeignParts(t *testing.T) {
	one, _ := usedDir(t)
	other, _ := usedDir(t)
	for _, test := range []struct {
		part string
		text string
	}{
		{"state", "belongs to cluster"},
		{"raft", "belongs to another node or cluster"},
		{"pki", "belongs to another cluster"},
	} {
		t.Run(test.part, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.CopyFS(dir, os.DirFS(one)); err != nil {
				t.Fatal(err)
			}
			remove(t, dir, test.part)
			if err := os.CopyFS(filepath.Join(dir, test.part), os.DirFS(filepath.Join(other, test.part))); err != nil {
				t.Fatal(err)
			}
			if err := startRefused(t, dir); !strings.Contains(err.Error(), test.text) {
				t.Errorf("got %v, want %q", err, test.text)
			}
		})
	}
}

// TestForeignLog replaces only the files of the log, without raft/FORMAT. The start must fail, because no leader
// could be elected.
func TestForeignLog(t *testing.T) {
	dir, _ := usedDir(t)
	other, _ := usedDir(t)
	remove(t, dir, "state", "content", "raft/log")
	emptyDir(t, dir, "content/sha256")
	emptyState(t, filepath.Join(dir, "state"))
	if err := os.CopyFS(filepath.Join(dir, "raft/log"), os.DirFS(filepath.Join(other, "raft/log"))); err != nil {
		t.Fatal(err)
	}
	if err := startRefused(t, dir); !errors.Is(err, coordinator.ErrForeign) {
		t.Errorf("got %v, want ErrForeign", err)
	}
}

// TestInterruptedFirstStart starts in directories that an interrupted first start could leave.
func TestInterruptedFirstStart(t *testing.T) {
	full, _ := usedDir(t)
	for name, keep := range map[string][]string{
		"claimed":  {"FORMAT"},
		"host key": {"FORMAT", "pki/ssh_host_ed25519_key"},
		"content":  {"FORMAT", "pki/ssh_host_ed25519_key", "pki/cluster.key", "pki/ca.crt", "pki/ca.key", "content/sha256"},
		"state":    {"FORMAT", "pki/ssh_host_ed25519_key", "pki/cluster.key", "pki/ca.crt", "pki/ca.key", "content/sha256", "state"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for _, part := range keep {
				from, to := filepath.Join(full, part), filepath.Join(dir, part)
				switch part {
				case "content/sha256":
					emptyDir(t, dir, part)
				case "state":
					emptyState(t, to)
				default:
					data, err := os.ReadFile(from)
					if err != nil || os.MkdirAll(filepath.Dir(to), 0o700) != nil || os.WriteFile(to, data, 0o600) != nil {
						t.Fatal(err)
					}
				}
			}
			coordtest.New(t, onDir(dir)).Create("probe")
		})
	}
}

// TestDamagedState damages a parameter of one job among many. The coordinator starts, and then stops with one line.
// Until it has stopped, it answers no site and archives no job.
func TestDamagedState(t *testing.T) { coordtest.FakeTime(t, testDamagedState) }

func testDamagedState(t *testing.T) {
	const marker = "<|~^>{!}" // compression leaves it as it is
	dir := t.TempDir()
	n := startSimulated(t, dir)
	paris := n.AddSite("paris")
	expiring := n.Create("probe", "DESTRUCTION", time.Now().Add(5*time.Minute).UTC().Format(time.RFC3339))
	for i := range 300 {
		text := rand.Text() + rand.Text()
		if i == 150 {
			text = marker
		}
		n.Create("probe", "text", text)
		time.Sleep(time.Millisecond) // so that the ids are in order
	}
	halt(t, n.Server)
	table := filepath.Join(dir, "state/db-1/000001.sst")
	data, err := os.ReadFile(table)
	if err != nil {
		t.Fatal(err)
	}
	data[bytes.LastIndex(data, []byte(marker))]++
	if err := os.WriteFile(table, data, 0o600); err != nil {
		t.Fatal(err)
	}

	n = startSimulated(t, dir)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	stopped := n.Wait(ctx)
	if a := n.Do(coordtest.Request{Method: "GET", Path: siteapi.SelfPath, Token: paris.Token()}); a.Status != 500 {
		t.Errorf("a site got status %d", a.Status)
	}
	time.Sleep(10 * time.Minute)
	if phase := n.View(expiring).Phase; phase != "PENDING" {
		t.Errorf("a job became %s", phase)
	}
	halt(t, n.Server)
	for _, err := range []error{stopped, startRefused(t, dir)} {
		if !errors.Is(err, state.ErrCorrupt) || strings.Contains(err.Error(), "\n") ||
			!strings.Contains(err.Error(), "000001.sst") || !strings.Contains(err.Error(), "from one backup") {
			t.Errorf("got %v", err)
		}
	}
}
