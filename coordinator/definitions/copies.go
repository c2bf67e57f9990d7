package definitions

import (
	"context"
	"time"

	"consort/coordinator/state"
	"consort/shared/retry"
)

// KeepCopies fetches the files of all definitions from other nodes, until ctx ends. Without its definition, a job cannot
// even be read or aborted. So these files must be here before their node is away.
func (s *Service) KeepCopies(ctx context.Context) {
	for copied := uint64(0); ctx.Err() == nil; _ = retry.Sleep(ctx, time.Second) {
		if version := s.state.DefinitionsVersion(); version != copied && s.openAll(ctx) {
			copied = version
		}
	}
}

// openAll opens each file, which fetches it if it is missing. It reports whether all are here.
func (s *Service) openAll(ctx context.Context) bool {
	var all []*state.Definition
	err := s.state.View(func(v *state.View) (err error) {
		all, err = v.AllDefinitionVersions()
		return err
	})
	complete := err == nil
	for _, d := range all {
		for _, f := range d.Files {
			if ctx.Err() != nil {
				return false
			}
			file, err := s.files.Open(f.Sha256)
			complete = err == nil && file.Close() == nil && complete
		}
	}
	return complete
}
