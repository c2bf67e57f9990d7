package receive_test

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// tree has the contents of files by their paths. No content is empty, so "" means that there is no file.
type tree map[string]string

func (t tree) paths() []string { return slices.Sorted(maps.Keys(t)) }

// blocks reports whether a path is a directory, or is below a file.
func (t tree) blocks(p string) bool { return t[path.Dir(p)] != "" || len(t.below(p)) > 0 }

// below returns the files of a directory, with paths that are relative to it.
func (t tree) below(dir string) tree {
	if dir == "" {
		return t
	}
	found := tree{}
	for p, content := range t {
		if rest, isBelow := strings.CutPrefix(p, dir+"/"); isBelow {
			found[rest] = content
		}
	}
	return found
}

func (t tree) isDataset(dir string) bool {
	return t[dir+"/.zarray"] != "" || t[dir+"/table.dat"] != "" && t[dir+"/table.info"] != ""
}

// unitOf returns the dataset or the database to which a path belongs, or else that path.
func (t tree) unitOf(p string) string {
	if t.isDataset(path.Dir(p)) {
		return path.Dir(p)
	}
	if owner := strings.TrimSuffix(p, "-wal"); t[owner] != "" {
		return owner
	}
	return p
}

// databaseAt returns the contents of a database and its journal.
func (t tree) databaseAt(p string) [2]string { return [2]string{t[p], t[p+"-wal"]} }

// pathsOf returns the paths that any of the trees has.
func pathsOf(trees ...tree) []string {
	all := tree{}
	for _, t := range trees {
		maps.Copy(all, t)
	}
	return all.paths()
}

func isBackup(p string) bool { return strings.Contains(p, backupDir+"/") }

// disk is the project at one time, without Consort's markers and unfinished downloads.
type disk map[string]diskFile

type diskFile struct {
	content    string
	modified   int64
	isReadOnly bool
}

func (d disk) tree() tree {
	t := tree{}
	for p, f := range d {
		t[p] = f.content
	}
	return t
}

func (h *scenario) look() disk {
	d := disk{}
	h.must(fs.WalkDir(os.DirFS(h.dir), ".", func(p string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case isStaging(e.Name()):
			return fs.SkipDir
		case e.IsDir(), strings.HasPrefix(e.Name(), ".consort-"), e.Name() == ".gitignore":
			return nil
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		data, err := os.ReadFile(filepath.Join(h.dir, p))
		d[p] = diskFile{string(data), info.ModTime().UnixNano(), info.Mode()&0o200 == 0}
		return err
	}))
	return d
}
