package attempt

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/client"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// parametersWithSecrets returns the lease's parameters with the values of the secret ones. The agent fetches these
// values each time, and writes them to jobdir.SecretsFile only.
func (a *Attempt) parametersWithSecrets(ctx context.Context, d *definition.Definition) ([]siteapi.Parameter, error) {
	isSecret := func(p siteapi.Parameter) bool { return p.Secret }
	if !slices.ContainsFunc(a.Lease.Parameters, isSecret) {
		return a.Lease.Parameters, nil
	}
	secrets, err := a.rt.Client.Secrets(ctx, a.Ref())
	if client.IsFinal(err) && !client.IsStale(err) {
		return nil, job.Failf(definition.ClassTransfer,
			"the coordinators refused to send the job's secret parameters to site %s: %v", a.rt.Site, err)
	}
	if err != nil {
		return nil, err
	}

	if d.Script != nil {
		scope := script.Scope{Federation: a.rt.ClusterID, Owner: a.Lease.Owner, Digest: a.Lease.Definition.Digest}
		if err := checkSecrets(d, scope, secrets); err != nil {
			return nil, err
		}
	}
	return append(slices.DeleteFunc(slices.Clone(a.Lease.Parameters), isSecret), secrets...), nil
}

// deleteSecrets deletes the values of secret parameters after the end of the code.
func (a *Attempt) deleteSecrets() {
	if err := a.Dir.DeleteSecrets(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.Logger.Error("cannot delete the secret parameters of an ended job",
			"file", a.Dir.MetaFile(jobdir.SecretsFile), "error", err)
	}
}
