package solve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/config"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// Fetch makes Path valid for some packages of the lock. A lock has no URL, so the solvers look for those that are not
// here in this author's channels and indexes. last gets each that they cannot find, and calls Keep; it may be nil.
func (p *Project) Fetch(ctx context.Context, needed []packages.Package, last func(packages.Package) error) error {
	var problems []error
	for _, e := range p.Bundle.Definition.Lock.Environments {
		var conda, wheels []packages.Package
		for _, pkg := range e.Packages {
			switch {
			case !slices.Contains(needed, pkg) || pkg.Kind == packages.Image || p.has(pkg.SHA256):
			case pkg.IsFromPip(), pkg.Kind == packages.BuildWheel:
				wheels = append(wheels, pkg)
			default:
				conda = append(conda, pkg)
			}
		}
		problems = append(problems, p.fetchConda(ctx, &e, conda), p.fetchWheels(ctx, &e, wheels))
	}
	for _, pkg := range needed {
		if p.has(pkg.SHA256) || last != nil && last(pkg) == nil {
			if info, err := os.Stat(p.Path(pkg)); err == nil && info.Size() != pkg.Size {
				return fmt.Errorf("%s has a wrong size for the package file %s; %s", packages.LockFile, pkg.File,
					p.advice("restore the lock file, or delete it", "add --update-packages"))
			}
			continue
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if i := slices.IndexFunc(problems, func(err error) bool { return errors.Is(err, ErrNoMicromamba) }); i >= 0 {
			return problems[i]
		}
		advice := p.advice(fmt.Sprintf("run: consort definition lock %s --update %s", p.Dir, pkg.Name), "add --update-packages")
		return errors.Join(append(problems, fmt.Errorf("cannot download %s (from %s) with the checksum recorded "+
			"in %s%s, %s",
			pkg.File, pkg.Channel, packages.LockFile, UpdateAdvice, advice))...)
	}
	return nil
}

// UpdateAdvice begins the last part of an error of Fetch. That part helps only somebody who may change the lock file.
const UpdateAdvice = "; to use what is available"

func (p *Project) fetchConda(ctx context.Context, e *packages.Environment, missing []packages.Package) error {
	if len(missing) == 0 {
		return nil
	}
	args, channels := []string{"--no-deps", "--no-channel-priority"}, map[string]bool{}
	for _, pkg := range missing {
		args, channels["--channel="+pkg.Channel] = append(args, pkg.Name+"=="+pkg.Version+"="+pkg.Build), true
	}
	found, err := p.solveConda(ctx, e, nil, args...)
	if isConflict(err) { // the channels may have been in the settings of the lock's author
		if again, other := p.solveConda(ctx, e, nil, slices.AppendSeq(args, maps.Keys(channels))...); other == nil {
			found, err = again, nil
		}
	}
	if half := len(missing) / 2; isConflict(err) && half > 0 { // so that only what is gone is reported
		if err := p.fetchConda(ctx, e, missing[:half]); err != nil {
			return err
		}
		return p.fetchConda(ctx, e, missing[half:])
	}
	var located []choice
	for _, c := range found {
		if i := slices.IndexFunc(missing, func(pkg packages.Package) bool { return pkg.Name == c.Name }); i >= 0 {
			located = append(located, choice{Package: missing[i], url: c.url[:strings.LastIndex(c.url, "/")+1] + missing[i].File})
		}
	}
	return errors.Join(err, p.downloadConda(ctx, e.Platform, located))
}

func (p *Project) fetchWheels(ctx context.Context, e *packages.Environment, missing []packages.Package) error {
	missing, err := p.fetchExported(ctx, e, missing)
	problems := []error{err}
	options := []string{"--no-deps"}
	if p.list.Pip == nil { // see ForLock
		options = append(options, "--only-binary=:all:")
	}
	for _, pkg := range missing {
		if pkg.Source != "" {
			continue
		}
		if pkg.Kind == packages.Archive {
			if err := p.fetchArchive(ctx, e, pkg); err != nil {
				return err
			}
			continue
		}

		get := p.getWheel
		if pkg.Kind == packages.BuildWheel {
			get = p.getBuildWheel
		}
		found, err := p.solveWheels(ctx, e, []string{pkg.Name + "==" + pkg.Version}, nil, options...)
		for i := range found {
			err = errors.Join(err, get(ctx, e, &found[i]))
		}
		if err != nil {
			return err
		}
	}
	for _, r := range p.list.Pip {
		if r.Source != "" && slices.ContainsFunc(missing, func(pkg packages.Package) bool { return !p.has(pkg.SHA256) }) {
			_, err := p.wheelOf(ctx, e, r)
			problems = append(problems, err)
		}
	}
	isLost := func(pkg packages.Package) bool { return pkg.Source != "" && !p.has(pkg.SHA256) }
	if p.list.Pip != nil && slices.ContainsFunc(missing, isLost) { // only a solution names the repository of a dependency
		_, err := p.fill(ctx, packages.Environment{Platform: e.Platform, Glibc: e.Glibc})
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}

// fetchArchive downloads a source archive of an index without opening it. uv would run its build script to learn its
// dependencies, so uv's settings state that it has none.
func (p *Project) fetchArchive(ctx context.Context, e *packages.Environment, pkg packages.Package) error {
	dir, err := p.scratch()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	settings := filepath.Join(dir, "uv.toml")
	text := fmt.Sprintf("dependency-metadata = [{ name = %q, version = %q }]\n%s", pkg.Name, pkg.Version, settingsOfUV())
	if err := os.WriteFile(settings, []byte(text), 0o600); err != nil {
		return err
	}

	// With "==1.0", uv could choose 1.0+local, to which the settings do not apply.
	found, err := p.solveWheels(ctx, e, []string{pkg.Name + "===" + pkg.Version}, nil,
		"--no-deps", "--no-binary=:all:", "--config-file", settings)
	if err != nil || len(found) == 0 {
		return err
	}
	return p.download(ctx, &choice{Package: pkg, url: found[0].url})
}

// settingsOfUV returns the user's uv.toml, which can name indexes. uv does not read it if it is given another file.
func settingsOfUV() []byte {
	dir := cmp.Or(os.Getenv("XDG_CONFIG_HOME"), os.Getenv("APPDATA"), config.ExpandHome("~/.config"))
	text, _ := os.ReadFile(cmp.Or(os.Getenv("UV_CONFIG_FILE"), filepath.Join(dir, "uv", "uv.toml"))) // most people have none
	return text
}

// ForLock prepares Fetch and Keep for the definition of a stranger. Its list is not read, because that could name indexes,
// variables with tokens, and sources whose build would run on this machine.
func (p *Project) ForLock() error {
	p.list, p.paths = new(wanted.List), map[string]string{}
	return p.chooseCache()
}
