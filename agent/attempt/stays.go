package attempt

import (
	"context"
	"path/filepath"
	"slices"

	"consort/agent/stay"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// keepAtSite keeps the outputs that are to stay at the site, and returns the lines of the manifest with these marked.
// An output for which there is no room is sent like all others, with a note.
func (a *Attempt) keepAtSite(ctx context.Context, lines []sentFile) ([]sentFile, error) {
	bundle, err := a.Definition(ctx)
	if err != nil {
		return nil, err
	}
	for _, o := range bundle.Definition.Outputs {
		if !o.Stay {
			continue
		}
		lines = slices.Clone(lines)
		var files []stay.File
		var fileLines []*sentFile
		for i := range lines {
			if f := &lines[i]; f.Output == o.Name && !filelist.IsFolder(f.Path) {
				path := filepath.Join(a.work(), f.localPath())
				files, fileLines = append(files, stay.File{Folder: string(a.Dir), Path: path, Size: f.Size}), append(fileLines, f)
			}
		}
		if len(files) == 0 {
			continue
		}

		ref := siteapi.StayRef{Job: a.Lease.Job, Epoch: a.Lease.Epoch, Output: o.Name}
		hashes, err := a.rt.Stays.Keep(ctx, ref, files, a.stayRoom())
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err != nil {
			a.Notes.Add("output %s was uploaded instead of being kept at the site: %v", o.Name, err)
		}
		for i, sum := range hashes {
			fileLines[i].SHA256, fileLines[i].Stays = sum, true
		}
	}
	return lines, nil
}

func (a *Attempt) stayRoom() stay.Room {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.StayRoom
}
