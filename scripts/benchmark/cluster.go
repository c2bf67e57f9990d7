package main

import (
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/pki"
	"consort/coordinator/replica"
	"consort/shared/userapi"
)

// cluster is coordinators on this machine. The first one leads.
type cluster []*server

// startCluster starts n coordinators.
func (b *bench) startCluster(ctx context.Context, n int) (c cluster, err error) {
	for range n {
		s, err := b.addNode(ctx, c)
		if err != nil {
			return nil, errors.Join(err, c.stop())
		}
		c = append(c, s)
	}
	return c, nil
}

func (b *bench) addNode(ctx context.Context, c cluster) (*server, error) {
	dir, err := b.scratch("node")
	if err != nil {
		return nil, err
	}
	args, err := configure(dir, auth.HashToken(operator), "cluster.peer = '127.0.0.1:0'")
	if err != nil {
		return nil, err
	}
	if len(c) > 0 {
		invitation, err := c[0].client.InviteNode(ctx, userapi.InviteNode{})
		if err != nil {
			return nil, err
		}
		args = append(args, "--join", invitation.Token)
	}
	return b.serve(dir, args...)
}

// stop stops the nodes and removes their data.
func (c cluster) stop() (err error) {
	for _, s := range slices.Backward(c) {
		err = errors.Join(err, s.stop(), os.RemoveAll(s.dir))
	}
	return err
}

// cpu returns the CPU time of all nodes and of this process, for each node. Idle nodes use some for heartbeats.
func (c cluster) cpu() time.Duration {
	sum := ownCPU()
	for _, s := range c {
		own, _ := s.cpu()
		sum += own
	}
	return sum / time.Duration(len(c))
}

// checkLeader fails if the first node does not lead any more.
func (c cluster) checkLeader(ctx context.Context) error {
	status, err := c[0].client.Cluster(ctx)
	isSelfLeader := func(n userapi.Node) bool { return n.Leader && n.ID == status.SeenBy }
	if err == nil && !slices.ContainsFunc(status.Nodes, isSelfLeader) {
		return errLeaderChanged
	}
	return err
}

var errLeaderChanged = errors.New("the leader has changed, so the figures are wrong; measure again")

// measureCluster measures creates and reads with three nodes.
func measureCluster(ctx context.Context, b *bench) error {
	c, err := b.startCluster(ctx, 3)
	if err != nil {
		return err
	}
	d := choose(b.quick, time.Second, 3*time.Second)
	return errors.Join(c.measureReads(ctx, b, d), c.measureCreates(ctx, b, d), c.checkLeader(ctx), c.stop())
}

func (c cluster) measureReads(ctx context.Context, b *bench, d time.Duration) error {
	job, err := newCaller(c[0].address).post(c[0].url()+"/rest/probe", "text=hello")
	if err != nil {
		return err
	}
	read := func(s *server) func() error {
		client, url := newCaller(s.address), s.url()+"/rest/probe/"+path.Base(job)
		return func() error { _, err := client.get(url); return err }
	}
	for _, load := range loads {
		leader, got, err := measureInTurns(ctx, load.clients, d, c, read(c[0]), read(c[1]))
		if err != nil {
			return err
		}
		b.table.addWithCeiling("3 nodes: read on a follower and on the leader, "+load.name, got.show(), leader.show(),
			got.perSecond/leader.perSecond)
	}
	return nil
}

func (c cluster) measureCreates(ctx context.Context, b *bench, d time.Duration) (err error) {
	engines, err := b.openEngines(ctx, len(c))
	defer func() {
		for _, e := range slices.Backward(engines) {
			err = errors.Join(err, e.close())
		}
	}()
	if err != nil {
		return err
	}
	if err := compareCreates(ctx, b, "3 nodes: create, ", c, engines[0], d); err != nil {
		return err
	}
	if !engines[0].replica.Leading() {
		return errLeaderChanged
	}
	return nil
}

// openEngines opens a cluster of n engines. The first one leads. After an error it returns those that are open.
func (b *bench) openEngines(ctx context.Context, n int) (engines []*engine, err error) {
	dir, err := b.scratch("engines")
	if err != nil {
		return nil, err
	}
	clusterID := pki.NewID()
	ca, err := pki.EnsureAuthority(dir, clusterID)
	if err != nil {
		return nil, err
	}
	for i := range n {
		id := replica.Identity{Cluster: clusterID, Node: pki.NewID(), Joined: i > 0}
		e, err := openEngineAs(ctx, filepath.Join(dir, id.Node), id, ca)
		if err != nil {
			return engines, err
		}
		engines = append(engines, e)
		voter := replica.Member{ID: id.Node, Address: e.port.Addr().String(), Voter: true}
		if err := engines[0].replica.SaveMember(ctx, voter); err != nil {
			return engines, err
		}
	}
	return engines, nil
}
