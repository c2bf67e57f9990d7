package sftpserver

import (
	"net"
	"slices"
	"sync"
	"time"

	"consort/shared/ids"
)

// maxKnownAddresses is how many addresses of sites are remembered.
const maxKnownAddresses = 10_000

// minLoginTime is the time that each connection has for its login before a new one can replace it. A login needs some
// round trips. On a slow line these take seconds.
const minLoginTime = 3 * time.Second

// connections limits the open connections of the SFTP server, so that strangers cannot keep sites out.
//
// Connections without a login have two limits: for all, and for one address, which several sites can share. At a limit,
// a new connection replaces the oldest one that had its minLoginTime. If there is none, the new one is refused. A
// connection from the address of a known site can replace one from an unknown address at any time.
type connections struct {
	max                          int // with a login
	maxPerSite                   int // with a login
	maxUnauthenticated           int
	maxUnauthenticatedPerAddress int
	now                          func() time.Time

	mu             sync.Mutex
	open           map[net.Conn]*connection
	beforeLogin    []*connection   // the oldest first
	knownAddresses map[string]bool // addresses from which a site has logged in
}

type connection struct {
	conn    net.Conn
	address string
	site    string // "" before the login
	since   time.Time
}

// add adds a connection without a login. It returns false if the connection must be refused.
func (c *connections) add(conn net.Conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	address, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	now := c.now()

	fromSameAddress := func(o *connection) bool { return o.address == address }
	fromUnknownAddress := func(o *connection) bool { return !c.knownAddresses[o.address] }
	isReplaceable := func(o *connection) bool {
		return now.Sub(o.since) >= minLoginTime || c.knownAddresses[address] && fromUnknownAddress(o)
	}

	if n, oldest := c.unauthenticated(fromSameAddress); n >= c.maxUnauthenticatedPerAddress {
		if !isReplaceable(oldest) {
			return false
		}
		c.drop(oldest)
	}
	if len(c.beforeLogin) >= c.maxUnauthenticated {
		oldest := c.beforeLogin[0]
		if _, o := c.unauthenticated(fromUnknownAddress); o != nil && isReplaceable(o) {
			oldest = o
		}
		if !isReplaceable(oldest) {
			return false
		}
		c.drop(oldest)
	}

	c.open[conn] = &connection{conn: conn, address: address, since: now}
	c.beforeLogin = append(c.beforeLogin, c.open[conn])
	return true
}

// drop closes a connection to make room for another one. The caller holds mu.
func (c *connections) drop(o *connection) {
	o.conn.Close()
	c.endWait(o)
	delete(c.open, o.conn)
}

// endWait takes a connection out of those without a login. The caller holds mu.
func (c *connections) endWait(o *connection) {
	if i := slices.Index(c.beforeLogin, o); i >= 0 {
		c.beforeLogin = slices.Delete(c.beforeLogin, i, i+1)
	}
}

// unauthenticated returns the number of connections without a login that match a condition, and the oldest of them. The
// caller holds mu.
func (c *connections) unauthenticated(matches func(*connection) bool) (n int, oldest *connection) {
	for _, o := range c.beforeLogin {
		if !matches(o) {
			continue
		}
		n++
		if oldest == nil {
			oldest = o
		}
	}
	return n, oldest
}

// login sets the site of a connection. It returns false if the site, or all sites together, have too many connections.
func (c *connections) login(conn net.Conn, site string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	all, own := 0, 0
	for _, o := range c.open {
		if o.site != "" {
			all++
		}
		if ids.SiteAccount(o.site) == ids.SiteAccount(site) {
			own++
		}
	}
	o := c.open[conn]
	if o == nil || own >= c.maxPerSite || all >= c.max {
		return false
	}

	o.site = site
	c.endWait(o)
	if len(c.knownAddresses) >= maxKnownAddresses { // this is simpler than removing the oldest
		clear(c.knownAddresses)
	}
	c.knownAddresses[o.address] = true
	return true
}

// remove closes a connection that has ended.
func (c *connections) remove(conn net.Conn) {
	conn.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endWait(c.open[conn])
	delete(c.open, conn)
}

// closeAll closes all connections.
func (c *connections) closeAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for conn := range c.open {
		conn.Close()
	}
}

// closeSite closes the connections of a site.
func (c *connections) closeSite(site string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for conn, o := range c.open {
		if o.site == site {
			conn.Close()
		}
	}
}
