package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"time"

	"consort/shared/config"
)

// ClusterConfig is [cluster] of coordinator.toml. Without Peer, the node stays alone.
type ClusterConfig struct {
	Peer      string   `toml:"peer"`      // address to listen on, for other nodes
	Advertise string   `toml:"advertise"` // address at which they reach it; default: Peer
	Nodes     []string `toml:"nodes"`     // addresses to try, in addition to those that the node remembers
	URL       string   `toml:"url"`       // of this node alone, for clients; default: from HTTP and Advertise

	// Package replica has the defaults of these.
	ElectionTimeout config.Duration `toml:"election_timeout"`
	LogEntries      uint64          `toml:"log_entries"`    // kept for nodes that are behind
	SnapshotEvery   config.Size     `toml:"snapshot_every"` // bytes of log
}

// firstPlausibleYear separates a clock that was never set from one that is only wrong.
const firstPlausibleYear = 1990

func (c *Config) checkCluster() error {
	k := &c.Cluster
	timeout := time.Duration(k.ElectionTimeout)
	switch now := c.WallClock(); {
	case now.Year() < firstPlausibleYear:
		return fmt.Errorf("the clock of this host is not set: it shows %s; check NTP", now.UTC().Format(time.DateTime))
	case k.Peer == "" && (c.Join != "" || k.Advertise != "" || len(k.Nodes) > 0):
		return errNoPeer
	case k.Peer != "" && isAnyHost(cmp.Or(k.Advertise, k.Peer)):
		return fmt.Errorf("cluster.advertise: other nodes cannot connect to %s; set it to this host's name and the port",
			cmp.Or(k.Advertise, k.Peer))
	case timeout != 0 && (timeout < 100*time.Millisecond || timeout > time.Minute):
		return errors.New("cluster.election_timeout: choose a time from 100ms to 1m")
	}
	return nil
}

var errNoPeer = errors.New("cluster.peer is missing: set it to the address on which this node listens for the others")

// isAnyHost reports whether host:port means all addresses of a machine.
func isAnyHost(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "" || net.ParseIP(host).IsUnspecified()
}
