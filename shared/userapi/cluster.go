package userapi

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// clusterTimeout is how long a change of the cluster may take. Nodes may first hash their states, or copy files.
const clusterTimeout = time.Hour

// Cluster is the answer to GET /api/v1/cluster: the coordinators, as one of them sees them. It needs no leader.
type Cluster struct {
	ID       string   `json:"id"`
	SeenBy   string   `json:"seenBy"` // id of the node that answers
	Level    uint32   `json:"level"`  // feature level
	Nodes    []Node   `json:"nodes"`
	Files    *Files   `json:"files" jsonschema:"nullable"` // null while they are counted for the first time
	Problems []string `json:"problems"`                    // of nodes and files, in sentences
	// Attention has these problems and those of sites, backups, certificates and mail, the worst first.
	Attention []Attention `json:"attention"`
	// Notes are facts that an operator should know, but which cause no alert, such as "No backup yet".
	Notes []string `json:"notes,omitempty"`
}

// Node is a member of the cluster. If it does not answer, the values are those of its last answer.
type Node struct {
	ID        string   `json:"id"`
	Address   string   `json:"address"` // for other nodes
	URL       string   `json:"url"`     // for clients
	Leader    bool     `json:"leader"`
	Voter     bool     `json:"voter"`
	Reachable bool     `json:"reachable"`
	Contact   *float64 `json:"contact" jsonschema:"nullable"` // seconds since its last answer; null: none since the start of SeenBy
	Applied   uint64   `json:"applied"`                       // index of the last entry in its state
	Version   string   `json:"version"`
	Level     uint32   `json:"level"` // the highest feature level that it knows
	Free      uint64   `json:"free"`  // bytes on its disk
	Clock     float64  `json:"clock"` // seconds by which its clock is ahead of that of SeenBy
}

// Files is a count of the stored files.
type Files struct {
	Store    string       `json:"store"`   // kind and settings of the file store
	Counted  time.Time    `json:"counted"` // when the count began
	Total    int          `json:"total"`
	Bytes    int64        `json:"bytes"`    // of one copy of each
	Copying  int          `json:"copying"`  // safe, but with fewer copies than wanted
	Moving   int          `json:"moving"`   // safe on the disks of the nodes, and not yet in the object store
	Unsafe   int          `json:"unsafe"`   // only one node that answers has them
	Away     int          `json:"away"`     // they cannot be read now
	Lost     int          `json:"lost"`     // no intact copy exists
	Examples []UnsafeFile `json:"examples"` // up to ten, the worst first
}

// UnsafeFile is a stored file that is not safe.
type UnsafeFile struct {
	SHA256    string `json:"sha256"`
	Size      int64  `json:"size"`
	Condition string `json:"condition"`     // unsafe, away or lost
	Job       string `json:"job,omitempty"` // one that has the file
}

// RemoveNode is the optional body of DELETE /api/v1/cluster/nodes/NODE.
type RemoveNode struct {
	Force bool `json:"force"` // also if files would be lost or not safe
}

// InviteNode is the body of POST /api/v1/cluster/invitations.
type InviteNode struct {
	LifeSeconds int64 `json:"lifeSeconds,omitempty"` // default: an hour
}

// NodeInvitation lets one node join the cluster.
type NodeInvitation struct {
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
}

// Transfer is the body of POST /api/v1/cluster/transfer, and its answer.
type Transfer struct {
	Node string `json:"node,omitempty"` // id or address of the new leader; default: any other voter
}

// Upgrade is the answer to POST /api/v1/cluster/upgrade.
type Upgrade struct {
	Before uint32 `json:"before"`
	Level  uint32 `json:"level"`
}

// Comparison is the answer to POST /api/v1/cluster/verify.
type Comparison struct {
	Index uint64     `json:"index"` // of the entry after which the states were hashed
	Equal bool       `json:"equal"` // all members have answered, with the same hash
	Nodes []NodeHash `json:"nodes"`
}

// NodeHash is the hash of a node's state, or why it is missing.
type NodeHash struct {
	ID      string `json:"id"`
	Hash    string `json:"hash,omitempty"`
	Differs bool   `json:"differs"` // from that of most nodes
	Problem string `json:"problem,omitempty"`
}

// Cluster returns the status of the coordinators.
func (c *Client) Cluster(ctx context.Context) (*Cluster, error) {
	status := new(Cluster)
	return status, c.getJSON(ctx, "/cluster", nil, status)
}

// InviteNode creates an invitation for a new coordinator.
func (c *Client) InviteNode(ctx context.Context, body InviteNode) (*NodeInvitation, error) {
	return postCluster[NodeInvitation](ctx, c, "invitations", body)
}

// RemoveNode removes a coordinator, named by its id or address.
func (c *Client) RemoveNode(ctx context.Context, node string, force bool) error {
	r, err := c.jsonRequest(http.MethodDelete, "/cluster/nodes/"+url.PathEscape(node), RemoveNode{force}, nil)
	if err != nil {
		return err
	}
	r.stallAfter = clusterTimeout
	return c.do(ctx, r)
}

// Transfer makes another coordinator the leader.
func (c *Client) Transfer(ctx context.Context, node string) (*Transfer, error) {
	return postCluster[Transfer](ctx, c, "transfer", Transfer{node})
}

// Upgrade raises the feature level to the highest that the coordinators know.
func (c *Client) Upgrade(ctx context.Context) (*Upgrade, error) {
	return postCluster[Upgrade](ctx, c, "upgrade", nil)
}

// CompareStates compares the states of all coordinators.
func (c *Client) CompareStates(ctx context.Context) (*Comparison, error) {
	return postCluster[Comparison](ctx, c, "verify", nil)
}

// postCluster sends a request that does no harm if it is repeated.
func postCluster[A any](ctx context.Context, c *Client, action string, body any) (*A, error) {
	answer := new(A)
	r, err := c.jsonRequest(http.MethodPost, "/cluster/"+action, body, answer)
	if err != nil {
		return nil, err
	}
	r.repeatable, r.stallAfter = true, clusterTimeout
	return answer, c.do(ctx, r)
}

// AllClear is the heading of an AttentionList without problems. It must not contradict the notes below it.
func AllClear(notes []string) string {
	if len(notes) > 0 {
		return "Everything works, but there is something to do"
	}
	return "Nothing needs your attention"
}
