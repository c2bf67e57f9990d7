package sites

import (
	"fmt"
	"time"

	"consort/coordinator/state"
	"consort/shared/definition"
)

// SuspectedNodes describes the nodes that may be broken, for the site's administrator.
func (s *Status) SuspectedNodes() (all []string) {
	for _, suspect := range s.Suspects {
		all = append(all, suspect.Text())
	}
	return all
}

// NodeNotice informs a user that an attempt has failed on a node which its site suspects. It is empty for all other
// attempts, and for nil.
func (s *Service) NodeNotice(a *state.Attempt) string {
	const margin = time.Minute // the clocks of a site's machines differ
	class := definition.Class(a.GetClass())
	if class != definition.ClassDefinition && class != definition.ClassSiteTransient {
		return ""
	}
	for _, suspect := range s.cfg.Presence.Status(a.Site).Suspects {
		if suspect.Node == a.Facts.GetNode() && a.Facts.GetEndedUs() >= suspect.Since.Add(-margin).UnixMicro() {
			return fmt.Sprintf("the node %s of site %s may be broken: jobs fail there while similar jobs succeed "+
				"elsewhere. This job may succeed if you run it again", suspect.Node, a.Site)
		}
	}
	return ""
}
