package reproduce

import (
	"io"
	"slices"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/definition"
	"consort/shared/rocrate"
)

// withSourceRecord returns a script with the record of its source, which the provenance of the new jobs shows. A crate has
// the code of a sealed script only in its folder, and may omit files from the record of another script.
func (r *Run) withSourceRecord(source *rocrate.Source) *rocrate.Source {
	if source.Definition.Script == nil {
		return source
	}

	d := *source.Definition
	b := *source.Bundle
	b.Definition = &d
	b.Files = slices.DeleteFunc(slices.Clone(b.Files), func(f definition.File) bool { return !r.has(f.SHA256) })
	d.Files = slices.DeleteFunc(slices.Clone(d.Files), func(path string) bool { return b.File(path) == nil })

	for i, f := range b.Files {
		if f.Data == nil {
			b.Files[i].Data = r.readSmall(f.SHA256)
		}
	}

	for _, f := range source.Folder {
		path := ownscript.SourcePath(f.Path)
		hasRoom := d.IsSealed() && len(d.Files) < definition.MaxScriptFiles-1
		isSource := ownscript.MayBeSource(f.Entry) && r.Crate.Has(f.SHA256)
		if hasRoom && isSource && b.File(path) == nil {
			b.Files = append(b.Files, definition.File{Path: path, SHA256: f.SHA256, Data: r.readSmall(f.SHA256)})
			d.Files = append(d.Files, path)
		}
	}
	return &rocrate.Source{Bundle: &b, Folder: source.Folder}
}

// readSmall ignores errors, because the upload of the script's folder reads the same content, and reports them.
func (r *Run) readSmall(sha string) []byte {
	f, err := r.open(sha)
	if err != nil {
		return nil
	}
	defer f.Close()

	content, _ := io.ReadAll(io.NewSectionReader(f, 0, ownscript.MaxSource))
	return content
}
