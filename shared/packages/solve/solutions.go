package solve

import (
	"context"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"consort/shared/packages"
)

// The cache remembers the solutions of conda. One is used again only if the lock has exactly its packages, so that the
// solver could not answer otherwise. An edit that leaves the conda packages alone thus needs no solver.

// solved is a conda package of a solution.
type solved struct {
	Name, Version, Build, Channel, File, SHA256 string

	Glibc int `json:",omitempty"` // see Project.glibcOf
}

func (p *Project) solvedOf(c choice) solved {
	return solved{c.Name, c.Version, c.Build, c.Channel, c.File, c.SHA256, p.glibcOf[c.File]}
}

func choicesOf(solution []solved) (all []choice) {
	for _, s := range solution {
		all = append(all, choice{Package: packages.Package{
			Kind: packages.Conda, Name: s.Name, Version: s.Version, Build: s.Build, Channel: s.Channel, File: s.File,
			SHA256: s.SHA256,
		}})
	}
	return all
}

// solutionsOf returns the folder with the solutions of one question.
func (p *Project) solutionsOf(e *packages.Environment, specs []string) string {
	question := []any{e.Platform, e.Glibc, p.cudaFor(e), p.channelOptions(), slices.Sorted(slices.Values(specs))}
	return filepath.Join(p.Cache, "solutions", packages.Fingerprint(question))
}

// recall returns the earlier solution that some pins describe, or nil. Its files are in the cache.
func (p *Project) recall(e *packages.Environment, pins []pin, specs []string) []choice {
	dir := os.DirFS(p.solutionsOf(e, specs))
	names, _ := fs.Glob(dir, "*.json") // the pattern is valid
	for _, name := range names {
		var solution []solved
		text, _ := fs.ReadFile(dir, name)
		if json.Unmarshal(text, &solution) != nil {
			continue
		}

		isUnlocked := func(s solved) bool {
			return !slices.Contains(pins, pin{s.Name, s.Version, s.Build}) || p.inspected(s.SHA256) == nil
		}
		chosen := choicesOf(solution)
		if !slices.ContainsFunc(solution, isUnlocked) && keepsAll(chosen, pins) {
			for _, s := range solution {
				p.setGlibc(s.File, s.Glibc)
			}
			return chosen
		}
	}
	return nil
}

func keepsAll(solution []choice, pins []pin) bool {
	return !slices.ContainsFunc(pins, func(pin pin) bool { return pin.isBrokenBy(solution) })
}

func (p *Project) remember(e *packages.Environment, specs []string, chosen []choice) {
	var solution []solved
	for _, c := range chosen {
		solution = append(solution, p.solvedOf(c))
	}
	text, _ := json.Marshal(solution) // it has only plain values
	path := filepath.Join(p.solutionsOf(e, specs), packages.Fingerprint(solution)+".json")
	_ = writeInCache(path, string(text)) // or the list is solved again
}

// solveKeeping solves some specs, and breaks only the pins that it must.
func (p *Project) solveKeeping(ctx context.Context, e *packages.Environment, pins []pin, specs []string) ([]choice, error) {
	return keeping(pins, func(pins []pin) ([]choice, error) { return p.solveConda(ctx, e, pins, specs...) })
}

// withUV adds uv to a solution, because sites install wheels faster with it. No other package changes for its sake.
func (p *Project) withUV(ctx context.Context, e *packages.Environment, specs []string, chosen []choice) ([]choice, error) {
	if includes(chosen, "uv") {
		return chosen, nil
	}
	var fixed []pin
	for _, c := range chosen {
		fixed = append(fixed, pin{c.Name, c.Version, c.Build})
	}
	specs = append(slices.Clone(specs), uvSpec)
	more, err := keeping(p.condaPins(e.Platform), func(pins []pin) ([]choice, error) {
		return p.solveConda(ctx, e, slices.Concat(fixed, slices.DeleteFunc(slices.Clone(pins), func(pin pin) bool {
			return includes(chosen, pin.name)
		})), specs...)
	})
	if isConflict(err) {
		return chosen, nil
	}
	return more, err
}

func includes(solution []choice, name string) bool {
	return slices.ContainsFunc(solution, func(c choice) bool { return c.Name == name })
}
