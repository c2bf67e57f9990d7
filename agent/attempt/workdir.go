package attempt

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/script"
)

// scriptNest is the path of a script's files below work/. Scripts write to paths such as ../../figures. The empty
// directories on the way catch these files, which would otherwise land among those of the agent and of other jobs.
// The last name must be one that no project has: ../work would otherwise lead back to the script's own files.
const scriptNest = "_/_/_/_/_/_/_/consort-work"

// work returns the working directory of the code, in which its outputs are matched.
func (a *Attempt) work() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return filepath.Join(a.dir.work(), a.data.Nest)
}

// createFolder creates the attempt's folder with an empty working directory.
func (a *Attempt) createFolder(d *definition.Definition) error {
	if err := a.dir.create(); err != nil || d.Script == nil {
		return err
	}
	a.mu.Lock()
	a.data.Nest = scriptNest
	a.mu.Unlock()

	work, err := jobfile.CreateFolder(string(a.dir), a.work())
	if err != nil {
		return err
	}
	return work.Close()
}

// collectAbove moves what a script has written above its working directory into script.AboveDir, where it becomes a
// result. It can be repeated.
func (a *Attempt) collectAbove() {
	root, err := jobfile.OpenFolder(string(a.dir), string(a.dir))
	if err != nil { // matchOutputs reports that
		return
	}
	defer root.Close()

	var failed []string
	work, _ := filepath.Rel(string(a.dir), a.work()) // both are absolute
	for level, below := 1, work; below != "."; level, below = level+1, path.Dir(below) {
		dir := path.Dir(below)
		entries, _ := fs.ReadDir(jobfile.FS(root), dir) // without this directory, matchOutputs fails too
		for _, e := range entries {
			from := path.Join(dir, e.Name())
			if from == below || slices.Contains(subfolders, from) {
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
		a.noteList("not delivered, because the site cannot move it", failed, "")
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
func (a *Attempt) noteNamesOfNest(outputs []sentFile) {
	var named []string
	for _, f := range outputs {
		if strings.Contains(path.Base(f.Path), path.Base(scriptNest)) {
			named = append(named, strconv.Quote(script.ResultPath("", f.Path)))
		}
	}
	a.noteList("these outputs have the name of the job's working directory, which differs from yours", named, "")
}

// unlockOutputs makes readable what is left out because a script has taken that right away. It reports whether there
// was anything.
func (a *Attempt) unlockOutputs(matches []definition.Match) (hasUnlocked bool) {
	work, err := jobfile.OpenFolder(string(a.dir), a.work())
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
