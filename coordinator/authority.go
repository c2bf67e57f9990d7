package coordinator

import (
	"fmt"

	"consort/coordinator/state"
)

// checkAuthority fails if the configured authority differs from that of the cluster. It cannot change, because
// provenance identifiers begin with it.
func (s *Server) checkAuthority() error {
	_, known := s.cluster()
	if known == "" || s.cfg.Authority == known || s.cfg.Authority == defaultAuthority(s.identity.Cluster) {
		return nil
	}
	return fmt.Errorf("authority: this cluster's provenance identifiers begin with %s, which cannot change to %s; "+
		"remove the key from the configuration", known, s.cfg.Authority)
}

func defaultAuthority(cluster string) string { return "https://" + cluster + ".consort.invalid" }

// cluster returns the cluster's id and authority; the authority is empty before the cluster is made.
func (s *Server) cluster() (id, authority string) {
	_ = s.state.View(func(v *state.View) error { // it fails only once the server has stopped
		_, authority = v.Cluster()
		return nil
	})
	return s.identity.Cluster, authority
}
