// Package failover chooses the coordinator to which a client sends its requests. It learns the addresses of all nodes
// from their answers, and changes to another node when the current one fails. It repeats no request: only callers know
// whether that is safe.
//
// Before a change, all other addresses get a request without a token. So an address does no harm if a firewall blocks
// it, if its certificate is not trusted, or if it belongs to another cluster by now.
package failover

import (
	"encoding/json"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/shared/atomicfile"
)

// A request with any value in NodesHeader gets these headers in its answer.
const (
	ClusterHeader = "Consort-Cluster" // the id of the cluster
	NodesHeader   = "Consort-Nodes"   // the base URLs of its nodes, with spaces between them; not with errors
)

const (
	maxNodes = 16
	// choiceLife is how long after a change new processes begin with the chosen node, not with the configured one.
	choiceLife = 5 * time.Minute
)

// Servers are the addresses of one cluster. It is safe for concurrent use.
type Servers struct {
	http       *http.Client
	configured []string
	file       string
	searching  chan struct{} // a mutex; waiting for it ends with a context

	mu    sync.Mutex
	known known
}

// known is what is kept for the next process.
type known struct {
	Configured []string  `json:"configured"`
	Cluster    string    `json:"cluster"`
	Nodes      []string  `json:"nodes"`
	Current    string    `json:"current"`
	Changed    time.Time `json:"changed,omitzero"`
}

// New returns the servers for at least one configured base URL, without a final slash. What they learn is kept in a
// file, unless its name is empty. The file is only a cache, so its errors are ignored.
func New(client *http.Client, configured []string, file string) *Servers {
	s := &Servers{http: client, configured: configured, file: file, searching: make(chan struct{}, 1)}
	data, _ := os.ReadFile(file)
	if json.Unmarshal(data, &s.known) != nil || !slices.Equal(s.known.Configured, configured) {
		s.known = known{Configured: configured}
	}
	if time.Since(s.known.Changed).Abs() > choiceLife || !slices.Contains(s.All(), s.known.Current) {
		s.known.Current = configured[0]
	}
	return s
}

// Current returns the base URL for the next request.
func (s *Servers) Current() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known.Current
}

// All returns the configured and the learned base URLs.
func (s *Servers) All() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(s.configured, s.known.Nodes)
}

// Learn reads the header of an answer of one of the servers. It forgets the nodes that are not listed any more.
func (s *Servers) Learn(header http.Header) {
	listed := strings.Fields(header.Get(NodesHeader))
	if len(listed) == 0 {
		return
	}
	nodes := slices.DeleteFunc(listed[:min(len(listed), maxNodes)], func(node string) bool {
		return slices.Contains(s.configured, node) || !isAsSafe(node, s.configured[0])
	})
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)

	s.mu.Lock()
	defer s.mu.Unlock()
	cluster := header.Get(ClusterHeader)
	if !slices.Equal(nodes, s.known.Nodes) || len(nodes) > 0 && cluster != s.known.Cluster {
		s.known.Cluster, s.known.Nodes = cluster, nodes
		s.save()
	}
}

// isAsSafe reports whether a token for the configured URL may also go to a node. Without TLS, both must be on this
// machine or both elsewhere: a local address can be an encrypted tunnel, and any user can listen on a local port.
func isAsSafe(node, configured string) bool {
	n, err := url.Parse(node)
	if err != nil || n.Host == "" || n.User != nil || strings.ContainsAny(node, "?#") {
		return false
	}
	c, err := url.Parse(configured)
	return n.Scheme == "https" ||
		err == nil && n.Scheme == "http" && c.Scheme == "http" && IsLoopback(n.Hostname()) == IsLoopback(c.Hostname())
}

// IsLoopback reports whether a host name means this machine.
func IsLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

func (s *Servers) choose(server string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known.Current, s.known.Changed = server, time.Now()
	s.save()
}

// save writes the file. The caller holds mu.
func (s *Servers) save() {
	data, err := json.Marshal(s.known)
	if err == nil && s.file != "" && os.MkdirAll(filepath.Dir(s.file), 0o700) == nil {
		_ = atomicfile.Write(s.file, data, 0o600)
	}
}

// IsUnencrypted reports whether requests to a URL cross a network without encryption.
func IsUnencrypted(u *url.URL) bool { return u.Scheme == "http" && !IsLoopback(u.Hostname()) }
