package lists

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"consort/shared/config"
	"consort/shared/lazyregexp"
)

var errNoPixi = errors.New(`a pixi project needs the program pixi on this machine. Install it with "brew install pixi" ` +
	`or "conda install -c conda-forge pixi", and put it into your PATH`)

func (p *Project) isOfPixi(file string) bool {
	if path.Base(file) != pyprojectFile {
		return path.Base(file) == pixiFile
	}
	m, err := p.readManifest(file)
	return err == nil && m.Tool.Pixi != nil
}

func (p *Project) pixi(ctx context.Context, manifest string, args ...string) ([]byte, error) {
	for _, name := range []string{pixiTool, os.Getenv("PIXI_EXE"), config.ExpandHome("~/.pixi/bin/pixi")} {
		if program, err := exec.LookPath(name); err == nil {
			return p.run(ctx, manifest, program, append(args, "--manifest-path", p.local(manifest))...)
		}
	}
	return nil, errNoPixi
}

func (p *Project) pixiEnvironment(ctx context.Context, manifest string, options ...string) (*environment, error) {
	args := slices.Concat([]string{"workspace", "export", "conda-environment"}, options, p.Launcher.optionsFor(pixiTool))
	out, err := p.pixi(ctx, manifest, args...)
	if err != nil {
		return nil, err
	}
	e := new(environment)
	return e, yaml.Unmarshal(out, e)
}

var (
	lockedByPixi      = lazyregexp.New(`^(\S+) ==(\S+) (\S+)$`)
	activationScripts = lazyregexp.New(`activation(\][^[]*\n\s*|\.)scripts\s*=\s*\[([^]]*)`)
	shellScript       = lazyregexp.New(`["']([^"']+\.(?:ba)?sh)["']`)
	pixiRoot          = lazyregexp.New(`\$(PIXI_PROJECT_ROOT\b|\{PIXI_PROJECT_ROOT\})`)
)

func (p *Project) exportPixi(ctx context.Context, source Source) (*environment, error) {
	e, err := p.pixiEnvironment(ctx, source.manifest, "--platform", p.Platform)
	if err != nil {
		return nil, err
	}
	if source.File != source.manifest {
		locked, err := p.lockedByPixi(ctx, source.manifest)
		if err != nil {
			return nil, err
		}
		if p.Launcher.has("--frozen") {
			e.Dependencies = nil
		}
		e.Dependencies = append(withoutPipSources(e.Dependencies), locked...) // see exportUV
	}

	for _, listed := range activationScripts.FindAllStringSubmatch(p.text(source.manifest), -1) {
		for _, m := range shellScript.FindAllStringSubmatch(listed[2], -1) {
			file := nextTo(source.manifest, m[1])
			e.unmet = append(e.unmet, Unmet{Name: path.Base(file), Problem: fmt.Sprintf("a job does not run the activation "+
				"script %s; run it yourself: consort run --packages %s bash -c 'source %[1]s && COMMAND'", file, source.manifest)})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(e.Variables)) {
		e.Variables[name] = pixiRoot.ReplaceAllString(e.Variables[name], path.Dir(source.manifest))
		if strings.Contains(e.Variables[name], "$") {
			e.unmet = append(e.unmet, Unmet{Name: name, Problem: fmt.Sprintf("the variable %s in %s refers to another "+
				"variable, which Consort cannot expand; set it with --env %[1]s=VALUE", name, source.manifest)})
			delete(e.Variables, name)
		}
	}
	return e, nil
}

// lockedByPixi returns the locked packages as "conda env export" writes them. Many projects lock only the platform of a
// laptop; package wanted recognises such a list, and keeps its versions where Linux has them.
func (p *Project) lockedByPixi(ctx context.Context, manifest string) ([]any, error) {
	var first error
	for _, platform := range []string{p.Platform, "osx-arm64", "osx-64", "win-64"} {
		e, err := p.pixiEnvironment(ctx, manifest, "--from-lockfile", "--platform", platform)
		if err != nil {
			first = cmp.Or(first, err)
			continue
		}
		for i, entry := range e.Dependencies {
			if text, isConda := entry.(string); isConda {
				e.Dependencies[i] = lockedByPixi.ReplaceAllString(text, "$1=$2=$3")
			}
		}
		return e.Dependencies, nil
	}
	if strings.Contains(first.Error(), "--from-lockfile") {
		return nil, errors.New("this version of pixi cannot export a lock file; update it with: pixi self-update")
	}
	return nil, first
}

var pipSource = lazyregexp.New(`^[-.]|[/@]`)

// withoutPipSources removes the options, paths and URLs, which the export of a lock file repeats more exactly.
func withoutPipSources(dependencies []any) []any {
	for _, entry := range dependencies {
		table, _ := entry.(map[string]any)
		if lines, isPip := table["pip"].([]any); isPip {
			table["pip"] = slices.DeleteFunc(lines, func(line any) bool {
				text, _ := line.(string)
				return pipSource.MatchString(text)
			})
		}
	}
	return dependencies
}
