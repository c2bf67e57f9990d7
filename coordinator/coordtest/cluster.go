package coordtest

import (
	"testing"

	"consort/coordinator"
	"consort/shared/userapi"
)

// WithPeers is an option of New. Other nodes can reach the coordinator.
func WithPeers(c *coordinator.Config) { c.Cluster.Peer = "127.0.0.1:0" }

// NewCluster starts a cluster of n coordinators. The first one leads, unless the machine was too slow.
func NewCluster(t testing.TB, n int, change ...func(*coordinator.Config)) []*Node {
	t.Helper()
	nodes := []*Node{New(t, append([]func(*coordinator.Config){WithPeers}, change...)...)}
	for len(nodes) < n {
		nodes = append(nodes, nodes[0].AddNode(change...))
	}
	return nodes
}

// AddNode starts a coordinator that joins the cluster of this one.
func (n *Node) AddNode(change ...func(*coordinator.Config)) *Node {
	n.t.Helper()
	token := n.Invite()
	join := func(c *coordinator.Config) { c.Join = token }
	return New(n.t, append([]func(*coordinator.Config){WithPeers, join}, change...)...)
}

// Invite returns the token for a new node.
func (n *Node) Invite() string {
	n.t.Helper()
	invitation, err := n.API().InviteNode(n.t.Context(), userapi.InviteNode{})
	if err != nil {
		n.t.Fatal(err)
	}
	return invitation.Token
}

// API returns a client of the operator.
func (n *Node) API() *userapi.Client {
	n.t.Helper()
	c, err := userapi.New(userapi.Config{Server: n.URL, Token: Operator, HTTPClient: n.Client})
	if err != nil {
		n.t.Fatal(err)
	}
	return c
}

// Cluster returns the status of the cluster, as this node sees it.
func (n *Node) Cluster() *userapi.Cluster {
	n.t.Helper()
	status := new(userapi.Cluster)
	n.JSON(Operator, "/cluster", status)
	return status
}

// Lead makes this node the leader.
func (n *Node) Lead() {
	n.t.Helper()
	if _, err := n.API().Transfer(n.t.Context(), n.Cluster().SeenBy); err != nil {
		n.t.Fatal(err)
	}
}
