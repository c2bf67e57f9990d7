package project

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/script"
)

// This file moves the files that lie above a script's working directory.

// scriptNest returns the path of a script's files below work/.
func scriptNest(s *definition.Script) string {
	return path.Join(script.CatchingDirs, cmp.Or(s.Place, script.UnnamedDir))
}

// spreadAbove moves the rest of a script's project from script.AboveDir to its places. collectAbove is the reverse.
func spreadAbove(r *workspace.Ready) error {
	s := r.Bundle.Definition.Script
	if s.Place == "" && r.Lease.Continues == 0 {
		return nil
	}
	root, err := r.Dir.OpenFolder(r.Dir.Work())
	if err != nil {
		return err
	}
	defer root.Close()

	work := scriptNest(s)
	levels := strings.Count(s.Place, "/")
	if r.Lease.Continues > 0 { // an earlier part can have written above the project
		levels = strings.Count(work, "/") + 1
	}
	for level := 1; level <= levels; level++ {
		from := path.Join(work, script.AbovePath(level, ""))
		to := path.Join(work, strings.Repeat("../", level))
		if err := moveEntries(root, from, to); err != nil {
			return err
		}
	}

	err = root.Remove(path.Join(work, script.AboveDir))
	if errors.Is(err, fs.ErrNotExist) || r.Lease.Continues > 0 { // files from above work/ stay here, as results
		return nil
	}
	return err
}

// moveEntries empties a directory into another one, and removes it. It need not exist.
func moveEntries(root *os.Root, from, to string) error {
	entries, err := fs.ReadDir(jobfile.FS(root), from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	for _, e := range entries {
		if err := moveWithin(root, path.Join(from, e.Name()), path.Join(to, e.Name()), false); err != nil {
			return err
		}
	}
	return root.Remove(from)
}

// collectAbove moves everything above a script's working directory into script.AboveDir, where the new and changed
// files become results. It can be repeated.
func collectAbove(e *workspace.Ended) {
	root, err := e.Dir.OpenFolder(string(e.Dir))
	if err != nil { // MatchOutputs reports that
		return
	}
	defer root.Close()

	var failed []string
	work, _ := filepath.Rel(string(e.Dir), e.Work()) // both are absolute
	for level, below := 1, work; below != "."; level, below = level+1, path.Dir(below) {
		dir := path.Dir(below)
		entries, _ := fs.ReadDir(jobfile.FS(root), dir) // without this directory, MatchOutputs fails too
		for _, entry := range entries {
			from := path.Join(dir, entry.Name())
			if from == below || slices.Contains(jobdir.Subfolders, from) {
				continue
			}
			stored := script.AbovePath(level, entry.Name())
			if moveWithin(root, from, path.Join(work, stored), entry.IsDir()) != nil {
				failed = append(failed, strconv.Quote(script.ResultPath("", stored)))
			}
		}
	}

	if failed != nil {
		e.LeftBehind = true
		e.Lacks("files that the script has written above its working directory cannot be delivered")
		e.Notes.List("not delivered, because the site could not move these files from above the working directory "+
			"into the job's results", failed, "")
	}
}

func moveWithin(root *os.Root, from, to string, isDir bool) error {
	if isDir {
		_ = root.Chmod(from, 0o700) // a read-only directory cannot move; Rename reports what matters
	}
	if _, err := root.Lstat(to); err == nil {
		return fs.ErrExist
	}
	if err := root.MkdirAll(path.Dir(to), 0o700); err != nil {
		return err
	}
	return root.Rename(from, to)
}

// noteNamesOfNest warns of outputs that a script has named after its working directory.
func noteNamesOfNest(e *workspace.Ended, outputs []job.Output) {
	var named []string
	for _, f := range outputs {
		if strings.Contains(path.Base(f.Path), script.UnnamedDir) {
			named = append(named, strconv.Quote(script.ResultPath("", f.Path)))
		}
	}
	e.Notes.List("these outputs seem to be named after the job's working directory, whose name at the site differs "+
		"from the name of your directory on your machine", named, "")
}
