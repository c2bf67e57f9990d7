package wanted

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/config"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

var scriptBlock = lazyregexp.New(`(?m)^# /// script[ \t]*\n((?:#.*\n)*?)# ///[ \t]*$`)

// Header returns the metadata of PEP 723 as TOML, with the line numbers of the script. It returns nil unless the text
// has exactly one such block.
func Header(text string) []byte {
	blocks := scriptBlock.FindAllStringSubmatchIndex(text, 2)
	if len(blocks) != 1 {
		return nil
	}
	source := []byte(strings.Repeat("\n", strings.Count(text[:blocks[0][2]], "\n")))
	for line := range strings.Lines(text[blocks[0][2]:blocks[0][3]]) {
		source = append(source, line[1:]...)
	}
	return source
}

func (r *reader) readScript(file, text string) {
	source := Header(text)
	if source == nil {
		r.refuse(place{file, 1}, `the script needs exactly one block from "# /// script" to "# ///"; or list its `+
			"dependencies in %s",
			r.advice("pip", "a requirements.txt"))
		return
	}
	var doc map[string]any
	if err := config.Decode(file, source, &doc); err != nil {
		r.errs = append(r.errs, config.List(err)...)
		return
	}
	var header struct {
		Python       string `toml:"requires-python"`
		Dependencies []string
		Tool         struct{ UV map[string]any }
	}
	if err := toml.Unmarshal(source, &header); err != nil {
		r.refuse(place{file, 1}, "the script's header is not valid: %v", err)
		return
	}
	positions, _ := config.Locate(source) // Decode has read it
	at := func(key string) place {
		line, _ := positions.Find(key)
		return place{file, line}
	}
	for _, key := range slices.Sorted(maps.Keys(doc)) {
		if !slices.Contains([]string{"requires-python", "dependencies", "tool"}, key) && r.accepts(at(key), key) {
			r.Notes = append(r.Notes, fmt.Sprintf("%s: the key %.40q is ignored", at(key), key))
		}
	}

	settings := header.Tool.UV
	r.addConda(at("requires-python"), "python"+strings.ReplaceAll(header.Python, " ", ""), false)
	for i, text := range header.Dependencies {
		r.addPip(at(fmt.Sprintf("dependencies[%d]", i)), text, &r.Pip)
	}
	r.findLocalSources(place{file: file}, settings["sources"])
	if date, isText := settings["exclude-newer"].(string); isText {
		r.Options = append(r.Options, "--exclude-newer="+date)
		delete(settings, "exclude-newer")
	}
	if len(settings) > 0 && r.accepts(at("tool.uv"), fmt.Sprint(settings)) {
		r.settings = packages.Fingerprint(fmt.Sprint(settings))
	}

	lock := file + ".lock"
	switch {
	case r.hasLock(lock):
		r.UV = &UVProject{File: file, Lock: lock, IsScript: true}
	case len(settings) > 0: // "uv pip compile" would ignore them
		r.UV = &UVProject{File: file, IsScript: true}
	case path.Ext(file) == ".py":
		r.File = file
	}
}

// hasLock is false for a definition, whose versions are in its own lock file.
func (r *reader) hasLock(file string) bool {
	if r.bundle.Definition.Script == nil {
		return false
	}
	_, err := r.read(file)
	return err == nil
}

// findLocalSources gives a Source to each requirement for which [tool.uv.sources] has a path.
func (r *reader) findLocalSources(at place, table any) {
	sources, _ := table.(map[string]any)
	paths := map[string]map[string]any{}
	for name, value := range sources {
		paths[packages.Normal(name)], _ = value.(map[string]any)
	}

	for i, req := range r.Pip {
		source := paths[packages.Normal(packages.NameIn(req.Text))]
		if local, isPath := source["path"].(string); isPath {
			r.Pip[i].Source = at.resolve(cmp.Or(local, "."))
			r.Pip[i].IsEditable = source["editable"] == true
		}
	}
}
