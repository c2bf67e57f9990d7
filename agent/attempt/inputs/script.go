package inputs

import (
	"context"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// isOfRow reports whether an input is a list of files that one row adds to the folder of a script.
func isOfRow(d *definition.Definition, in *definition.Input) bool {
	return d.Script != nil && in != nil && in.InWorkFolder()
}

// FolderOf is script.FolderOf. Attempts share the result, and must not change its entries.
func FolderOf(j *job.Job, b *definition.Bundle) (script.Folder, error) {
	const keptFolders = 4
	if b.Definition.Script == nil {
		return nil, nil
	}
	text, err := b.File(definition.FolderFile).Bytes() // can wait for the network
	if err != nil {
		return nil, err
	}
	return j.Definitions.Folders.Get(b.Digest, keptFolders, func() (script.Folder, error) {
		folder, err := script.ReadFolder(b.Definition.Script, text)
		if err != nil {
			return nil, job.Failf(definition.ClassDefinition, "%v", err)
		}
		return slices.Clip(folder), nil
	})
}

// ScriptFolder returns the folder of a script with the files of its row, and the path of each of these inputs.
func ScriptFolder(ctx context.Context, j *job.Job, b *definition.Bundle) (script.Folder, map[string][]string, error) {
	if b.Definition.Script == nil {
		return nil, nil, nil
	}
	folder, err := FolderOf(j, b)
	if err != nil {
		return nil, nil, err
	}

	paths, known := map[string][]string{}, map[string]bool{"": true}
	for _, f := range folder {
		known[f.Path] = true
	}
	for _, in := range j.Lease.Inputs {
		if !isOfRow(b.Definition, b.Definition.Input(in.Name)) {
			continue
		}
		list, err := fetchList(ctx, j, &input{Input: in})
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

// placeScript fills the working directory of a script. Its files keep their paths, whatever these are.
func (s *Stager) placeScript(ctx context.Context, b *definition.Bundle, dir string, all []*input, placed *Placed) (err error) {
	start := time.Now().UTC()
	if placed.Folder, placed.Paths, err = ScriptFolder(ctx, s.Job, b); err != nil {
		return err
	}
	list, err := placed.Folder.List()
	if err != nil {
		return job.Failf(definition.ClassDefinition, "the script's files: %v", err)
	}
	work, err := s.Dir.OpenFolder(dir)
	if err != nil {
		return job.PreparationFailure(err)
	}
	defer work.Close()

	whole := &input{Input: siteapi.Input{Name: "folder"}, def: &definition.Input{Writable: true}}
	if err := s.placeMembers(ctx, whole, work, list, ""); err != nil {
		return err
	}
	for _, f := range placed.Folder {
		if f.Executable && err == nil {
			err = work.Chmod(f.Path, 0o755)
		}
	}
	for _, in := range all {
		if isOfRow(b.Definition, in.def) {
			in.items = []string{} // nothing is left to name
			in.transfer = siteapi.Transfer{
				Name: in.Name, Files: 1, Protocol: "https", Start: start, End: time.Now().UTC(), Bytes: in.Size, SHA256: in.SHA256,
			}
		}
	}
	return placeFailure(ctx, whole, err)
}
