package cli

import (
	"context"

	account "consort/agent/login"
)

// loginVariables returns the variables that an agent in this account would give to a job, or nil.
func loginVariables(ctx context.Context) map[string]string {
	e, err := account.Read(ctx, true)
	if err != nil { // the job reports that
		return nil
	}
	return e.Variables
}
