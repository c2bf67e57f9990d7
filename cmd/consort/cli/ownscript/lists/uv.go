package lists

import (
	"context"
	"fmt"
	"os/exec"
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/packages"
	"consort/shared/packages/solve"
	"consort/shared/packages/wanted"
)

// uvLockOf returns where the lock file of a pyproject.toml would be. The members of a workspace share one.
func (p *Project) uvLockOf(file string) string {
	own := nextTo(file, uvLock)
	if p.exists(own) {
		return own
	}
	for _, dir := range p.Searched {
		m, err := p.readManifest(path.Join(dir, pyprojectFile))
		if err == nil && m.Tool.UV.Workspace != nil {
			return path.Join(dir, uvLock)
		}
	}
	return own
}

// exportUV lists the locked versions, which identify the list and show its local packages. With --frozen, uv needs no
// network and writes nothing. Package solve asks uv for the files.
func (p *Project) exportUV(ctx context.Context, source Source) (*environment, error) {
	m, err := p.readManifest(source.manifest)
	if err != nil {
		return nil, err
	}
	program, err := exec.LookPath(uvTool)
	if err != nil {
		program, err = solve.UV(ctx, func(text string) { p.Notef("%s", text) })
	}
	if err != nil {
		return nil, err
	}

	args := append([]string{"export", "--frozen", "--no-hashes", "--no-python-downloads"}, p.Launcher.optionsFor(uvTool)...)
	indexes := []string{"--emit-find-links"}
	if m.Tool.UV.Index != nil { // otherwise uv would name its default index, in place of the user's mirror
		indexes = append(indexes, "--emit-index-url")
	}
	out, err := p.run(ctx, source.manifest, program, slices.Concat(args, indexes)...)
	if err != nil { // older versions lack these options
		out, err = p.run(ctx, source.manifest, program, args...)
	}
	if err != nil {
		return nil, err
	}

	project := &wanted.UVProject{File: source.manifest, Lock: source.File, Options: p.Launcher.optionsFor(uvTool)}
	project.Settings = p.settingsOfUV(source, m)
	lines := entries(string(out))
	if p.Launcher.has("--frozen") {
		project.Options = append(project.Options, "--frozen")
	} else {
		lines = m.withDependencies(lines)
	}
	if p.Launcher.has("--locked") {
		project.Options = append(project.Options, "--locked")
	}

	e := withPip(lines)
	e.origin.UV = project
	return e, nil
}

// withDependencies adds to the lines of a lock file, which can be older than its manifest.
func (m *manifest) withDependencies(lines []string) []string {
	for _, text := range m.Project.Dependencies {
		if !strings.Contains(text, "@") && !m.hasSource(packages.Normal(packages.NameIn(text))) {
			lines = append(lines, text)
		}
	}
	if len(lines) == 0 {
		return m.Project.Dependencies
	}
	return lines
}

// settingsOfUV returns a fingerprint that changes with each edit that can outdate a lock file.
func (p *Project) settingsOfUV(source Source, m *manifest) string {
	all := []any{m.Project.Dependencies, m.Project.Extras, m.Project.Python, m.Groups}
	for _, file := range []string{source.manifest, nextTo(source.File, pyprojectFile)} {
		var doc struct{ Tool struct{ UV map[string]any } }
		_ = toml.Unmarshal([]byte(p.text(file)), &doc) // uv has read it
		all = append(all, doc.Tool.UV)
	}
	return packages.Fingerprint(fmt.Sprint(all))
}

func (m *manifest) hasSource(name string) bool {
	for other := range m.Tool.UV.Sources {
		if packages.Normal(other) == name {
			return true
		}
	}
	return false
}

// entries returns the lines of a text that are neither empty nor comments.
func entries(text string) (lines []string) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines
}
