//go:build !linux

package cli

import "context"

// loginVariables returns nil, because no agent runs on this system.
func (*scriptRun) loginVariables(context.Context) map[string]string { return nil }
