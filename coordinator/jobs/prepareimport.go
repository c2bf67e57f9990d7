package jobs

import (
	"context"

	"consort/coordinator/command"
	"consort/coordinator/definitions"
)

// PrepareImported returns the request of an imported job: what its definition gives each job, and values that are not
// checked. Its only input is the file of large values, if it needs one.
func (s *Service) PrepareImported(
	ctx context.Context, published *definitions.Published, parameters []*command.Parameter,
) (*command.CreateJob, error) {
	d := published.Definition
	needs, _ := d.Resources(nil)
	body := &command.CreateJob{
		Definition: d.Name, Version: d.Version, Digest: published.Record.Digest, Retry: retryPolicy(d),
		Resources:       resources(d, needs),
		RunLimitSeconds: seconds(d.Duration.Default), MaxRunLimitSeconds: seconds(d.Duration.Max),
	}
	var largeValues *command.Input
	var err error
	if body.Parameters, largeValues, err = s.moveLargeValues(ctx, parameters); largeValues != nil {
		body.Inputs = append(body.Inputs, largeValues)
	}
	return body, err
}
