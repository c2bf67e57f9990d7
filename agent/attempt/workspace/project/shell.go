package project

import (
	"cmp"
	"context"

	"consort/agent/attempt/job"
	"consort/agent/login"
	"consort/shared/definition"
)

// ownerEnvironment returns the environment with which a script starts at its owner's site, and its name for the record.
func ownerEnvironment(ctx context.Context, j *job.Job, own *definition.ScriptSite) (_ *login.Environment, name string, _ error) {
	if own.HasShell() {
		found, err := readShell(j, own.InPlace)
		return found, "the environment of the submitting shell", err
	}

	found, err := login.Read(ctx, !own.ExportNone || own.Slurm != nil)
	if err != nil {
		return nil, "", cmp.Or[error](context.Cause(ctx), job.Failf(definition.ClassSiteConfig, "site %s: %v", j.Site, err))
	}
	return found, "login environment", nil
}

func readShell(j *job.Job, place *definition.InPlace) (found *login.Environment, _ error) {
	content, err := j.Shells.Read(place.Number, place.Shell)
	if err == nil {
		found, err = login.ParseShell(content)
	}
	if err == nil {
		return found, nil
	}

	advice := "Repeat your consort sbatch command"
	if j.Lease.Row != "" {
		advice += " with --name and the name of this array"
	}
	return nil, job.Failf(definition.ClassDefinition, "site %s: the job did not start, because the file with the "+
		"environment of your shell is missing or unreadable. %s. The cause: %v", j.Site, advice, err)
}
