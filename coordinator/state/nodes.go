package state

import "consort/coordinator/command"

// Nodes returns the records about the coordinators.
func (s *Store) Nodes() (*Nodes, error) {
	n := new(Nodes)
	return n, s.View(func(v *View) error {
		_, err := readRecord(v.txn, keyNodes(), n)
		return err
	})
}

// Find returns the record of a node, nil if there is none.
func (n *Nodes) Find(id string) *command.Node {
	for _, node := range n.Nodes {
		if node.Id == id {
			return node
		}
	}
	return nil
}

// InvitationProblem returns why a node cannot join at a time, or "" if it can.
func (n *Nodes) InvitationProblem(c *command.AdmitNode, nowUs int64) string {
	switch i := n.invitation(c.GetTokenSha256()); {
	case i == nil || i.Node != "" && i.Node != c.Node:
		return "the invitation was used already, or is unknown"
	case nowUs >= i.ExpiresUs:
		return "the invitation has expired"
	case c.Node == "" || n.Find(c.Node) != nil:
		return "the id of the node is missing, or in use"
	}
	return ""
}

// Level returns the feature level of the cluster.
func (s *Store) Level() uint32 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return levelOf(s.meta)
}

func levelOf(m *Meta) uint32 { return max(command.LevelFirst, m.Level.GetLevel()) }
