package reproduce

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/definition"
	"consort/shared/rocrate"
	"consort/shared/script"
	"consort/shared/usertext"
)

type table = map[string]any

// WhatOfSite returns what a script has used of its owner's site, apart from the choice of nodes.
func WhatOfSite(d *definition.Definition) string {
	s := d.OwnSite()
	if s.InPlace != nil {
		return s.InPlace.Directory
	}
	if s.Spooled != "" {
		return "its sbatch"
	}
	return strings.TrimSpace(strings.Join(slices.Concat(s.Modules, s.Paths, []string{s.Conda, s.Results}), " "))
}

// ownBundle returns a code with the table [reproduction]. All that its jobs find stays as it is. What goes is what
// could fetch or name a file, and what only checks the requests of users. A script gets the given folder.
func ownBundle(b *rocrate.Source, r definition.Reproduction, folder script.Folder) (*definition.Bundle, error) {
	d, files, doc := b.Definition, b.Contents(), table{}
	if err := toml.Unmarshal([]byte(usertext.Decode(files[definition.MainFile])), &doc); err != nil {
		return nil, err
	}
	edit(doc, "aliases", "test", "retention")
	for _, unknown := range d.Ignored {
		delete(doc, strings.ToLower(unknown.Key))
	}
	if len(d.FilePatterns) > 0 { // the server checks the definition before it has the files
		doc["files"] = d.Files
	}
	inputs, parameters := tables(doc["input"]), tables(doc["parameter"])
	if len(inputs) != len(d.Inputs) || len(parameters) != len(d.Parameters) {
		return nil, errors.New("the definition's inputs or parameters are not written as one list of tables, such " +
			"as [[input]]")
	}
	doc["name"] = script.ReproductionName(d.Name)
	doc["reproduction"], doc["duration"] = r, table{"default": "1h", "max": "366d"}
	doc["resources"] = openResources(d)
	if s := d.Script; s != nil {
		own := *s
		own.Key, own.Site = r.Key, nil
		own.Batch = batchOf(d)
		addExports(doc, d)
		own.Seal = nil // the files of a crate are public
		if d.IsSealed() || !slices.Equal(folder, b.Folder) {
			own.Named = namedIn(folder, s.Named)
			doc["files"] = replaceFolder(b, files, folder)
		}
		doc["script"] = own
	}
	for _, o := range tables(doc["output"]) {
		edit(o, "stay")
	}
	for i, in := range inputs {
		edit(in, "default", "url", "schema", "example", "edit", "max_size", "content_type")
		in["required"], in["from"] = d.Inputs[i].Required || d.Inputs[i].Default != "", []definition.Source{definition.FromUpload}
		if d.Inputs[i].AsText {
			in["from"] = []definition.Source{definition.FromUpload, definition.FromID}
		}
	}
	for i, p := range parameters {
		if d.Parameters[i].Type.Numeric() { // they would lose digits here
			edit(p, "min", "max", "options")
		}
	}
	if d.Reproduction == nil {
		doc["parameter"] = append(parameters, table{"name": definition.OriginalParameter})
	}

	var err error
	if files[definition.MainFile], err = toml.Marshal(doc); err != nil {
		return nil, err
	}
	return definition.FromUnpublished(definition.NewFiles(files))
}

// namedIn returns definition.Script.Named for another folder.
func namedIn(folder script.Folder, recorded map[string]string) map[string]string {
	named := map[string]string{}
	for _, f := range folder {
		if recorded[f.Path] != "" {
			named[f.Path] = f.SHA256
		}
	}
	return named
}

// replaceFolder changes the files of a script, and returns the list for its definition. The record of the source loses
// the programs that an earlier step has generated anew.
func replaceFolder(b *rocrate.Source, files map[string][]byte, folder script.Folder) (listed []string) {
	isGone := map[string]bool{}
	for _, f := range b.Folder {
		isGone[f.SHA256] = true
	}
	for _, f := range folder {
		delete(isGone, f.SHA256)
	}

	for _, path := range b.Definition.Files {
		if isGone[b.File(path).SHA256] {
			delete(files, path)
		} else {
			listed = append(listed, path)
		}
	}
	if b.File(definition.FolderFile) == nil {
		listed = append(listed, definition.FolderFile)
	}
	files[definition.FolderFile] = folder.Text()
	return listed
}

// openResources allows all that a job can have had, and less.
func openResources(d *definition.Definition) table {
	count := func(r definition.Range[int]) table { return table{"default": r.Default, "min": r.Min, "max": r.Max} }
	return table{
		"nodes": count(d.Limits.Nodes), "tasks": count(d.Limits.Tasks), "gpus": count(d.Limits.GPUs),
		"cores":   table{"default": 1, "max": 4096},
		"memory":  table{"default": "1 MiB", "max": "1024 TiB"},
		"scratch": table{"default": "0 B", "max": "1024 TiB"},
	}
}

// edit removes keys. It writes the others in lower case, as definitions are read.
func edit(t table, remove ...string) {
	for _, key := range slices.Sorted(maps.Keys(t)) {
		value, lower := t[key], strings.ToLower(key)
		if delete(t, key); !slices.Contains(remove, lower) {
			t[lower] = value
		}
	}
}

func tables(list any) (all []table) {
	items, _ := list.([]any)
	for _, item := range items {
		if t, ok := item.(table); ok {
			all = append(all, t)
		}
	}
	return all
}
