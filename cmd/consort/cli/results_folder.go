package cli

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"consort/shared/userapi"
)

const (
	parallelCompares = 8  // files
	maxNamedPaths    = 10 // in one message
)

// localFolder is a folder that a code made, such as a Measurement Set. It is fetched as one thing: it gets its name
// only when it is whole, and is never merged with another folder. In a Zarr store, for example, a missing file means
// zeros, so a file from an older store would change the data.
type localFolder struct {
	root    *os.Root
	system  system
	path    string
	entries map[string]*userapi.Download // by their path in the folder; nil for a folder
	content hash.Hash                    // of its path and entries
	end     int                          // number of files in its collection up to its last one

	old     *treeDifference // of what has its name already; nil: nothing has
	isWhole bool            // it is on the disk under its name
}

// treeDifference says how a folder on the disk differs from a localFolder. Its paths are relative to the folder.
type treeDifference struct {
	notFolder               bool     // it is a file or a link
	extra, changed, missing []string // an entry of another kind is extra and missing
	files                   []string // those that both have; after compare, those with equal content
}

func newLocalFolder(root *os.Root, s system, path string) *localFolder {
	l := &localFolder{
		root: root, system: s, path: path, entries: map[string]*userapi.Download{".": nil}, content: sha256.New(),
	}
	l.add(path, nil)
	return l
}

// add adds a file, or a folder if d is nil. local begins with the path of l.
func (l *localFolder) add(local string, d *userapi.Download) {
	fmt.Fprintln(l.content, local)
	if d != nil {
		fmt.Fprintln(l.content, d.SHA256)
	}
	for name := l.relative(local); name != "."; name, d = path.Dir(name), nil {
		l.entries[name] = d
	}
}

func (l *localFolder) relative(local string) string {
	return path.Clean("." + strings.TrimPrefix(local, l.path))
}

// partPath returns the hidden name of the unfinished folder. It depends on the content, so that a download never
// continues another one.
func (l *localFolder) partPath() string {
	return path.Join(path.Dir(l.path), fmt.Sprintf(".consort-%x.part", l.content.Sum(nil)[:8]))
}

// compare looks at what has the name of the folder already. It changes nothing on the disk.
func (l *localFolder) compare(ctx context.Context) error {
	old, err := l.compareNames(l.path)
	if old == nil || err != nil {
		return err
	}

	isEqual := make([]bool, len(old.files))
	var g errgroup.Group
	g.SetLimit(parallelCompares)
	for i, name := range old.files {
		g.Go(func() (err error) {
			if err = ctx.Err(); err == nil {
				isEqual[i], err = l.entries[name].IsIn(l.root)
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}

	var equal []string
	for i, name := range old.files {
		if isEqual[i] {
			equal = append(equal, name)
		} else {
			old.changed = append(old.changed, name)
		}
	}
	old.files = equal
	l.old, l.isWhole = old, old.String() == ""
	return nil
}

// compareNames compares the names and kinds of what is in dir, without following links. It returns nil if dir does not
// exist.
func (l *localFolder) compareNames(dir string) (*treeDifference, error) {
	info, err := l.root.Lstat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case !info.IsDir():
		return &treeDifference{notFolder: true}, nil
	}

	diff, unseen := new(treeDifference), maps.Clone(l.entries)
	err = fs.WalkDir(l.root.FS(), dir, func(found string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := path.Clean("." + strings.TrimPrefix(found, dir))
		switch file, known := l.entries[name]; {
		case file != nil && entry.Type().IsRegular():
			diff.files = append(diff.files, name)
			delete(unseen, name)
		case known && file == nil && entry.IsDir():
			delete(unseen, name)
		case entry.IsDir():
			diff.extra = append(diff.extra, name+"/")
			return fs.SkipDir
		case !known && l.system.skips(entry.Name()): // the user has only looked at the folder
		default:
			diff.extra = append(diff.extra, name)
		}
		return nil
	})
	diff.missing = slices.Sorted(maps.Keys(unseen))
	return diff, err
}

// String returns "" if there is no difference.
func (d *treeDifference) String() string {
	switch {
	case d.notFolder:
		return "the existing path is a file or a symbolic link"
	case len(d.changed) > 0:
		return "the content differs in " + somePaths(d.changed)
	case len(d.extra) > 0:
		return "the existing directory also has " + somePaths(d.extra)
	case len(d.missing) > 0:
		return "the existing directory is missing " + somePaths(d.missing)
	}
	return ""
}

func somePaths(paths []string) string {
	var named []string
	for _, p := range paths[:min(len(paths), maxNamedPaths)] {
		named = append(named, fmt.Sprintf("%q", p))
	}
	if more := len(paths) - len(named); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(named, ", "), more)
	}
	return strings.Join(named, ", ")
}

// begin creates the unfinished folder, with the files that the old folder has already.
func (l *localFolder) begin() error {
	part := l.partPath()
	for name, file := range l.entries {
		if file != nil {
			continue
		}
		if err := l.root.MkdirAll(path.Join(part, name), 0o777); err != nil {
			return fmt.Errorf("create the folder %s: %w", path.Join(l.path, name), err)
		}
	}
	if l.old != nil {
		for _, name := range l.old.files {
			_ = l.root.Link(path.Join(l.path, name), path.Join(part, name)) // without hard links, it is fetched
		}
	}
	return nil
}

// inPart returns the download of one of its files into the unfinished folder.
func (l *localFolder) inPart(d userapi.Download) userapi.Download {
	d.Name, d.Replace = path.Join(l.partPath(), l.relative(d.Name)), true
	return d
}

// finish gives the folder its name, after all its files were fetched. It removes the old folder.
func (l *localFolder) finish() error {
	part := l.partPath()
	diff, err := l.compareNames(part)
	if err != nil {
		return err
	}
	if diff == nil || diff.notFolder || len(diff.missing) > 0 {
		return fmt.Errorf("another program has changed %s during the download", part)
	}
	for _, name := range diff.extra { // such as parts of files
		if err := l.root.RemoveAll(path.Join(part, name)); err != nil {
			return err
		}
	}

	replaced := part + ".old"
	if l.old != nil {
		if err := errors.Join(l.root.RemoveAll(replaced), l.root.Rename(l.path, replaced)); err != nil {
			return err
		}
	}
	if err := l.root.Rename(part, l.path); err != nil {
		return err
	}
	l.isWhole = true
	if err := l.root.RemoveAll(replaced); err != nil {
		return fmt.Errorf("remove the old folder, which is now called %s: %w", replaced, err)
	}
	return nil
}
