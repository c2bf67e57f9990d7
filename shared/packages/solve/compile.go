package solve

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// constraints keeps the version of each conda package whose version the list states, and of the others for which
// stays is true.
func (r *resolution) constraints(pins []pin, stays func(provision) bool) (lines []string) {
	for _, c := range r.list.Constraints {
		lines = append(lines, c.Text)
	}
	for _, pin := range pins {
		lines = append(lines, pin.name+"=="+pin.version)
	}
	for name, p := range r.inConda {
		if r.statesVersion(p) || stays(p) {
			lines = append(lines, name+" @ "+fileURL(p.stub))
		}
	}
	return lines
}

func (r *resolution) statesVersion(p provision) bool {
	return slices.ContainsFunc(r.list.Conda, func(listed wanted.Requirement) bool {
		name := packages.NameIn(listed.Text)
		return (name == p.conda || name == p.Name) && listed.HasVersion()
	})
}

// solveInstalled keeps the versions of an environment, whatever its packages require of each other.
func (r *resolution) solveInstalled(ctx context.Context, pins []pin) ([]choice, error) {
	if r.list.IsComplete {
		return r.solveWith(ctx, pins, append(r.options(), "--no-deps"))
	}
	chosen, err := r.solveWith(ctx, pins, r.options())
	if !isConflict(err) {
		return chosen, err
	}

	// Overrides come second, because they also drop the extras that packages ask of each other.
	lines := slices.Clone(r.lines)
	for name, p := range r.inConda {
		if r.statesVersion(p) {
			lines = append(lines, name+" @ "+fileURL(p.stub))
		}
	}
	file := filepath.Join(r.dir, "overrides.txt")
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		return nil, err
	}
	return r.solveWith(ctx, pins, append(r.options(), "--overrides", fileURL(file)))
}

// withFile adds the user's own files to the options of uv.
func (r *resolution) withFile(options []string) []string {
	for _, file := range strings.Fields(os.Getenv("PIP_CONSTRAINT")) {
		options = slices.Concat(options, []string{"--constraints", file})
	}
	if r.overrides != "" {
		options = slices.Concat(options, []string{"--overrides", fileURL(r.overrides)})
	}
	if r.list.File == "" {
		return options
	}
	return append([]string{r.path(r.list.File)}, options...)
}

func (r *resolution) solve(ctx context.Context, pins []pin) ([]choice, error) {
	if r.list.IsInstalled {
		return r.solveInstalled(ctx, pins)
	}
	if slices.Contains(r.list.OnlyWheels, wanted.AllPackages) {
		if chosen, err := r.solveWith(ctx, pins, []string{onlyBinary + wanted.AllPackages}); !isConflict(err) {
			return chosen, err
		}
	}
	return r.solveWith(ctx, pins, r.options())
}

// solveWith asks uv which of conda's versions cannot stay. If the answer has packages of conda, it asks again which files
// are needed besides those that stay.
func (r *resolution) solveWith(ctx context.Context, pins []pin, options []string) ([]choice, error) {
	entries, first := r.preferringConda(ctx, r.target, pins, options)
	if first != nil && !isConflict(first) {
		return nil, first
	}
	versions := map[string]string{}
	for _, entry := range entries {
		if _, isInConda := r.inConda[entry.Name]; isInConda {
			versions[entry.Name] = entry.Version
		}
	}
	if first == nil && len(versions) == 0 {
		return r.choicesIn(entries, r.target)
	}

	constraints := r.constraints(pins, func(p provision) bool { return cmp.Or(versions[p.Name], p.Version) == p.Version })
	chosen, err := r.solveWheels(ctx, &r.draft.Environment, r.lines, constraints, r.withFile(options)...)
	if err != nil {
		return nil, cmp.Or(first, err)
	}
	return chosen, nil
}

// prefers is false for the helpers that conda installs along with pip, such as setuptools, if the user has asked conda
// for nothing else. A virtual environment would not have them.
func (r *resolution) prefers(p provision) bool {
	return p.conda == "" || p.Name == "pip" || !r.isOnlyPython()
}

// preferringConda returns what an installation on top of the conda packages would have.
func (r *resolution) preferringConda(ctx context.Context, t python, pins []pin, options []string) ([]pylockEntry, error) {
	var installed []byte
	for name, p := range r.inConda {
		if r.prefers(p) {
			installed = fmt.Appendf(installed, "[[packages]]\nname = %q\nversion = %q\n", name, p.Version)
		}
	}
	constraints := r.constraints(pins, func(provision) bool { return false })
	options = slices.Concat(r.withFile(options), []string{"--find-links", fileURL(r.dir)})
	return r.compilePreferring(ctx, t, string(installed), r.lines, constraints, options...)
}

// solveWheels returns a wheel of each package, or else its source archive or repository.
func (p *Project) solveWheels(
	ctx context.Context, e *packages.Environment, requirements, constraints []string, options ...string,
) ([]choice, error) {
	target := pythonOf(e)
	if err := p.openSolver(ctx, target); err != nil {
		return nil, err
	}
	entries, err := p.compile(ctx, target, requirements, constraints, options...)
	if err != nil {
		return nil, err
	}
	return p.choicesIn(entries, target)
}

var failedMetadata = lazyregexp.New("Failed to (?:download and )?build\\s+`([\\w.-]+)(?:==([^`]+))?")

// compile runs the solver of uv, after openSolver.
func (p *Project) compile(
	ctx context.Context, t python, requirements, constraints []string, options ...string,
) ([]pylockEntry, error) {
	return p.compilePreferring(ctx, t, "", requirements, constraints, options...)
}

const pylockStart = "lock-version = \"1.0\"\ncreated-by = \"consort\"\n"

// compilePreferring prefers the versions in some entries of a pylock.toml.
func (p *Project) compilePreferring(
	ctx context.Context, t python, preferred string, requirements, constraints []string, options ...string,
) ([]pylockEntry, error) {
	dir, err := p.scratch()
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	in := filepath.Join(dir, "requirements.txt")
	limits := filepath.Join(dir, "constraints.txt")
	for file, lines := range map[string][]string{in: requirements, limits: constraints} {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			return nil, err
		}
	}

	if len(requirements) > 0 || p.list.File == "" { // uv warns of an empty file
		options = append([]string{in}, options...)
	}
	if len(constraints) > 0 {
		options = slices.Concat(options, []string{"--constraints", fileURL(limits)})
	}
	output := filepath.Join(dir, "pylock.toml") // uv prefers the versions in its output file
	args := append([]string{
		"pip", "compile", "--no-header", "--output-file", output,
		"--python-version=" + t.version, "--python-platform=" + t.platform(),
	}, options...)
	out, err := withFittingPython(ctx, p, func() ([]byte, error) {
		if err := os.WriteFile(output, []byte(pylockStart+cmp.Or(preferred, "packages = []\n")), 0o600); err != nil {
			return nil, err
		}
		return p.uv(ctx, noCompilers, args...)
	})
	if err != nil && strings.Contains(err.Error(), noCompiler) { // some backends compile for the metadata
		out, err = p.uv(ctx, nil, args...)
	}
	if err == nil {
		entries, err := parsePylock(out)
		for i := range entries {
			entries[i].resolvePaths(dir)
		}
		return entries, err
	}
	if isOfNetwork(err) {
		return nil, err
	}
	if m := failedMetadata.FindStringSubmatch(err.Error()); m != nil {
		failure := p.cannotBuild(m[1], err)
		if m[2] != "" {
			failure.name = m[1]
			failure.version = m[2]
		}
		return nil, failure
	}
	if strings.Contains(err.Error(), noSolution) {
		return nil, &conflict{err.Error()}
	}
	return nil, err
}
