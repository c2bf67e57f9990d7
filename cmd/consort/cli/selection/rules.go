package selection

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
)

// HomeMarker is a file in each directory that "consort job home" has created.
const HomeMarker = definition.ReservedDir + "-home"

// SnapshotMarker is a file in each directory that "consort job files" has created.
const SnapshotMarker = definition.ReservedDir + "-snapshots"

// toolDirs hold the state of editors and other tools. Nobody misses them in a job.
var toolDirs = []string{
	"__pycache__", ".ipynb_checkpoints", ".vscode", ".idea", ".venv", ".pixi", ".snakemake", ".pytest_cache", ".ruff_cache",
}

// whyLeftOut judges an entry of a directory by its name and its place. It returns 0 if no rule is against it.
func (w *walk) whyLeftOut(p string, e fs.DirEntry, isNamed bool) Reason {
	name := e.Name()
	switch {
	case w.Excludes(w.Without, p):
		return Excluded
	case p == ".", p == w.Image, filelist.IsDesktopFile(name), strings.HasPrefix(name, definition.ReservedDir),
		slices.Contains(toolDirs, name), strings.HasPrefix(name, ".git"):
		return Unneeded
	case !project.IsAncestor(p) && filelist.CheckPath(p[3*project.LevelsUp(p):]) != nil:
		return BadName
	}

	var ofSweep string
	if w.Sweep != "" && e.IsDir() {
		ofSweep = delivery.ReadRowFolder(w.Local(p)).Sweep
	}
	switch {
	case ofSweep != "" && ofSweep == w.Sweep:
		return OwnRows
	case ofSweep != "" && !isNamed:
		return OtherRows
	case strings.HasPrefix(name, ".") && !filelist.IsMetadata(name):
		return Hidden
	case e.IsDir() && w.Exists(p+"/"+HomeMarker):
		return Home
	case isNamed:
	case w.SkipsNotebooks && project.Ending(p) == ".ipynb":
		return Notebook
	case e.IsDir() && w.Exists(p+"/"+SnapshotMarker):
		return Snapshots
	case p == script.InputsDir:
		return InputsDir
	case e.IsDir() && project.IsEnvironment(w.Local(p)):
		return Environment
	case w.Local(p) == w.Results && (w.ignored[p] || w.Sweep == "" && !w.Has(p) && w.Glob(p+"/*.py") == nil):
		return ResultsDir
	case w.ignored[p] && (e.IsDir() || !w.Has(delivery.DatabaseOf(p))):
		return Ignored
	case w.Sweep != "" && (project.Ending(p) == ".log" || p == "nohup.out") && path.Dir(p) == ".":
		return Log
	}
	return 0
}

// inspect judges the file to which an absolute path leads. above has the directories in which the path is.
func (w *walk) inspect(local string, isNamed bool, above []fs.FileInfo) (_ fs.FileInfo, whyNot Reason) {
	info, err := os.Stat(local)
	isIt := func(other fs.FileInfo) bool { return os.SameFile(info, other) }
	switch {
	case errors.Is(err, fs.ErrNotExist) && !project.IsLink(local):
		return nil, Vanished
	case err != nil, isSpecial(info), slices.ContainsFunc(above, isIt):
		return info, Special
	case slices.ContainsFunc(w.Secret, isIt):
		return nil, Secret
	case !isNamed && slices.ContainsFunc(w.Own, isIt):
		return nil, OfCommand
	}
	return info, 0
}

// isSpecial reports whether a file is a pipe, a socket or a device.
func isSpecial(info fs.FileInfo) bool { return info.Mode().Type()&^(fs.ModeIrregular|fs.ModeDir) != 0 }

// isPackageMetadata reports whether a directory would hide the metadata of an installed package if it were empty.
func isPackageMetadata(p string) bool {
	return project.Ending(p) == ".egg-info" || project.Ending(p) == ".dist-info"
}

func (r *Request) isDataset(dir string) bool {
	return delivery.IsDataset(func(name string) bool { return r.Exists(dir + "/" + name) })
}

func (r *Request) isInDataset(dir string) bool {
	return slices.ContainsFunc(slices.Collect(project.WithFolders(dir)), r.isDataset)
}
