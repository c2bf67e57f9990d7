package htcondor

import (
	"context"
	"path/filepath"
	"strings"
)

// HiddenPaths implements batch.Hider. Where a node also submits jobs, its history has the ids of all jobs.
func (s *System) HiddenPaths(ctx context.Context) []string {
	out, err := s.runner.Query(ctx, "condor_config_val", "SPOOL")
	if dir := strings.TrimSpace(out); err == nil && filepath.IsAbs(dir) {
		return []string{dir}
	}
	return nil
}
