//go:build !linux

package cli

import (
	"context"

	"consort/shared/userapi"
)

// No agent runs on this system, so no job gets the environment of its shell.

func (*scriptRun) offerShell(string) {}

func (*scriptRun) submitWithShell(_ context.Context, submit func() error) error { return submit() }

func (*scriptRun) releaseShell(*userapi.Sweep) {}

func (*scriptRun) noteShell(string) {}

func (*scriptRun) tidyAfterSbatch(context.Context) {}

func (*App) tidyShells(context.Context, *userapi.Client, ...string) {}
