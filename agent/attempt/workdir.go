package attempt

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
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/script"
)

// catchingDirs are empty directories between work/ and a script's files. Scripts write to paths such as ../../figures,
// which would otherwise land among the files of the agent and of other jobs.
const catchingDirs = "_/_/_/_/_/_/_"

// unnamedDir stands in for a script's Place. No project may have this name: ../work would otherwise lead back to the
// script's own files.
const unnamedDir = "consort-work"

// scriptNest returns the path of a script's files below work/.
func scriptNest(s *definition.Script) string {
	return path.Join(catchingDirs, cmp.Or(s.Place, unnamedDir))
}

// work returns the working directory of the code, in which its outputs are matched.
func (a *Attempt) work() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return filepath.Join(a.Dir.Work(), a.data.Nest)
}

// createFolder creates the attempt's folder with an empty working directory.
func (a *Attempt) createFolder(d *definition.Definition) error {
	if err := a.Dir.Create(); err != nil || d.Script == nil {
		return err
	}
	a.mu.Lock()
	a.data.Nest = scriptNest(d.Script)
	a.mu.Unlock()

	work, err := jobfile.CreateFolder(string(a.Dir), a.work())
	if err != nil {
		return err
	}
	return work.Close()
}

// spreadAbove moves the rest of a script's project from script.AboveDir to its places. collectAbove is the reverse.
func (a *Attempt) spreadAbove(s *definition.Script) error {
	if s == nil || s.Place == "" && a.Lease.Continues == 0 {
		return nil
	}
	root, err := a.Dir.OpenFolder(a.Dir.Work())
	if err != nil {
		return err
	}
	defer root.Close()

	work := scriptNest(s)
	levels := strings.Count(s.Place, "/")
	if a.Lease.Continues > 0 { // an earlier part can have written above the project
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
	if errors.Is(err, fs.ErrNotExist) || a.Lease.Continues > 0 { // files from above work/ stay here, as results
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
func (a *Attempt) collectAbove() {
	root, err := a.Dir.OpenFolder(string(a.Dir))
	if err != nil { // matchOutputs reports that
		return
	}
	defer root.Close()

	var failed []string
	work, _ := filepath.Rel(string(a.Dir), a.work()) // both are absolute
	for level, below := 1, work; below != "."; level, below = level+1, path.Dir(below) {
		dir := path.Dir(below)
		entries, _ := fs.ReadDir(jobfile.FS(root), dir) // without this directory, matchOutputs fails too
		for _, e := range entries {
			from := path.Join(dir, e.Name())
			if from == below || slices.Contains(jobdir.Subfolders, from) {
				continue
			}
			stored := script.AbovePath(level, e.Name())
			if moveWithin(root, from, path.Join(work, stored), e.IsDir()) != nil {
				failed = append(failed, strconv.Quote(script.ResultPath("", stored)))
			}
		}
	}

	if failed != nil {
		a.leaveBehind()
		a.Notes.List("not delivered, because the site could not move these files from above the working directory "+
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
func (a *Attempt) noteNamesOfNest(outputs []job.Output) {
	var named []string
	for _, f := range outputs {
		if strings.Contains(path.Base(f.Path), unnamedDir) {
			named = append(named, strconv.Quote(script.ResultPath("", f.Path)))
		}
	}
	a.Notes.List("these outputs seem to be named after the job's working directory, whose name at the site differs "+
		"from the name of your directory on your machine", named, "")
}

// unlockOutputs makes readable what is left out because a script has taken that right away. It reports whether there
// was anything.
func (a *Attempt) unlockOutputs(matches []definition.Match) (hasUnlocked bool) {
	work, err := a.Dir.OpenFolder(a.work())
	if err != nil {
		return false
	}
	defer work.Close()

	for _, m := range matches {
		for _, l := range m.LeftOut {
			info, err := work.Lstat(l.Path)
			if err == nil && info.Mode()&0o400 == 0 && work.Chmod(l.Path, readable(info)) == nil {
				hasUnlocked = true
			}
		}
	}
	return hasUnlocked
}

func readable(info fs.FileInfo) fs.FileMode {
	if info.IsDir() {
		return 0o700
	}
	return 0o600
}

// seenFrom makes the paths of the inputs relative to where a script starts. s may be nil.
func seenFrom(inputs map[string][]string, s *definition.Script) {
	for _, paths := range inputs {
		for i := 0; s != nil && i < len(paths); i++ {
			paths[i], _ = filepath.Rel("/"+s.Directory, "/"+paths[i]) // both are absolute
		}
	}
}
