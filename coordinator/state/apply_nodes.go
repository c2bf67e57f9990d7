package state

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

// maxNodeInvitations is how many invitations are kept. A further one replaces the oldest.
const maxNodeInvitations = 100

func (t *tx) nodes() *Nodes {
	n := new(Nodes)
	t.get(keyNodes(), n)
	return n
}

func (t *tx) saveNodes(n *Nodes) *command.Result {
	t.put(keyNodes(), n)
	return new(command.Result)
}

func (t *tx) inviteNode(c *command.InviteNode) *command.Result {
	if len(c.GetTokenSha256()) != sha256.Size || c.LifeSeconds <= 0 {
		return refuse(command.Result_INVALID, "the token or the period of validity of the invitation is malformed")
	}
	n := t.nodes()
	if n.invitation(c.TokenSha256) != nil {
		return new(command.Result) // repeated
	}
	n.Invitations = append(n.Invitations[max(0, len(n.Invitations)+1-maxNodeInvitations):],
		&NodeInvitation{TokenSha256: c.TokenSha256, ExpiresUs: addSeconds(t.now, c.LifeSeconds)})
	t.audit(&AuditEntry{Action: "invite", Kind: "node"})
	return t.saveNodes(n)
}

func (t *tx) admitNode(c *command.AdmitNode) *command.Result {
	n := t.nodes()
	if problem := n.InvitationProblem(c, t.now); problem != "" {
		return refuse(command.Result_REFUSED, "%s", problem)
	}
	if invitation := n.invitation(c.TokenSha256); invitation.Node == "" {
		invitation.Node = c.Node
		t.audit(&AuditEntry{Action: "join", Kind: "node", Name: c.Node})
	}
	return t.saveNodes(n)
}

func (t *tx) saveNode(c *command.Node) *command.Result {
	if c.GetId() == "" {
		return refuse(command.Result_INVALID, "a node needs an id")
	}
	n, saved := t.nodes(), proto.CloneOf(c)
	saved.LevelSinceUs = t.now
	if before := n.Find(c.Id); before != nil && before.Level == c.Level {
		saved.LevelSinceUs = before.LevelSinceUs
	}
	if n.Restored && n.ResumedUs == 0 {
		n.ResumedUs = t.now
	}
	n.forget(c.Id)
	n.Nodes = append(n.Nodes, saved)
	return t.saveNodes(n)
}

func (t *tx) removeNode(c *command.RemoveNode) *command.Result {
	if c.GetId() == "" {
		return refuse(command.Result_INVALID, "a node needs an id")
	}
	n := t.nodes()
	if n.forget(c.Id) {
		t.audit(&AuditEntry{Action: "remove", Kind: "node", Name: c.Id})
	}
	return t.saveNodes(n)
}

// forget deletes the record of a node, and the invitation that it used. It reports whether there was one of them.
func (n *Nodes) forget(id string) bool {
	before := len(n.Nodes) + len(n.Invitations)
	n.Nodes = slices.DeleteFunc(n.Nodes, func(node *command.Node) bool { return node.Id == id })
	n.Invitations = slices.DeleteFunc(n.Invitations, func(i *NodeInvitation) bool { return i.Node == id })
	return len(n.Nodes)+len(n.Invitations) < before
}

func (n *Nodes) invitation(tokenSHA256 []byte) *NodeInvitation {
	for _, i := range n.Invitations {
		if bytes.Equal(i.TokenSha256, tokenSHA256) {
			return i
		}
	}
	return nil
}

// raiseLevel raises the feature level. It never falls.
func (t *tx) raiseLevel(c *command.FeatureLevel) *command.Result {
	if c.GetLevel() > levelOf(t.batch.meta) {
		t.level = c
		t.beginMigration(c.Level)
		t.beginCounting(c.Level)
		t.noteUpgrade(c.Level)
		t.audit(upgradeEntry(c.Level))
	}
	return new(command.Result)
}

func (t *tx) recordComparison(c *command.Comparison) *command.Result {
	n := t.nodes()
	if c.GetIndex() > n.Comparison.GetIndex() {
		n.Comparison = &command.Comparison{Index: c.Index, Differing: c.Differing, TimeUs: t.now}
	}
	return t.saveNodes(n)
}
