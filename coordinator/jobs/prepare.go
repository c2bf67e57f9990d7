package jobs

import (
	"context"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/shared/ids"
	"consort/shared/usertext"
)

// This file has what package sweeps needs to make the jobs of rows.

// Prepare checks a request as Create does, and returns the command for its job without proposing it.
func (s *Service) Prepare(ctx context.Context, p auth.Principal, r CreateRequest) (*command.CreateJob, error) {
	body, _, err := s.prepare(ctx, p, r)
	if err != nil {
		return nil, err
	}
	body.Id = ids.NewJob(s.cfg.WallClock())
	if r.Reuse && body.After == nil {
		body.ReuseOf = s.findEarlier(p, body, maxComputedRead).GetId()
	}
	return body, nil
}

// PrepareFailed returns the command for a job that cannot run. It has the request's parameters, but no files.
func (s *Service) PrepareFailed(
	p auth.Principal, published *definitions.Published, r Request, message string,
) *command.CreateJob {
	d, planned := published.Definition, s.Plan(p, published, r)
	body := &command.CreateJob{
		Id: ids.NewJob(s.cfg.WallClock()), Owner: p.Owner(), Definition: d.Name, Version: d.Version,
		Digest: published.Record.Digest, Label: orZero(r.Label), Resources: planned.Spec.Resources,
		RunLimitSeconds: planned.RunLimitSeconds, MaxRunLimitSeconds: seconds(d.Duration.Max),
		RetentionSeconds: seconds(d.Retention.Default), MaxRetentionSeconds: seconds(d.Retention.Max),
		Retry: retryPolicy(d), CoordinatorVersion: s.cfg.Version, Run: true, Failure: usertext.Clip(message, 1000),
	}
	values, _ := d.Check(r.Parameters, false)
	for v := range values.All() {
		p := &command.Parameter{Name: v.Name, Values: v.Values}
		if !v.Default && !v.Secret && sizeOfAll(body.Parameters)+sizeOf(p) <= maxInline {
			body.Parameters = append(body.Parameters, p)
		}
	}
	return body
}

// StoreSecret stores the values of a secret parameter in an encrypted file. SecretValues reads them.
func (s *Service) StoreSecret(ctx context.Context, name string, values []string) (*command.Parameter, error) {
	return s.Encrypt(ctx, &command.Parameter{Name: name, Values: values})
}
