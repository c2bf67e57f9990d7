package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/replica"
)

// Announce waits until this node has caught up. Then it makes sure that the cluster has its addresses and its version,
// and that it is a voter.
func (s *Service) Announce(ctx context.Context) error {
	if err := s.cfg.Log.WaitRead(ctx); err != nil || s.isAnnounced() {
		return err
	}
	if _, err := s.announce(ctx, s.cfg.Self); err != nil {
		return err
	}
	return s.cfg.Log.WaitRead(ctx)
}

func (s *Service) isAnnounced() bool {
	record := s.records().Find(s.cfg.Self.Id)
	if record == nil {
		return false
	}
	record.LevelSinceUs = 0
	m, _ := s.cfg.Replica.Member(record.Id)
	return proto.Equal(record, s.cfg.Self) && isVoterAt(m, record.Peer)
}

func isVoterAt(m replica.Member, address string) bool {
	return m.Voter && (address == "" || m.Address == address)
}

func (s *Service) announceAsLeader(ctx context.Context, n *command.Node) (none, error) {
	if err := s.changing.Acquire(ctx, 1); err != nil {
		return none{}, err
	}
	defer s.changing.Release(1)
	m, isMember := s.cfg.Replica.Member(n.GetId())
	if !isMember {
		return none{}, replica.ErrNotMember
	}
	_, err := command.Do(ctx, s.cfg.Log, command.New(command.PrincipalLeader, n))
	if err != nil || isVoterAt(m, n.Peer) {
		return none{}, err
	}
	return none{}, s.cfg.Replica.SaveMember(ctx, replica.Member{ID: n.Id, Address: n.Peer, Voter: true})
}

// findMember returns the id of the member with an id or address.
func (s *Service) findMember(name string) (string, error) {
	found := slices.DeleteFunc(s.cfg.Replica.Members(), func(m replica.Member) bool {
		return m.ID != name && m.Address != name
	})
	switch len(found) {
	case 0:
		return "", fmt.Errorf(`%w: the cluster has no node %.80q; "consort cluster status" lists them`,
			command.ErrNotFound, name)
	case 1:
		return found[0].ID, nil
	}
	return "", refuse("the nodes %s and %s both have the address %s; use the id", found[0].ID, found[1].ID, name)
}

// Remove removes a node from the cluster, for ever. It refuses if the cluster could not work without the node. Without
// force it also refuses if files would be lost or not safe.
func (s *Service) Remove(ctx context.Context, p auth.Principal, node string, force bool) error {
	if err := s.cfg.Guard.Allow(p, auth.ManageCluster, auth.Cluster); err != nil {
		return err
	}
	id, err := s.findMember(node)
	if err == nil {
		_, err = s.remove(ctx, change{By: p, Node: id, Force: force})
	}
	return err
}

func (s *Service) removeAsLeader(ctx context.Context, c change) (none, error) {
	if err := s.changing.Acquire(ctx, 1); err != nil {
		return none{}, err
	}
	defer s.changing.Release(1)
	if _, isMember := s.cfg.Replica.Member(c.Node); !isMember {
		return none{}, nil // repeated
	}
	nodes := s.askAll(ctx)
	if err := checkRemoval(nodes, c.Node); err != nil {
		return none{}, err
	}
	if c.Node == s.cfg.Self.Id {
		return none{}, s.passOn(ctx, nodes, "")
	}
	if err := s.releaseFiles(ctx, c.Node); err != nil && !c.Force {
		return none{}, err
	}

	if _, err := command.Do(ctx, s.cfg.Log, c.By.Command(&command.RemoveNode{Id: c.Node})); err != nil {
		return none{}, err
	}
	s.cfg.Logger.Info("a node is removed", "node", c.Node)
	return none{}, s.cfg.Replica.RemoveMember(ctx, c.Node)
}

// releaseTime limits the work on files for one request. A call of the leader ends after ten minutes.
const releaseTime = 8 * time.Minute

// releaseFiles fails unless all files are safe without a node.
func (s *Service) releaseFiles(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, releaseTime)
	defer cancel()
	switch err := s.cfg.Files.Release(ctx, id); {
	case err == nil:
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return refuse("node %s is not removed yet: the other nodes are still checking their copies of its files; "+
			"run the command again to continue", id)
	default:
		return refuse(`files depend on node %s, and could be lost if it is removed: %v; see "consort cluster `+
			`status", or accept the risk with --force`, id, err)
	}
}

// checkRemoval fails unless most of the remaining voters answer.
func checkRemoval(nodes []node, id string) error {
	voters, reachable := countVoters(slices.DeleteFunc(slices.Clone(nodes), func(n node) bool { return n.ID == id }))
	switch {
	case voters == 0:
		return refuse("node %s is the last voter; the cluster cannot exist without it", id)
	case reachable <= voters/2:
		return refuse("without node %s, only %d of %d voters would respond, and the cluster would stop; first "+
			"start or remove the nodes that do not respond", id, reachable, voters)
	}
	return nil
}

func countVoters(nodes []node) (voters, reachable int) {
	for _, n := range nodes {
		if n.Voter {
			voters++
		}
		if n.Voter && n.reachable {
			reachable++
		}
	}
	return voters, reachable
}
