package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/userapi"
)

// upgradeAfter is how long all nodes must have run a new version before its feature level begins by itself.
const upgradeAfter = 24 * time.Hour

// ErrBelowFloor is returned while the feature level is below command.LevelFloor. The text names the node that is awaited.
var ErrBelowFloor = errors.New("the upgrade of the cluster is not complete")

// ReachFloor raises a feature level that is below command.LevelFloor, or returns why it cannot do that yet.
func (s *Service) ReachFloor(ctx context.Context) error {
	if s.cfg.State.Level() >= command.LevelFloor {
		return nil
	}
	if _, err := s.upgrade(ctx, change{By: auth.Principal{Name: command.PrincipalLeader}}); err != nil {
		s.passToOlderNode(ctx)
		return fmt.Errorf("%w: %v", ErrBelowFloor, err)
	}
	return nil
}

// passToOlderNode lets a node lead that is not upgraded yet, if this one leads. The older nodes still accept jobs, and
// those would not start under a leader that is not ready.
func (s *Service) passToOlderNode(ctx context.Context) {
	if !s.cfg.Replica.Leading() {
		return
	}
	isUpgraded := func(n node) bool { return n.Level >= s.cfg.Self.Level }
	_ = s.passOn(ctx, slices.DeleteFunc(s.askAll(ctx), isUpgraded), "") // without such a node, this one continues
}

// Upgrade raises the feature level to that of the nodes' programs. Older programs cannot be used after that.
func (s *Service) Upgrade(ctx context.Context, p auth.Principal) (userapi.Upgrade, error) {
	if err := s.cfg.Guard.Allow(p, auth.ManageCluster, auth.Cluster); err != nil {
		return userapi.Upgrade{}, err
	}
	return s.upgrade(ctx, change{By: p})
}

// upgradeAsLeader asks the nodes instead of reading their records: one may have got its old program back.
func (s *Service) upgradeAsLeader(ctx context.Context, c change) (userapi.Upgrade, error) {
	if err := s.changing.Acquire(ctx, 1); err != nil {
		return userapi.Upgrade{}, err
	}
	defer s.changing.Release(1)
	level, err := commonLevel(s.askAll(ctx))
	result := userapi.Upgrade{Before: s.cfg.State.Level(), Level: level}
	if err != nil || level <= result.Before {
		return result, err
	}
	s.cfg.Logger.Info("the feature level rises", "level", level)
	_, err = command.Do(ctx, s.cfg.Log, c.By.Command(&command.FeatureLevel{Level: level, Version: s.cfg.Self.Version}))
	return result, err
}

// commonLevel returns the highest level that a node knows. It fails unless all nodes know it.
func commonLevel(nodes []node) (level uint32, err error) {
	for _, n := range nodes {
		if !n.reachable {
			return 0, refuse("node %s does not respond, so its version is unknown; start or remove it first", n.name())
		}
		level = max(level, n.Level)
	}
	for _, n := range nodes {
		if n.Level < level {
			return 0, refuse("node %s runs version %s, which does not support feature level %d; upgrade it first",
				n.name(), n.Version, level)
		}
	}
	return level, nil
}

// name returns the id of the node, with the address by which an operator finds its machine.
func (n node) name() string { return n.ID + " (" + n.Address + ")" }

func (s *Service) upgradeIfDue(ctx context.Context) {
	for _, n := range s.Nodes() {
		if n.Level <= s.cfg.State.Level() || s.cfg.Now().Sub(time.UnixMicro(n.LevelSinceUs)) < upgradeAfter {
			return
		}
	}
	if _, err := s.upgradeAsLeader(ctx, change{By: auth.Principal{Name: command.PrincipalLeader}}); err != nil {
		s.cfg.Logger.Warn("cannot raise the feature level; will try again", "error", err)
	}
}
