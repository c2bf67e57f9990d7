package slurm

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/shared/lazyregexp"
)

// mayPass matches what --test-only also says about a request that Slurm would accept, and let wait.
var mayPass = lazyregexp.New(`(?i)nodes are busy|node configuration is not available|accounting/QOS policy|time limit is invalid`)

// TryScript asks sbatch --test-only about a request, and returns its words. isRefused is false if a submit might succeed.
func (s *System) TryScript(ctx context.Context, script batch.JobScript) (words string, isRefused bool, _ error) {
	f, err := os.CreateTemp("", "consort-trial-")
	if err != nil {
		return "", false, err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString("#!/bin/sh\n" + strings.Join(script.Header, "\n") + "\ntrue\n")
	if err := errors.Join(err, f.Close()); err != nil {
		return "", false, err
	}

	script.Overrides = slices.Concat(script.Overrides, []string{"--test-only"})
	a := s.runAsOwner(ctx, &script, f.Name())
	isRefused = a.Err != nil && errors.Is(scriptError(a, true), batch.ErrRejected) && !mayPass.MatchString(a.Message)
	return a.Message, isRefused, nil
}
