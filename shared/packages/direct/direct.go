// Package direct finds the direct dependencies of a code among the packages of its lock, for a citation. A lock does not
// mark them, and its text cannot change, because the digest of a script covers it.
package direct

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// Code is a code or script with a lock.
type Code struct {
	*definition.Definition
	ReadList   wanted.ReadFile // by a path such as Packages.From
	ReadSource wanted.ReadFile // by one of Files
}

// Packages returns the locked packages that the code's list names or its sources import: languages first, and then by
// name. isListed is false if only the imports could be used, because the list is unavailable or frozen.
func (c Code) Packages() (found []packages.Package, isListed bool) {
	environment := &c.Lock.Environments[0]
	if environment.IsImage() {
		return nil, true
	}

	listed, isListed := c.listed(environment.Packages)
	isDirect := c.imported()
	for _, name := range slices.Concat(listed, c.Definition.Packages.Conda, c.Definition.Packages.Pip) {
		isDirect[packages.Normal(packages.NameIn(name))] = true
	}

	for _, p := range environment.Packages {
		isNamed := isDirect[packages.Normal(p.Name)] || p.Python != "" && isDirect[p.Python]
		isNamedByPath := p.Source != ""
		if p.Kind == packages.Installer || p.IsForBuild() || slices.Contains(installers, p.Name) {
			continue
		}
		if isNamed || isNamedByPath {
			p.Name = nameOf(p)
			found = append(found, p)
		}
	}
	slices.SortStableFunc(found, func(a, b packages.Package) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(found, func(a, b packages.Package) bool { return a.Name == b.Name }), isListed
}

// installers are in many lists, but compute nothing.
var installers = []string{"pip", "setuptools", "wheel", "uv"}

var languages = map[string]string{"python": "Python", "r-base": "R", "julia": "Julia"}

// nameOf returns one name for both matplotlib and matplotlib-base. Only languages have capitals, so they sort first.
func nameOf(p packages.Package) string {
	return cmp.Or(languages[p.Name], strings.ToLower(strings.TrimSuffix(p.Name, "-base")))
}

// listed returns the requirements in the file of Packages.From that a person has chosen.
func (c Code) listed(locked []packages.Package) (texts []string, isComplete bool) {
	from := c.Definition.Packages.From
	next := func(name string) string { return path.Join(path.Dir(from), name) }
	switch {
	case from == "":
		return nil, true
	case path.Base(from) == "uv.lock":
		return c.inManifest(next("pyproject.toml"))
	case path.Base(from) == "pixi.lock":
		return c.inManifest(next("pixi.toml"), next("pyproject.toml"))
	case path.Ext(from) == ".toml":
		return c.inManifest(from)
	}

	if stem, isText := strings.CutSuffix(from, ".txt"); isText { // pip-compile may have written it
		if texts, isComplete := c.inList(stem+".in", locked); isComplete {
			return texts, true
		}
	}
	return c.inList(from, locked)
}

func (c Code) inList(file string, locked []packages.Package) (texts []string, isComplete bool) {
	list, err := wanted.OfFile(file, c.ReadList)
	if isFrozen(list.Conda, locked, packages.Conda) {
		return nil, false
	}

	chosen := list.Conda
	isPipFrozen := isFrozen(list.Pip, locked, packages.Wheel)
	if !isPipFrozen {
		chosen = append(chosen, list.Pip...)
	}
	for _, r := range chosen {
		texts = append(texts, r.Text)
	}
	return texts, err == nil && !isPipFrozen
}

// isFrozen recognises the output of "pip freeze" or "conda env export": it pins most of the locked packages of its kind.
// A person pins only a few, and leaves their dependencies to the solver.
func isFrozen(list []wanted.Requirement, locked []packages.Package, kind string) bool {
	const fewest = 5
	pinned := 0
	for _, r := range list {
		version, _, _ := strings.Cut(r.Text, ";")
		if r.Preferred != "" || strings.Contains(version, "=") && !strings.ContainsAny(version, "<>~*") {
			pinned++
		}
	}

	all := 0
	for _, p := range locked {
		if p.Kind == kind {
			all++
		}
	}
	return pinned >= fewest && 3*pinned > 2*all
}
