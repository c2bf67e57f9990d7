package solve

import (
	"context"
	"errors"
	"slices"

	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// addExtra replaces the shared lock by one that has the same versions, and also the packages of Extra.
func (p *Project) addExtra(ctx context.Context) error {
	shared := p.Bundle.Definition.Lock.All()
	var missing []wanted.Requirement
	for _, name := range p.Extra {
		if !slices.ContainsFunc(shared, func(pkg packages.Package) bool { return pkg.Is(name) }) {
			missing = append(missing, wanted.Requirement{Text: name, Where: "added for this command"})
		}
	}
	if len(missing) == 0 || p.Bundle.Definition.Packages.Image != "" {
		return nil
	}
	path := p.cachedLock([]any{shared, p.Extra})
	if lock := readLock(path); lock != nil && p.update == nil {
		return p.useLock(lock)
	}

	p.update = nil
	var problems []error
	for _, list := range listsWith(*p.list, shared, missing) {
		p.list = &list
		err := p.renew(ctx, path)
		if err == nil {
			return nil
		}
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}

// listsWith returns the two ways to add packages to a locked list. The way by which the list gets its own comes first.
func listsWith(list wanted.List, locked []packages.Package, more []wanted.Requirement) []wanted.List {
	list.Notes = nil
	usesIndex := false
	for _, pkg := range locked {
		if pkg.IsFromPip() && pkg.Source == "" {
			list.Constraints = append(list.Constraints, wanted.Requirement{Text: pkg.Name + "==" + pkg.Version})
			usesIndex = true
		}
	}

	fromConda := list
	fromConda.Conda = slices.Concat(list.Conda, more)
	fromPip := list
	fromPip.Pip = slices.Concat(list.Pip, more)
	if usesIndex || list.UV != nil {
		return []wanted.List{fromPip, fromConda}
	}
	return []wanted.List{fromConda, fromPip}
}
