// Package gossip finds the current addresses of the nodes of a cluster, by the gossip of memberlist. So nodes reach one
// that has moved, also while the cluster has no leader who could record that.
//
// No decision depends on it. An address is only a place to try: certificates and Raft decide who belongs to the cluster.
package gossip

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"consort/coordinator/peer"
	"consort/shared/retry"
)

// searchEvery is the pause between tries to contact nodes that are not in the gossip.
const searchEvery = 2 * time.Second

// Config is the configuration of a Gossip.
type Config struct {
	Cluster, Node string // ids
	Port          *peer.Port
	Key           []byte // 32 bytes, the same on all nodes
	// Expected returns the host:port at which nodes should be.
	Expected func() []string
	Logger   *slog.Logger
}

// Gossip is this node's part in the gossip.
type Gossip struct {
	cfg  Config
	list *memberlist.Memberlist
	stop context.CancelFunc
	wg   sync.WaitGroup
}

// Start begins to gossip, and gives the addresses that it finds to the port.
func Start(cfg Config) (*Gossip, error) {
	ctx, stop := context.WithCancel(context.Background())
	conf := memberlist.DefaultLANConfig()
	// The address is a part of the name, because memberlist refuses a known name with a new address.
	conf.Name = peer.At(cfg.Node, cfg.Port.Addr().String())
	conf.Label, conf.SecretKey = cfg.Cluster, cfg.Key
	conf.Transport = newTransport(ctx, cfg.Port)
	conf.RequireNodeNames, conf.DisableTcpPings, conf.EnableCompression = true, true, false
	conf.TCPTimeout = sendTimeout
	conf.Logger = slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug)
	list, err := memberlist.Create(conf)
	if err != nil {
		stop()
		return nil, fmt.Errorf("start the gossip: %w", err)
	}

	g := &Gossip{cfg: cfg, list: list, stop: stop}
	cfg.Port.SetLocator(func(node string) []string { return g.Addresses()[node] })
	g.wg.Go(func() {
		for g.search(); retry.Sleep(ctx, searchEvery) == nil; {
			g.search()
		}
	})
	return g, nil
}

// Stop ends the gossip.
func (g *Gossip) Stop() error {
	g.stop()
	g.wg.Wait()
	return g.list.Shutdown()
}

// Addresses returns the host:port of the nodes that seem to run, by id. A node that has just moved has two.
func (g *Gossip) Addresses() map[string][]string {
	found := map[string][]string{}
	for _, m := range g.list.Members() {
		node, address := peer.Split(m.Name)
		found[node] = append(found[node], address)
	}
	return found
}

// search contacts the expected addresses that are not in the gossip. memberlist does not do that after a long partition.
func (g *Gossip) search() {
	var known []string
	for _, addresses := range g.Addresses() {
		known = append(known, addresses...)
	}
	var tries sync.WaitGroup
	for _, address := range g.cfg.Expected() {
		if !slices.Contains(known, address) {
			known = append(known, address)
			tries.Go(func() { _, _ = g.list.Join([]string{address + "/" + unusedAddress.String()}) }) // it logs errors
		}
	}
	tries.Wait()
}
