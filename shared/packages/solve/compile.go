package solve

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// constraints keeps the version of each conda package that the list names, and of the others for which stays is true.
func (r *resolution) constraints(pins []pin, stays func(provision) bool) (lines []string) {
	for _, c := range r.list.Constraints {
		lines = append(lines, c.Text)
	}
	for _, pin := range pins {
		lines = append(lines, pin.name+"=="+pin.version)
	}
	for name, p := range r.inConda {
		if isNamed(r.list.Conda, p.conda) || isNamed(r.list.Conda, name) || stays(p) {
			lines = append(lines, name+" @ "+fileURL(p.stub))
		}
	}
	return lines
}

func (r *resolution) solve(ctx context.Context, pins []pin) ([]choice, error) {
	if slices.Contains(r.list.OnlyWheels, wanted.AllPackages) {
		if chosen, err := r.solveWith(ctx, pins, []string{onlyBinary + wanted.AllPackages}); !isConflict(err) {
			return chosen, err
		}
	}
	return r.solveWith(ctx, pins, r.options())
}

// solveWith asks uv twice: which of conda's versions cannot stay, and which files are needed besides those that stay.
func (r *resolution) solveWith(ctx context.Context, pins []pin, options []string) ([]choice, error) {
	versions, first := r.preferringConda(ctx, r.target, pins, options)
	if first != nil && !isConflict(first) {
		return nil, first
	}

	constraints := r.constraints(pins, func(p provision) bool { return cmp.Or(versions[p.Name], p.Version) == p.Version })
	chosen, err := r.solveWheels(ctx, &r.draft.Environment, r.lines, constraints, options...)
	if err != nil {
		return nil, cmp.Or(first, err)
	}
	return chosen, nil
}

// preferringConda returns the versions that an installation on top of the conda packages would have.
func (r *resolution) preferringConda(ctx context.Context, t python, pins []pin, options []string) (map[string]string, error) {
	var installed []byte
	for name, p := range r.inConda {
		installed = fmt.Appendf(installed, "%s==%s\n", name, p.Version)
	}
	file := filepath.Join(r.dir, "installed.txt") // uv prefers the versions in its output file
	if err := os.WriteFile(file, installed, 0o600); err != nil {
		return nil, err
	}

	options = slices.Concat(options, []string{"--output-file", file, "--no-annotate", "--find-links", fileURL(r.dir)})
	out, err := r.compile(ctx, t, r.lines, r.constraints(pins, func(provision) bool { return false }), options...)
	versions := map[string]string{}
	for _, word := range strings.Fields(string(out)) {
		name, version, _ := strings.Cut(word, "==")
		versions[name] = version
	}
	return versions, err
}

// solveWheels returns a wheel of each package, or else its source archive or repository.
func (p *Project) solveWheels(
	ctx context.Context, e *packages.Environment, requirements, constraints []string, options ...string,
) ([]choice, error) {
	target := pythonOf(e)
	if err := p.openTools(ctx, target); err != nil {
		return nil, err
	}
	out, err := p.compile(ctx, target, requirements, constraints, append(options, "--format=pylock.toml")...)
	if err != nil {
		return nil, err
	}
	return p.readPylock(out, target)
}

var failedMetadata = lazyregexp.New("Failed to (?:download and )?build\\s+`([\\w.-]+)(?:==([^`]+))?")

// compile runs the solver of uv, after openTools.
func (p *Project) compile(ctx context.Context, t python, requirements, constraints []string, options ...string) ([]byte, error) {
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

	if len(constraints) > 0 { // uv warns of an empty file
		options = slices.Concat(options, []string{"--constraints", fileURL(limits)})
	}
	args := append([]string{
		"pip", "compile", in, "--no-header",
		"--python-version=" + t.version, "--python-platform=" + t.platform(),
	}, options...)
	out, err := p.uv(ctx, noCompilers, args...)
	if err != nil && !p.NoBuilds && strings.Contains(err.Error(), noCompiler) { // some backends compile for the metadata
		out, err = p.uv(ctx, nil, args...)
	}
	if err == nil || isOfNetwork(err) {
		return out, err
	}
	if m := failedMetadata.FindStringSubmatch(err.Error()); m != nil {
		failure := p.cannotBuild(m[1], err)
		if m[2] != "" {
			failure.name = m[1]
			failure.version = m[2]
		}
		return nil, failure
	}
	if strings.Contains(err.Error(), "No solution found") {
		return nil, &conflict{err.Error()}
	}
	return nil, err
}

// readPylock reads the format of PEP 751.
func (p *Project) readPylock(text []byte, target python) (all []choice, err error) {
	type file struct {
		Name, URL, Path string
		Hashes          struct{ SHA256 string }
	}
	var doc struct {
		Packages []struct {
			Name, Version  string
			Wheels         []file
			Archive, Sdist file
			VCS            struct {
				Type, URL, Subdirectory string
				Commit                  string `toml:"commit-id"`
			}
		}
	}
	if err := toml.Unmarshal(text, &doc); err != nil {
		return nil, fmt.Errorf("read the output of uv: %w", err)
	}
	for _, pkg := range doc.Packages {
		if vcs := pkg.VCS; vcs.URL != "" {
			address := fmt.Sprintf("%s+%s@%s#subdirectory=%s", vcs.Type, vcs.URL, vcs.Commit, vcs.Subdirectory)
			all = append(all, choice{packages.Package{Name: pkg.Name}, strings.TrimSuffix(address, "#subdirectory=")})
			continue
		}
		best := cmp.Or(pkg.Archive, pkg.Sdist)
		name := func(f file) string { return cmp.Or(f.Name, fileName(cmp.Or(f.URL, f.Path))) }
		for _, f := range pkg.Wheels {
			if target.rank(name(f)) > target.rank(name(best)) {
				best = f
			}
		}
		if best.URL+best.Path == "" {
			return nil, &conflict{fmt.Sprintf("%s %s has no wheel for %s; %s", pkg.Name, pkg.Version, target, p.compiledAdvice())}
		}
		all = append(all, choice{url: cmp.Or(best.URL, fileURL(p.path(best.Path))), Package: packages.Package{
			Kind: packages.Wheel, Name: pkg.Name, Version: pkg.Version, Channel: fromIndex, File: name(best),
			SHA256: best.Hashes.SHA256,
		}})
	}
	return all, nil
}
