package attempt

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// writtenGap is more than the coarsest time of a file system. The files of a script are dated back by twice as much.
const writtenGap = 2 * time.Second

// isOfRow reports whether an input is a list of files that one row adds to the folder of a script.
func isOfRow(d *definition.Definition, in *definition.Input) bool {
	return d.Script != nil && in != nil && in.InWorkFolder()
}

// scriptFolder returns the folder of a script with the files of its row, and the path of each of these inputs.
func (a *Attempt) scriptFolder(ctx context.Context, b *definition.Bundle) (script.Folder, map[string][]string, error) {
	if b.Definition.Script == nil {
		return nil, nil, nil
	}
	text, err := b.File(definition.FolderFile).Bytes()
	if err != nil {
		return nil, nil, err
	}
	folder, err := script.ParseFolder(text)
	if err != nil {
		return nil, nil, failf(definition.ClassDefinition, "%v", err)
	}

	paths, known := map[string][]string{}, map[string]bool{"": true}
	for _, f := range folder {
		known[f.Path] = true
	}
	for _, in := range a.lease.Inputs {
		if !isOfRow(b.Definition, b.Definition.Input(in.Name)) {
			continue
		}
		list, err := a.fetchList(ctx, &input{Input: in})
		if err != nil {
			return nil, nil, err
		}
		for i, e := range list { // the name of the list, the path of the input, and its content
			if _, e.Path, _ = strings.Cut(e.Path, "/"); i == 1 {
				paths[in.Name] = []string{strings.TrimSuffix(e.Path, "/")}
			}
			if !known[e.Path] {
				folder, known[e.Path] = append(folder, script.File{Entry: e, Executable: true}), true // lists have no modes
			}
		}
	}
	return folder, paths, nil
}

// folderBytes returns the size of a script's folder, for the progress.
func folderBytes(b *definition.Bundle) (bytes int64) {
	folder, _ := script.FolderOf(b) // other codes have none, and placeScript reports a malformed one
	for _, f := range folder {
		bytes += f.Size
	}
	return bytes
}

// placeScript fills the working directory of a script. Its files keep their paths, whatever these are.
func (a *Attempt) placeScript(ctx context.Context, b *definition.Bundle, all []*input, placed *placedInputs) (err error) {
	start := now()
	if placed.folder, placed.paths, err = a.scriptFolder(ctx, b); err != nil {
		return err
	}
	list, err := placed.folder.List()
	if err != nil {
		return failf(definition.ClassDefinition, "the folder of the script: %v", err)
	}
	work, err := jobfile.OpenFolder(string(a.dir), a.dir.work())
	if err != nil {
		return preparationFailure(err)
	}
	defer work.Close()

	whole := &input{Input: siteapi.Input{Name: "folder"}, def: &definition.Input{Writable: true}}
	if err := a.placeMembers(ctx, whole, work, list, ""); err != nil {
		return err
	}
	for _, f := range placed.folder {
		if f.Executable && err == nil {
			err = work.Chmod(f.Path, 0o755)
		}
	}
	for _, in := range all {
		if isOfRow(b.Definition, in.def) {
			in.items = []string{} // nothing is left to name
			in.transfer = siteapi.Transfer{
				Name: in.Name, Files: 1, Protocol: "https", Start: start, End: now(), Bytes: in.Size, SHA256: in.SHA256,
			}
		}
	}
	return placeFailure(ctx, whole, err)
}

// seenFrom makes the paths of the inputs relative to where a script starts. s may be nil.
func (p *placedInputs) seenFrom(s *definition.Script) {
	for _, paths := range p.paths {
		for i := 0; s != nil && i < len(paths); i++ {
			paths[i], _ = filepath.Rel("/"+s.Directory, "/"+paths[i]) // both are absolute
		}
	}
}

// matchWritten is matchOutputs without what a script has found and left as it was.
func (a *Attempt) matchWritten(ctx context.Context, b *definition.Bundle) (all []sentFile, missing, err error) {
	a.copyLogs(b.Definition)
	var unchanged []string
	folder, _, err := a.scriptFolder(ctx, b)
	if len(folder) > 0 {
		err = cmp.Or(a.readWork(b.Definition, func(work definition.WorkFolder, _ definition.Values) {
			unchanged = a.unchanged(ctx, work.FS, folder)
		}), context.Cause(ctx))
	}
	if err != nil {
		return nil, nil, err
	}
	if all, missing, err = a.matchOutputs(b.Definition, unchanged...); err != nil {
		return nil, nil, err
	}
	return a.leaveAtSite(ctx, b.Definition, all), missing, context.Cause(ctx)
}

// unchanged returns definition.WorkFolder.Unchanged, and notes what the script has removed.
func (a *Attempt) unchanged(ctx context.Context, work fs.FS, folder script.Folder) (paths []string) {
	a.mu.Lock()
	placed := a.data.InputTime
	a.mu.Unlock()

	var removed []string
	for _, f := range folder {
		switch info, err := fs.Lstat(work, strings.TrimSuffix(f.Path, "/")); {
		case filelist.IsFolder(f.Path):
			paths = append(paths, f.Path)
		case errors.Is(err, fs.ErrNotExist):
			removed = append(removed, strconv.Quote(f.Path))
		case err == nil && info.Mode().IsRegular() && isUnwritten(ctx, work, f, placed):
			paths = append(paths, f.Path)
		}
	}
	a.noteList("the script has removed or renamed files, which stay in your folder", removed, "")
	return paths
}

// isUnwritten compares the time, because a file that was written with the same content is a result. It also compares
// the content, because programs can set times. Only an open file has a current time on NFS.
func isUnwritten(ctx context.Context, work fs.FS, f script.File, placed time.Time) bool {
	file, err := work.Open(f.Path)
	if err != nil {
		return false
	}
	defer file.Close()
	info, err := file.Stat()
	return err == nil && (placed.IsZero() || info.ModTime().Before(placed.Add(-writtenGap))) &&
		staging.CopyVerified(ctx, io.Discard, file.(*os.File), f.SHA256) == nil
}
