package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/cluster"
	"consort/coordinator/command"
	"consort/coordinator/gossip"
	"consort/coordinator/peer"
	"consort/shared/atomicfile"
	"consort/shared/room"
)

// peerAddress returns the host:port at which other nodes reach this one.
func (s *Server) peerAddress() string {
	host, _, _ := net.SplitHostPort(s.cfg.Cluster.Peer) // may be a name
	ip, port, _ := net.SplitHostPort(s.peers.Addr().String())
	return cmp.Or(s.cfg.Cluster.Advertise, net.JoinHostPort(cmp.Or(host, ip), port))
}

// openPort begins to accept other nodes.
func (s *Server) openPort(ctx context.Context) error {
	node, err := s.ca.EnsureNode(s.dir("pki"), s.identity.Node)
	if err != nil {
		return err
	}
	s.nodeIdentity = node
	s.port, err = peer.Listen(peer.Config{
		Open:      func(_, _ string) (net.Listener, error) { return s.peers, nil },
		Advertise: s.peerAddress(), Dial: s.cfg.Dial, TLS: node.PeerTLS(), PeerID: node.PeerID,
		Logger: s.cfg.Logger.With("part", "peer"),
	})
	if err != nil {
		return err
	}
	s.background.startLoop(func(ctx context.Context) { s.ca.KeepRenewed(ctx, s.dir("pki"), node, s.logRenewal) })
	return s.checkNoTwin(ctx)
}

func (s *Server) logRenewal(end time.Time, err error) {
	if err != nil {
		s.cfg.Logger.Error("cannot renew the certificate of this node; will try again in a day", "ends", end, "error", err)
		return
	}
	s.cfg.Logger.Info("the certificate of this node is renewed", "ends", end)
}

// checkNoTwin fails if this node has a new address and still runs at the old one. Both would have the same vote.
func (s *Server) checkNoTwin(ctx context.Context) error {
	records, err := s.state.Nodes()
	old := records.Find(s.identity.Node).GetPeer()
	if old != "" && old != s.peerAddress() && cluster.Runs(ctx, s.port, peer.At(s.identity.Node, old)) {
		return fmt.Errorf("%s is a copy of the data directory of node %s, which runs at %s; a new node needs an "+
			"empty directory and --join", s.cfg.Dir, s.identity.Node, old)
	}
	return err
}

func (s *Server) startGossip(context.Context) (err error) {
	if s.cfg.Cluster.Peer == "" {
		return nil
	}
	s.gossip, err = gossip.Start(gossip.Config{
		Cluster: s.identity.Cluster, Node: s.identity.Node, Port: s.port, Key: s.secret.Key("gossip"),
		Expected: s.expectedAddresses, Logger: s.cfg.Logger.With("part", "gossip"),
	})
	return err
}

// expectedAddresses returns the host:port of the other members, and those in the configuration.
func (s *Server) expectedAddresses() []string {
	all := slices.Clone(s.cfg.Cluster.Nodes)
	for _, m := range s.replica.Others() {
		all = append(all, m.Address)
	}
	if len(s.replica.Members()) == 0 && s.invitation != nil {
		all = append(all, s.invitation.Addresses...)
	}
	return slices.Compact(slices.Sorted(slices.Values(all)))
}

// buildNodes creates the service for the cluster itself.
func (s *Server) buildNodes(guard *auth.Guard) {
	s.nodes = cluster.New(cluster.Config{
		ID: s.identity.Cluster, Self: s.describeSelf(), KeyDir: s.dir("pki"),
		Replica: s.replica, Port: s.port, Dial: s.cfg.Dial, Log: s.log, State: s.state, Hashes: &s.hashes, Guard: guard,
		Files: s.allFiles, Addresses: s.expectedAddresses, Disk: s.disk, WallClock: s.cfg.WallClock, Now: s.log.now,
		Logger: s.cfg.Logger.With("part", "cluster"), OwnLines: s.ownLines,
	})
	s.registry.MustRegister(s.nodes.Metrics()...)
}

func (s *Server) describeSelf() *command.Node {
	n := &command.Node{Id: s.identity.Node, Version: s.cfg.Version, Level: command.KnownLevel}
	if s.cfg.Cluster.Peer != "" {
		n.Peer = s.peerAddress()
		n.Url = cmp.Or(strings.TrimSuffix(s.cfg.Cluster.URL, "/"), s.urlOf(s.reachable(s.cfg.HTTP, s.http)))
		n.Sftp = cmp.Or(s.cfg.PublicSFTP, s.reachable(s.cfg.SFTP, s.sftp))
	}
	return n
}

// nodeURLs returns the addresses at which clients reach the members.
func (s *Server) nodeURLs() []string {
	urls := []string{strings.TrimRight(s.cfg.PublicURL, "/")} // links have this one
	for _, n := range s.nodes.Nodes() {
		urls = append(urls, n.Url)
	}
	slices.Sort(urls)
	return slices.DeleteFunc(slices.Compact(urls), func(url string) bool { return url == "" })
}

// reachable returns the host:port of a listener for other hosts. If it listens on all addresses, the host is that of
// the peer port.
func (s *Server) reachable(configured string, l net.Listener) string {
	if isAnyHost(configured) {
		configured = s.peerAddress()
	}
	host, _, _ := net.SplitHostPort(configured)
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return net.JoinHostPort(host, port)
}

func (s *Server) disk() (free uint64, problem string) {
	disk, _ := room.Measure(s.cfg.Dir)
	if low, _, err := s.files.LowSpace(); err != nil {
		problem = `its directory "content" is lost or cannot be read; see docs/operators/files.md`
	} else if low {
		problem = "its disk is nearly full"
	}
	return uint64(disk.Free), problem
}

// watchMembership returns an error when this node was removed. It cannot start again after that.
func (s *Server) watchMembership(ctx context.Context) error {
	removed := s.nodes.WatchMembership(ctx)
	if removed == nil {
		return nil
	}
	return errors.Join(removed, atomicfile.Write(s.dir(removedFile), fmt.Appendln(nil, removed), 0o600))
}
