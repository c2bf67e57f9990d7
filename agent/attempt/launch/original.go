package launch

import (
	"bytes"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent/attempt/workspace"
	"consort/shared/original"
)

// originalOf returns the project that the job's sandbox hides, or the zero value. The software of the site's policy
// stays visible, because it may be a virtual environment in that project.
func originalOf(r *workspace.Ready) original.Project {
	if r.Bundle.Definition.Script == nil || !r.IsSandboxed() {
		return original.Project{}
	}
	p, err := r.Originals.Read(r.Bundle.Digest)
	if err != nil {
		r.Notes.Add("the sandbox does not hide your project, so reads of it by an absolute path are not recorded: %v", err)
	}
	if err != nil || p.Dir == "" {
		return original.Project{}
	}

	variables := r.Permission.Variables
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		if !strings.HasSuffix(name, "PATH") {
			continue
		}
		for _, dir := range filepath.SplitList(variables[name]) {
			if prefix := filepath.Dir(dir); filepath.Base(dir) == "bin" && prefix != p.Dir {
				dir = prefix // with the libraries
			}
			if filepath.IsAbs(dir) {
				p.Shown = append(p.Shown, dir)
			}
		}
	}
	return p
}

// noteOriginal explains a failure whose errors name a path in the hidden project.
func noteOriginal(p Plan, e *workspace.Ended) {
	if p.Original.Dir == "" {
		return
	}
	errors := bytes.ReplaceAll(e.Dir.EndOfErrors(), []byte(e.Dir), nil) // the copy can be in the project
	if bytes.Contains(errors, []byte(p.Original.Dir+"/")) {
		e.Notes.Add("the job runs in a copy of your project and cannot see the original, as at any other site; use a " +
			"relative path, or name the path with --without to use the original file")
	}
}
