package replica

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLockDir(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new", "data")
	id := Identity{Cluster: "c1", Node: "n1"}
	if _, err := ReadIdentity(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("ReadIdentity of nothing: %v", err)
	}
	c, err := LockDir(dir, id)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := LockDir(dir, id); !errors.Is(err, ErrLocked) {
		t.Errorf("a second claim: %v, want ErrLocked", err)
	}
	if err := errors.Join(c.Release(), c.Release()); err != nil {
		t.Fatal(err)
	}
	c, err = LockDir(dir, id)
	if err != nil {
		t.Fatal(err)
	}
	c.Release()
	if got, err := ReadIdentity(dir); err != nil || got != id {
		t.Errorf("ReadIdentity() = %v, %v", got, err)
	}
}

func TestLockDirRefuses(t *testing.T) {
	for _, tt := range []struct {
		name, file, content string
		want                error
		message             string
	}{
		{"another cluster", "FORMAT", `{"format":7,"cluster":"c2","node":"n1"}`, ErrForeign, `cluster "c2"`},
		{"another node", "FORMAT", `{"format":7,"cluster":"c1","node":"n2"}`, ErrForeign, `node "n2"`},
		{"older", "FORMAT", `{"format":3,"cluster":"c1","node":"n1"}`, ErrOlder, "choose an empty directory"},
		{"newer", "FORMAT", `{"format":8,"cluster":"c1","node":"n1","shard":3}`, ErrNewer, "upgrade"},
		{"empty", "FORMAT", ``, ErrCorrupt, "backup"},
		{"cut", "FORMAT", `{"format":7,"clus`, ErrCorrupt, "backup"},
		{"other JSON", "FORMAT", `{"name":"x"}`, ErrCorrupt, "backup"},
		{"unknown key", "FORMAT", `{"format":7,"cluster":"c1","node":"n1","x":1}`, ErrCorrupt, "backup"},
		{"no ids", "FORMAT", `{"format":7}`, ErrCorrupt, "backup"},
		{"somebody's files", "thesis.tex", `\section{}`, ErrForeign, "empty directory"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, tt.file)
			if err := os.WriteFile(path, []byte(tt.content), 0o600); err != nil {
				t.Fatal(err)
			}
			for range 2 { // the lock that the first try leaves must not change the answer
				_, err := LockDir(dir, Identity{Cluster: "c1", Node: "n1"})
				if !errors.Is(err, tt.want) || !strings.Contains(err.Error(), tt.message) {
					t.Errorf("error %v, want %v with %q", err, tt.want, tt.message)
				}
			}
			if data, _ := os.ReadFile(path); string(data) != tt.content {
				t.Errorf("the file was changed to %q", data)
			}
		})
	}
	if _, err := LockDir(t.TempDir(), Identity{}); err == nil {
		t.Error("an empty identity was accepted")
	}
}

func FuzzParseFormat(f *testing.F) {
	f.Add([]byte(`{"format":7,"cluster":"c1","node":"n1"}`))
	f.Add([]byte(`{"format":9}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := parseFormat(b)
		if err == nil && (got.Format != FormatVersion || got.Cluster == "" || got.Node == "") {
			t.Errorf("%q is read as %+v", b, got)
		}
		if err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrNewer) && !errors.Is(err, ErrOlder) {
			t.Errorf("%q: %v", b, err)
		}
	})
}
