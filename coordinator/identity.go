package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/cluster"
	"consort/coordinator/pki"
	"consort/coordinator/replica"
)

// removedFile exists in the data folder of a node that was removed from its cluster.
const removedFile = "REMOVED"

// openIdentity locks the data folder, and reads the ids of this node and its cluster. The first start creates them.
func (s *Server) openIdentity(ctx context.Context) (err error) {
	if s.cfg.Join != "" {
		if s.invitation, err = cluster.ParseInvitation(s.cfg.Join); err != nil {
			return fmt.Errorf("--join: %w", err)
		}
	}
	s.identity, err = replica.ReadIdentity(s.cfg.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		s.identity, err = s.newIdentity(ctx)
	}
	if err != nil {
		return err
	}
	if s.invitation != nil && s.invitation.Cluster != s.identity.Cluster {
		return fmt.Errorf("--join: the invitation is for cluster %s, but %s belongs to cluster %s; "+
			"a node can join only with an empty data directory", s.invitation.Cluster, s.cfg.Dir, s.identity.Cluster)
	}

	if s.claim, err = replica.LockDir(s.cfg.Dir, s.identity); err != nil {
		return err
	}
	if err := checkFinished(s.cfg.Dir, s.identity); err != nil {
		return err
	}
	if _, err := os.Lstat(s.dir(removedFile)); err == nil {
		return cluster.ErrRemoved
	}
	return checkParts(s.cfg.Dir)
}

// newIdentity returns the ids for an empty data folder. It refuses to begin a second cluster if --join was forgotten.
func (s *Server) newIdentity(ctx context.Context) (replica.Identity, error) {
	if s.invitation != nil {
		return replica.Identity{Cluster: s.invitation.Cluster, Node: pki.NewID(), Joined: true}, nil
	}
	questions, ctx := errgroup.WithContext(ctx)
	for _, address := range s.cfg.Cluster.Nodes {
		questions.Go(func() error {
			if !cluster.IsCoordinator(ctx, s.cfg.Dial, address) {
				return nil
			}
			return fmt.Errorf("cluster.nodes: a cluster is already running at %s, and "+
				`this node would start a second one; add --join with a token from "consort cluster invite"`, address)
		})
	}
	return replica.Identity{Cluster: pki.NewID(), Node: pki.NewID()}, questions.Wait()
}

// openKeys reads the keys of the cluster. The first node creates them, and the others get them when they join.
func (s *Server) openKeys(ctx context.Context) (err error) {
	if _, err := os.Lstat(s.dir("pki/ca.crt")); s.identity.Joined && err != nil {
		if err := s.join(ctx); err != nil {
			return fmt.Errorf("join: %w", err)
		}
	}
	if s.cfg.Authority == "" {
		s.cfg.Authority = defaultAuthority(s.identity.Cluster)
	}
	if s.hostKey, err = pki.EnsureHostKey(s.dir("pki")); err != nil {
		return err
	}
	if s.secret, err = pki.EnsureSecret(s.dir("pki")); err != nil {
		return err
	}
	if s.former, err = pki.ReadFormer(s.dir("pki")); err != nil {
		return err
	}
	s.ca, err = pki.EnsureAuthority(s.dir("pki"), s.identity.Cluster)
	if err == nil && s.invitation != nil && !bytes.Equal(s.invitation.Fingerprint, s.ca.Fingerprint()) {
		return fmt.Errorf("--join: a restore or recovery has separated %s from the nodes that created the "+
			"invitation; to join them, use an empty data directory; if they are permanently shut down, start "+
			"without --join", s.cfg.Dir)
	}
	return err
}

// join uses the invitation and saves the keys. After a refusal, the data folder is as good as new.
func (s *Server) join(ctx context.Context) error {
	if s.invitation == nil {
		return fmt.Errorf("this node has not finished joining cluster %s; start it with --join, or empty %s",
			s.identity.Cluster, s.cfg.Dir)
	}
	keys, err := s.invitation.Join(ctx, s.cfg.Dial, cluster.Applicant{
		Node: s.identity.Node, Address: s.peerAddress(), Authority: s.cfg.Authority,
	})
	switch {
	case err == nil:
		return keys.Save(s.dir("pki"))
	case errors.Is(err, cluster.ErrMaybeJoined):
		return err
	}
	return errors.Join(err, s.claim.Abandon())
}
