package sweeps

import (
	"errors"
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/shared/definition"
)

// RetryVersion is a version of the code with which a retry can run rows.
type RetryVersion struct {
	*definition.Definition
	Dropped []string // fixed values that it does not know, so the retry must leave them out
	Needed  []string // parameters that it requires, and that the sweep's version does not have or require
}

// RetryVersions returns the versions that a retry can name, the newest first. Of the drafts, it has only that of the
// sweep and a newer one. If there is none, whyNot is the reason.
func (s *Service) RetryVersions(sheet *Sheet) (all []RetryVersion, whyNot string, err error) {
	r, owner := sheet.Record, s.cfg.Guard.ActingFor(sheet.Record.Owner)
	switch {
	case r.Aborting && r.HasWork():
		return nil, "the sweep is being aborted; its rows can be retried when that is done", nil
	case r.Expired && len(sheet.plan.Secrets) > 0:
		return nil, secretsExpired, nil
	case sheet.Definition.OwnSite().InPlace != nil:
		return nil, inPlaceAdvice(r.Name), nil
	}

	versions := []string{r.DefinitionVersion}
	if !sheet.Definition.IsPrivate() {
		records, err := s.cfg.Definitions.Versions(owner, r.Definition)
		if err != nil {
			return nil, "", err
		}
		versions = nil
		newer := s.cfg.Definitions.Newer(owner, r.Definition, r.DefinitionVersion)
		for _, d := range records {
			if !d.IsDraft() || d.Version == r.DefinitionVersion || d.Version == newer {
				versions = append(versions, d.Version)
			}
		}
	}

	whyNot = "the owner of the sweep may no longer run its code"
	for _, version := range versions {
		published, err := s.versionOfRetry(sheet, version)
		switch {
		case errors.Is(err, command.ErrInvalid), errors.Is(err, definitions.ErrNotFound):
		case err != nil:
			return nil, "", err
		case published.Closed != "" && version == r.DefinitionVersion:
			whyNot = published.Closed
		case published.Closed == "" && sheet.fits(published.Definition):
			all = append(all, sheet.retryVersion(published.Definition))
		}
	}
	if len(all) > 0 {
		whyNot = ""
	}
	return all, whyNot, nil
}

// fits reports whether a version agrees with what a retry cannot change: the names that vary, secrets and inputs.
func (s *Sheet) fits(d *definition.Definition) bool {
	if d.Version == s.Definition.Version {
		return true
	}
	kept := slices.Clone(s.plan.Columns)
	for _, given := range s.plan.Secrets {
		kept = append(kept, given.Name)
	}
	isUnknown := func(name string) bool { return !hasName(d, name) }
	lacksSecret := func(p definition.Parameter) bool { return p.Secret && p.Required && !slices.Contains(kept, p.Name) }
	lacksInput := func(in definition.Input) bool {
		return in.Required && in.Default == "" && s.plan.Fixed[in.Name] == nil && !slices.Contains(kept, in.Name)
	}
	return !slices.ContainsFunc(kept, isUnknown) && !slices.ContainsFunc(d.Parameters, lacksSecret) &&
		!slices.ContainsFunc(d.Inputs, lacksInput)
}

func (s *Sheet) retryVersion(d *definition.Definition) RetryVersion {
	v := RetryVersion{Definition: d}
	fixed, differing := s.fixedNow()
	for _, name := range slices.Concat(s.plan.names(new(planRow)), s.changed) {
		isInUse := hasName(s.Definition, name) && (fixed[name] != nil || slices.Contains(differing, name))
		if isInUse && s.isDropped(d, name) && !slices.Contains(v.Dropped, name) {
			v.Dropped = append(v.Dropped, name)
		}
	}
	for _, p := range d.Parameters {
		if before := s.Definition.Parameter(p.Name); p.Required && (before == nil || !before.Required) {
			v.Needed = append(v.Needed, p.Name)
		}
	}
	return v
}
