package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/peer"
	"consort/coordinator/replica"
	"consort/shared/userapi"
)

const (
	callHash     = "cluster/hash"
	compareEvery = 6 * time.Hour
	markTimeout  = 30 * time.Second // until a node has applied the MarkState
	hashTimeout  = 9 * time.Minute
)

// Compare compares the hashes of all states at the same entry of the log. The nodes continue to work meanwhile.
func (s *Service) Compare(ctx context.Context, p auth.Principal) (userapi.Comparison, error) {
	if err := s.cfg.Guard.Allow(p, auth.ManageCluster, auth.Cluster); err != nil {
		return userapi.Comparison{}, err
	}
	return s.compare(ctx, none{})
}

func (s *Service) compareAsLeader(ctx context.Context, _ none) (userapi.Comparison, error) {
	if err := s.comparing.Acquire(ctx, 1); err != nil {
		return userapi.Comparison{}, err
	}
	defer s.comparing.Release(1)
	marked, err := command.Do(ctx, s.cfg.Log, command.New(command.PrincipalLeader, &command.MarkState{}))
	if err != nil {
		return userapi.Comparison{}, err
	}

	members := s.cfg.Replica.Members()
	c := userapi.Comparison{Index: marked.Index, Nodes: make([]userapi.NodeHash, len(members))}
	var questions sync.WaitGroup
	for i, m := range members {
		questions.Go(func() { c.Nodes[i] = s.askHash(ctx, m, c.Index) })
	}
	questions.Wait()
	c.Equal = markDiffering(c.Nodes)
	return c, s.recordComparison(ctx, c)
}

func (s *Service) askHash(ctx context.Context, m replica.Member, index uint64) userapi.NodeHash {
	ctx, cancel := context.WithTimeout(ctx, hashTimeout)
	defer cancel()
	h := userapi.NodeHash{ID: m.ID}
	var err error
	if m.ID == s.cfg.Self.Id {
		h.Hash, err = s.handleHash(ctx, m.ID, index)
	} else {
		h.Hash, err = peer.CallJSON[string](ctx, s.cfg.Port, m.At(), callHash, index)
	}
	if err != nil {
		h.Hash, h.Problem = "", err.Error()
	}
	return h
}

func (s *Service) handleHash(ctx context.Context, _ string, index uint64) (string, error) {
	applied, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()
	if err := s.cfg.Replica.WaitIndex(applied, index); err != nil {
		return "", err
	}
	return s.cfg.Hashes.wait(ctx, index)
}

// markDiffering marks the nodes whose hash is not that of most nodes that answered. It reports whether all have answered
// with the same one.
func markDiffering(nodes []userapi.NodeHash) (equal bool) {
	counts := map[string]int{}
	for _, n := range nodes {
		counts[n.Hash]++
	}
	answered := len(nodes) - counts[""]
	for i, n := range nodes {
		nodes[i].Differs = n.Hash != "" && counts[n.Hash] <= answered/2
	}
	return len(counts) == 1 && answered == len(nodes)
}

// recordComparison stores the result. A node that differed before and did not answer now still counts as differing.
func (s *Service) recordComparison(ctx context.Context, c userapi.Comparison) error {
	body := &command.Comparison{Index: c.Index}
	for _, n := range c.Nodes {
		if n.Differs || n.Hash == "" && slices.Contains(s.differing(), n.ID) {
			s.cfg.Logger.Error("a node's state (its copy of the cluster's data) differs from that of the other nodes", "node", n.ID, "entry", c.Index)
			body.Differing = append(body.Differing, n.ID)
		}
	}
	_, err := command.Do(ctx, s.cfg.Log, command.New(command.PrincipalLeader, body))
	return err
}

// differing returns the members that had another state at the last comparison.
func (s *Service) differing() []string {
	return slices.DeleteFunc(s.records().Comparison.GetDiffering(), func(id string) bool {
		_, isMember := s.cfg.Replica.Member(id)
		return !isMember
	})
}

func (s *Service) compareIfDue(ctx context.Context) {
	last := time.UnixMicro(s.records().Comparison.GetTimeUs())
	if len(s.cfg.Replica.Others()) == 0 || s.cfg.Now().Sub(last) < compareEvery {
		return
	}
	if _, err := s.compareAsLeader(ctx, none{}); err != nil {
		s.cfg.Logger.Warn("cannot compare the states of the nodes; will try again", "error", err)
	}
}
