package selection

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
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
	}

	var ofSweep string
	if w.Sweep != "" && e.IsDir() {
		ofSweep = delivery.ReadRowFolder(w.Local(p)).Sweep
	}
	switch {
	case ofSweep != "" && ofSweep == w.Sweep:
		return OwnRows
	case ofSweep != "" && !isNamed && w.isUnwantedRow(p):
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
	}
	return 0
}

// checkName refuses an entry of a directory that the job cannot get under its name.
func checkName(p string) error {
	if !project.IsAncestor(p) && filelist.CheckPath(p[3*project.LevelsUp(p):]) != nil {
		return fmt.Errorf("%q cannot be uploaded, because its name is not UTF-8, has control characters or is too "+
			"long; rename it, or leave it out with --without", p)
	}
	return nil
}

// isInResults reports whether a path is the directory of -d or is in it, unless the job runs there.
func (r *Request) isInResults(p string) bool {
	results := r.Shown(r.Results)
	return !project.IsAncestor(results) && project.IsWithin(p, results)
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
