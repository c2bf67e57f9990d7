package cluster

import (
	"context"
	"fmt"

	"consort/coordinator/auth"
	"consort/coordinator/replica"
)

// transfer asks that To leads. If To is empty, it asks that From does not.
type transfer struct{ From, To string }

// Transfer makes another node the leader: the named one, or any. It returns its id when it leads.
func (s *Service) Transfer(ctx context.Context, p auth.Principal, node string) (leader string, err error) {
	if err := s.cfg.Guard.Allow(p, auth.ManageCluster, auth.Cluster); err != nil {
		return "", err
	}
	t := transfer{From: s.cfg.Replica.Status().LeaderID}
	if node != "" {
		if t.To, err = s.findMember(node); err != nil {
			return "", err
		}
	}
	return s.transfer(ctx, t)
}

func (s *Service) transferAsLeader(ctx context.Context, t transfer) (string, error) {
	if self := s.cfg.Self.Id; t.To == self || t.To == "" && t.From != self {
		return self, nil
	}
	return "", s.passOn(ctx, s.askAll(ctx), t.To)
}

// passOn transfers the leadership. After success it returns ErrNotLeader, so that the call continues at the new leader.
func (s *Service) passOn(ctx context.Context, nodes []node, wanted string) error {
	to, err := successor(nodes, s.cfg.Self.Id, wanted)
	if err == nil {
		err = s.cfg.Replica.Transfer(ctx, to.Member)
	}
	if err != nil {
		return err
	}
	return replica.ErrNotLeader
}

// successor returns the wanted node if it can lead. Without a wish, it returns the one with the newest state that can.
func successor(nodes []node, leader, wanted string) (best *node, err error) {
	reason := "the cluster has no other node"
	for i, n := range nodes {
		if n.ID == leader || wanted != "" && n.ID != wanted {
			continue
		}
		if problem := n.problem(); problem != "" {
			reason = fmt.Sprintf("node %s cannot lead: %s", n.ID, problem)
		} else if best == nil || n.Applied > best.Applied {
			best = &nodes[i]
		}
	}
	if best == nil {
		return nil, refuse("%s", reason)
	}
	return best, nil
}
