package solve

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path"
	"strings"
	"testing"

	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

var carry = flag.Bool("carry", false, "write carried.json with what conda-forge has today")

// TestCarry is no test, but a step of a release. It needs conda-forge.
func TestCarry(t *testing.T) {
	if !*carry {
		t.Skip("needs -carry")
	}
	cache := t.TempDir()
	var all []carriedSolution
	for _, platform := range []string{packages.X86, packages.ARM} {
		for minor := 15; minor >= 10; minor-- {
			all = appendSolution(t, all, cache, platform, installerSpec, uvSpec, "pip", fmt.Sprint("python=3.", minor))
		}
		all = appendSolution(t, all, cache, platform, uvSpec)
	}

	text, _ := json.Marshal(all)
	lines := strings.NewReplacer(`{"Platform"`, "\n"+`{"Platform"`, `{"Name"`, "\n\t"+`{"Name"`, `"Distributions":[{"Name"`,
		`"Distributions":[{"Name"`).Replace(string(text))
	if err := os.WriteFile("carried.json", []byte(lines+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

// appendSolution leaves out what the channel does not have.
func appendSolution(t *testing.T, all []carriedSolution, cache, platform string, specs ...string) []carriedSolution {
	p := &Project{
		Cache: cache, Note: func(string) {}, paths: map[string]string{},
		Bundle: &definition.Bundle{Definition: &definition.Definition{Packages: new(packages.Table)}},
		list:   &wanted.List{Channels: []string{carriedChannel}},
	}
	e := &packages.Environment{Platform: platform, Glibc: fmt.Sprint("2.", oldestGlibc)}
	chosen, err := p.solveConda(t.Context(), e, nil, specs...)
	solution := carriedSolution{Platform: platform}
	for _, c := range chosen {
		if c.Name == installer {
			c.Kind = packages.Installer
		}
		if err = p.download(t.Context(), &c); err == nil {
			_, err = p.add(e, c.Package)
		}
		if err != nil {
			break
		}
		known := p.solvedOf(c)
		known.Glibc = 0
		solution.Packages = append(solution.Packages, carriedPackage{known, path.Base(path.Dir(c.url)), *p.inspected(c.SHA256)})
	}
	if err != nil {
		t.Logf("no solution of %v for %s: %v", specs, platform, err)
		return all
	}
	return append(all, solution)
}
