package delivery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"consort/shared/filelist"
)

// This file notices that another program has disturbed a delivery. A delivery into a parent or a child of Dir can do
// that, unless both have the same Turns.

// ErrDisturbed means that the files are not as the delivery has left them. It must be repeated.
var ErrDisturbed = errors.New("another program changed it while the job's files were being written, so they may be " +
	"incomplete")

// stamp identifies a version of a file without its name, which some file systems spell differently.
type stamp struct{ size, modified int64 }

func stampOf(info fs.FileInfo) stamp { return stamp{info.Size(), info.ModTime().UnixNano()} }

// watch has what a delivery expects to find at its end.
type watch struct {
	datasets []string       // the outermost ones
	stamps   map[stamp]bool // of the files that were in them before, and of the delivered files
	placed   []string
}

func (r *run) beginWatch() {
	r.watch.stamps = map[stamp]bool{}
	for dir := range r.datasets {
		if !r.isInDataset(dir) {
			r.watch.datasets = append(r.watch.datasets, dir)
		}
	}
	for _, dir := range r.watch.datasets {
		for _, s := range stampsBelow(dir) {
			r.watch.stamps[s] = true
		}
	}
}

func (w *watch) add(path string) {
	w.placed = append(w.placed, path)
	if len(w.datasets) == 0 {
		return
	}
	if info, err := os.Stat(path); err == nil { // the target of an identical link has got a new time
		w.stamps[stampOf(info)] = true
	}
}

// checkWatch fails if a delivered file is gone, or if a dataset has got a file from somebody else.
func (r *run) checkWatch() error {
	for _, path := range r.watch.placed {
		if isGone(path) {
			return fmt.Errorf("%s: %w", path, ErrDisturbed)
		}
	}
	for _, dir := range r.watch.datasets {
		isNew := func(s stamp) bool { return !r.watch.stamps[s] }
		if !r.skipped[dir] && slices.ContainsFunc(stampsBelow(dir), isNew) {
			return fmt.Errorf("%s: %w", dir, ErrDisturbed)
		}
	}
	return nil
}

func stampsBelow(dir string) (stamps []stamp) {
	walkDataset(dir, func(_ string, e fs.DirEntry) {
		if info, err := e.Info(); err == nil {
			stamps = append(stamps, stampOf(info))
		}
	})
	return stamps
}

// walkDataset visits the files that make up a dataset. It leaves out what it cannot read.
func walkDataset(dir string, visit func(path string, e fs.DirEntry)) {
	_ = filepath.WalkDir(dir+string(filepath.Separator), func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case e.IsDir() && isOwn(e.Name()):
			return fs.SkipDir
		case !e.IsDir() && !isOwn(e.Name()) && e.Name() != TableLock && !filelist.IsDesktopFile(e.Name()):
			visit(path, e)
		}
		return nil
	})
}

// hasVanished reports whether an action has failed because somebody has just removed a path.
func hasVanished(path string, err error) bool { return errors.Is(err, fs.ErrNotExist) && isGone(path) }

func isGone(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}
