package project

import (
	"cmp"
	"context"
	"path/filepath"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// Script has the steps of the preparation that all scripts share.
type Script struct {
	workspace.Defaults
	*job.Job
	stager *inputs.Stager
}

// NewScript returns these steps for the job of a stager.
func NewScript(stager *inputs.Stager) Script { return Script{Job: stager.Job, stager: stager} }

// Fill places the files that were sent with a script, and gives it the account of its owner at a personal site. uses
// is what else the record must name as used at the site.
func (s Script) Fill(ctx context.Context, b *definition.Bundle, site *job.Permission, uses ...string) (*workspace.Filled, error) {
	d := b.Definition
	scope := script.Scope{Federation: s.ClusterID, Owner: s.Lease.Owner, Digest: s.Lease.Definition.Digest}
	check := func(sent []siteapi.Parameter) error { return checkSecrets(d, scope, sent) }
	empty, err := workspace.Create(ctx, s.Job, b, site, scriptNest(d.Script), check)
	if err != nil {
		return nil, err
	}
	empty.Facts.Files = cmp.Or(empty.Facts.Files, new(siteapi.AttemptFiles))
	if empty.Facts.SiteFiles, err = describeSiteFiles(ctx, s.Job, d.OwnSite()); err != nil {
		return nil, err
	}
	if err := useAccount(ctx, empty, uses); err != nil {
		return nil, err
	}

	filled, err := empty.Fill(ctx, s.stager)
	if err != nil {
		return nil, err
	}
	for _, paths := range filled.Given.Inputs { // they become relative to where the script starts
		for i := range paths {
			paths[i], _ = filepath.Rel("/"+d.Script.Directory, "/"+paths[i]) // both are absolute
		}
	}
	return filled, nil
}

// Describe makes the command of a script. start is the path of its directory as the code sees it, from work/.
func (s Script) Describe(filled *workspace.Filled, start string) (*workspace.Ready, error) {
	d := filled.Bundle.Definition
	r, err := filled.Describe(secretsText(d.Script, filled.Given.Values))
	if err != nil {
		return nil, err
	}
	if d.OwnSite().Name != "" {
		for i := range r.Argv {
			r.Argv[i] = s.WithHome(r.Argv[i])
		}
	}
	if err := spoolScript(s.Job, r.Bundle, r.Argv); err != nil {
		return nil, err
	}

	r.Exports = exportVariables(d.Script)
	r.Enter = enterCommand(r, start)
	return r, nil
}

// StartAfresh ends the preparation of a script that continues no earlier work.
func StartAfresh(r *workspace.Ready) error {
	now, err := r.Now()
	if err != nil {
		return err
	}
	if err := r.Date(workspace.InputTimeBefore(now)); err != nil {
		return err
	}
	return job.PreparationFailure(spreadAbove(r))
}
