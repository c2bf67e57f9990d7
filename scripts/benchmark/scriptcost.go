package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/shared/retry"
)

// scriptCost is what a command has cost.
type scriptCost struct {
	wall                      time.Duration
	client, coordinator, site usage
	toSite                    int64 // bytes
}

func (c scriptCost) cpu() time.Duration { return c.client.cpu + c.coordinator.cpu + c.site.cpu }

// totals returns what the servers that a command uses have cost since their start.
type totals func(context.Context) (scriptCost, error)

func noServers(context.Context) (scriptCost, error) { return scriptCost{}, nil }

func (s *scriptSite) peerTotals(context.Context) (scriptCost, error) {
	sent, _ := s.peerLine.Bytes()
	return scriptCost{client: usageOfTree(s.sshMaster.cmd.Process.Pid), site: usageOfTree(s.sshd.pid), toSite: sent}, nil
}

// consortTotals first waits for the clean-up after the last job.
func (s *scriptSite) consortTotals(ctx context.Context) (total scriptCost, err error) {
	if err := s.waitForCleanUp(ctx); err != nil {
		return total, err
	}
	err = waitUntilIdle(ctx, func() time.Duration {
		total.coordinator = usageOfTree(s.coordinator.cmd.Process.Pid)
		total.site = usageOfTree(s.agent.cmd.Process.Pid)
		return total.cpu()
	})
	_, total.toSite = s.siteLine.Bytes()
	return total, err
}

func (s *scriptSite) waitForCleanUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	isAttempt := func(e os.DirEntry) bool { return e.Name()[0] == 'j' } // its name begins with the id of its job
	for {
		entries, err := os.ReadDir(filepath.Join(s.dir, "site", "state", "attempts"))
		if err != nil || !slices.ContainsFunc(entries, isAttempt) {
			return err
		}
		if err := retry.Sleep(ctx, 50*time.Millisecond); err != nil {
			return fmt.Errorf("wait for the site to remove %v: %w", entries, err)
		}
	}
}

// costOf runs shell commands.
func (s *scriptSite) costOf(ctx context.Context, servers totals, lines string) (scriptCost, error) {
	before, err := servers(ctx)
	if err != nil {
		return scriptCost{}, err
	}
	start := time.Now()
	client, err := s.usageOfShell(ctx, lines)
	if err != nil {
		return scriptCost{}, err
	}
	wall := time.Since(start)

	after, err := servers(ctx)
	return scriptCost{
		wall:        wall,
		client:      after.client.minus(before.client).plus(client),
		coordinator: after.coordinator.minus(before.coordinator),
		site:        after.site.minus(before.site),
		toSite:      after.toSite - before.toSite,
	}, err
}

func medianOf[T ~int64](costs []scriptCost, figure func(scriptCost) T) T {
	var all []T
	for _, c := range costs {
		all = append(all, figure(c))
	}
	slices.Sort(all)
	return all[len(all)/2]
}
