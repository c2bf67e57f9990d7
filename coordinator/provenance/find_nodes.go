package provenance

import (
	"context"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/prov"
)

// Knows reports whether p can ask for the provenance of a node. A graph also has other nodes, such as the owner of a
// shared job. It is for the nodes of a graph that was just read, so it does not wait for the log again.
func (s *Service) Knows(ctx context.Context, p auth.Principal, n prov.QName) bool {
	if ctx.Err() != nil {
		return false
	}
	err := s.cfg.State.View(func(v *state.View) error {
		_, err := s.findTarget(v, p, n.String())
		return err
	})
	return err == nil
}
