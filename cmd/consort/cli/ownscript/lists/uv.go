package lists

import (
	"context"
	"os/exec"
	"path"
	"slices"
	"strings"

	"consort/shared/packages"
	"consort/shared/packages/solve"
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

// exportUV asks uv for the locked versions. With --frozen, uv needs no network and writes nothing.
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

	lines := entries(string(out))
	if p.Launcher.has("--frozen") {
		return withPip(lines), nil
	}

	// A lock file can be older than its manifest. With both, new dependencies are added, and changed ones conflict.
	for _, text := range m.Project.Dependencies {
		name := packages.Normal(packages.NameIn(text))
		if strings.Contains(text, "@") || m.hasSource(name) {
			continue
		}
		isLocked := slices.ContainsFunc(lines, func(line string) bool { return packages.NameIn(line) == name })
		if !isLocked && !strings.Contains(text, ";") {
			p.Notef("Warning: %s has no version of the package %s. Update that file with: uv lock", source.File, name)
		}
		lines = append(lines, text)
	}
	return withPip(lines), nil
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
