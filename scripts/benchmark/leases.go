package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/agent/client"
	"consort/coordinator/auth"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

const (
	leaseSites = 50
	leaseSlots = 40 // that a site offers at a time
)

// simulatedAgent polls like an agent, and confirms its leases. It starts no code.
type simulatedAgent struct {
	client  *client.Client
	site    *siteapi.Enrolment
	key     ed25519.PrivateKey
	only    string // the one code that it accepts; empty: all
	boot    string
	journal []siteapi.AttemptInfo
}

// measureLeases measures how fast many sites get the jobs of a long queue.
func measureLeases(ctx context.Context, b *bench) error {
	dir, err := b.scratch("leases")
	if err != nil {
		return err
	}
	s, err := b.coordinator(dir, auth.HashToken(operator))
	if err != nil {
		return err
	}
	return errors.Join(s.measureLeases(ctx, b), s.stop())
}

func (s *server) measureLeases(ctx context.Context, b *bench) error {
	jobs := leaseSites * leaseSlots * choose(b.quick, 2, 10)
	agents := make([]*simulatedAgent, leaseSites)
	for i := range agents {
		var err error
		if agents[i], err = s.addAgent(ctx, fmt.Sprintf("site-%d", i)); err != nil {
			return err
		}
		defer agents[i].client.Close()
	}
	if err := s.fillQueue(ctx, jobs); err != nil {
		return err
	}
	cpu := func() time.Duration { own, _ := s.cpu(); return own }
	if err := waitUntilIdle(ctx, cpu); err != nil {
		return err
	}

	begin, before := time.Now(), cpu()
	g, gctx := errgroup.WithContext(ctx)
	for _, a := range agents {
		g.Go(func() error { return a.takeJobs(gctx, jobs/leaseSites) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	perSecond := float64(jobs) / time.Since(begin).Seconds()
	b.table.addFigure(fmt.Sprintf("leases to %d sites, %s jobs", leaseSites, count(jobs)), rate(perSecond))
	b.table.addFigure("CPU of the coordinator per lease", ms((cpu()-before)/time.Duration(jobs)))
	return nil
}

func (s *server) fillQueue(ctx context.Context, jobs int) error {
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(slots)
	for range jobs {
		g.Go(func() error {
			_, err := s.submit(gctx, "probe", false)
			return err
		})
	}
	return g.Wait()
}

func (s *server) addAgent(ctx context.Context, name string) (*simulatedAgent, error) {
	invitation, err := s.client.AddSite(ctx, userapi.AddSite{Name: name})
	if err != nil {
		return nil, err
	}
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	site, err := client.Enrol(ctx, s.url(), nil, siteapi.EnrolRequest{
		Protocol: siteapi.Protocol, Token: invitation.Token, PublicKey: public, Site: name, Version: "benchmark",
	})
	if err != nil {
		return nil, err
	}
	c, err := client.New(client.Config{Servers: []string{s.url()}, Site: name, ClusterID: site.ClusterID, Key: private})
	return &simulatedAgent{client: c, site: site, key: private, boot: ids.NewKey()}, err
}

// takeJobs polls until the site has so many jobs.
func (a *simulatedAgent) takeJobs(ctx context.Context, jobs int) error {
	for len(a.journal) < jobs {
		answer, err := a.client.Poll(ctx, a.pollRequest(min(leaseSlots, jobs-len(a.journal)), jobs))
		if err != nil {
			return err
		}
		if len(answer.Leases) == 0 {
			continue
		}

		var refs []siteapi.AttemptRef
		for _, l := range answer.Leases {
			refs = append(refs, siteapi.AttemptRef{Job: l.Job, Epoch: l.Epoch})
			a.journal = append(a.journal, siteapi.AttemptInfo{Job: l.Job, Epoch: l.Epoch})
		}
		confirmed, err := a.client.Confirm(ctx, siteapi.ConfirmRequest{Boot: a.boot, Attempts: refs})
		if err != nil {
			return err
		}
		if len(confirmed) != len(refs) {
			return fmt.Errorf("%d of %d leases were taken back", len(refs)-len(confirmed), len(refs))
		}
	}
	return nil
}

func (a *simulatedAgent) pollRequest(free, total int) *siteapi.PollRequest {
	room := func(n int) siteapi.Capacity {
		return siteapi.Capacity{Slots: n, Cores: n, MemoryBytes: int64(n) << 30}
	}
	return &siteapi.PollRequest{
		Protocol: siteapi.Protocol, Boot: a.boot, Version: "benchmark", BatchSystem: "local", WorkFolderID: "work",
		Free: room(free), Total: room(total),
		Capabilities: siteapi.Capabilities{ScratchBytes: 1 << 40, Features: siteapi.FeatureLevels(definition.KnownLevel)},
		Accepts:      []siteapi.AcceptRule{{Definition: a.only}}, Attempts: a.journal, Wait: 20,
	}
}
