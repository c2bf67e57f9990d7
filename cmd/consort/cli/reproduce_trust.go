package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"consort/cmd/consort/cli/reproduce"
	"consort/shared/ids"
)

// trustKey is part of the default name of a reproduction, by which the same command finds its stored sweeps.
func (r *reproduction) trustKey() any {
	return struct {
		key                 string
		trusted, unconfined bool
	}{r.run.As.Key, r.run.As.Trusted, r.run.As.Unconfined}
}

// plan plans the reproduction, with trust only for the sites of --site.
func (r *reproduction) plan(ctx context.Context) error {
	if !r.run.As.Trusted {
		return r.run.Plan(ctx)
	}

	sites, err := r.resolveSites(ctx)
	if err != nil {
		return err
	}
	r.run.As.Sites = sites
	if err := r.run.Plan(ctx); err != nil {
		return err
	}

	r.say("Your permission to run this crate would be valid only at %s.", strings.Join(sites, ", "))
	return nil
}

// resolveSites returns the full names of the sites of --site.
func (r *reproduction) resolveSites(ctx context.Context) ([]string, error) {
	wanted := &r.run.Settings.Sites
	for _, word := range *wanted {
		if !ids.ValidSite(word) {
			return nil, fmt.Errorf("--site: %q is not a valid site name or tag", word)
		}
	}

	scope, err := r.scopeOf(ctx, "")
	if err != nil {
		return nil, err
	}
	list, err := r.c.Sites(ctx)
	if err != nil {
		return nil, err
	}

	sites, err := reproduce.TrustedSites(*wanted, scope.Owner, list.Sites)
	if err != nil {
		return nil, err
	}
	for _, name := range sites {
		if ids.IsPersonal(name) && !slices.Contains(*wanted, name) { // the scheduler knows no short names
			*wanted = append(*wanted, name)
		}
	}
	return sites, nil
}
