package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"consort/agent"
	"consort/coordinator/auth"
	"consort/shared/userapi"
)

// waiters is the number of clients that wait for one job: the maximum for one user.
const waiters = 1000

// measureIdle measures an agent without jobs, and how fast clients that wait for a job are answered.
func measureIdle(ctx context.Context, b *bench) error {
	info, err := os.Stat(filepath.Join(b.bin, "consort-agent"))
	if err != nil {
		return err
	}
	b.table.addFigure("size of consort-agent", mib(info.Size()))
	dir, err := b.scratch("idle")
	if err != nil {
		return err
	}
	s, err := b.coordinator(dir, auth.HashToken(operator))
	if err != nil {
		return err
	}
	err = measureIdleAgent(ctx, b, s)
	if err == nil {
		b.table.addFigure("idle coordinator's memory", mib(s.memory()))
		err = measureWakeUp(ctx, b, s)
	}
	return errors.Join(err, s.stop())
}

func measureIdleAgent(ctx context.Context, b *bench, s *server) error {
	invitation, err := s.client.AddSite(ctx, userapi.AddSite{Name: "bench"})
	if err != nil {
		return err
	}
	dir := filepath.Join(s.dir, "site")
	if _, err := agent.Enrol(ctx, agent.EnrolConfig{Server: s.url(), Token: invitation.Token, Dir: dir,
		Site: "bench"}); err != nil {
		return err
	}
	p, err := b.start(dir, nil, "consort-agent", "run", "--config", filepath.Join(dir, "agent.toml"))
	if err != nil {
		return err
	}

	select {
	case <-time.After(5 * time.Second): // until it has started completely
	case <-p.waited:
		return fmt.Errorf("the agent ended: %s", p.errorOutput())
	}
	b.table.addFigure("idle agent's memory", mib(p.memory()))
	return p.stop()
}

// measureWakeUp lets many clients wait for one job, aborts it, and measures the time until each client is answered.
func measureWakeUp(ctx context.Context, b *bench, s *server) error {
	var all times
	for range choose(b.quick, 3, 5) {
		took, err := wakeAll(s)
		if err != nil {
			return err
		}
		all = append(all, took...)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	b.table.addFigure(fmt.Sprintf("WAIT wakes %s waiters", count(waiters)), all.show())
	return nil
}

func wakeAll(s *server) (times, error) {
	c := newCaller(s.address)
	job, err := c.post(s.url()+"/rest/probe", "text=wait")
	if err != nil {
		return nil, err
	}
	answered := make([]time.Time, waiters)
	errs := make([]error, waiters)

	var wg sync.WaitGroup
	for i := range waiters {
		wg.Go(func() {
			_, errs[i] = c.get(job + "?WAIT=50&PHASE=PENDING")
			answered[i] = time.Now()
		})
	}

	time.Sleep(2 * time.Second) // until all requests have arrived
	start := time.Now()
	_, err = c.post(job+"/phase", "PHASE=ABORT")
	wg.Wait()

	took := make(times, waiters)
	for i, t := range answered {
		took[i] = t.Sub(start)
		if took[i] < 0 {
			err = errors.Join(err, errors.New("a client was answered before the job had changed"))
			break
		}
	}
	return took, errors.Join(append(errs, err)...)
}
