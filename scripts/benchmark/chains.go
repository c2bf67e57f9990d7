package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
	"uuid"

	"consort/shared/retry"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// chainSteps is how many steps follow the first job of a chain.
const chainSteps = 8

// chain adds steps after a job, and returns a function that waits for the last one.
type chain func(ctx context.Context, first userapi.Ref) (wait func() error, err error)

// measureChains measures in turns one job alone, and the same job with a chain after it.
func (s *sweepBench) measureChains(ctx context.Context, compare bool) error {
	kinds := []struct {
		name  string
		chain chain
		times times
	}{
		{chain: s.noChain},
		{name: "step of a chain of jobs", chain: s.jobChain},
		{name: "step of a chain of sweeps", chain: s.sweepChain},
	}
	for range choose(s.bench.quick, 3, 9) {
		for i := range kinds {
			took, err := s.runChain(ctx, kinds[i].chain)
			if err != nil {
				return err
			}
			kinds[i].times = append(kinds[i].times, took)
		}
	}

	alone := kinds[0].times.quantile(0.5)
	for _, kind := range kinds[1:] {
		step := (kind.times.quantile(0.5) - alone) / chainSteps
		s.times.add(kind.name, step)
		if compare {
			addMultiple(&s.bench.table, kind.name+"; against RUN → COMPLETED", step, alone, ms)
		}
	}
	return nil
}

// runChain returns the time from RUN of the first job to the end of the chain.
func (s *sweepBench) runChain(ctx context.Context, add chain) (time.Duration, error) {
	first, err := s.submit(ctx, "step", true)
	if err != nil {
		return 0, err
	}
	wait, err := add(ctx, first)
	if err != nil {
		return 0, err
	}
	if err := retry.Sleep(ctx, 400*time.Millisecond); err != nil { // as before each job of the section run
		return 0, err
	}
	return timed(func() error {
		if err := s.client.Run(ctx, first); err != nil {
			return err
		}
		return wait()
	})
}

func (s *sweepBench) noChain(ctx context.Context, job userapi.Ref) (func() error, error) {
	return func() error { return s.waitWithoutPauses(ctx, job) }, nil
}

func (s *sweepBench) jobChain(ctx context.Context, last userapi.Ref) (_ func() error, err error) {
	for range chainSteps {
		if last, err = s.submit(ctx, "step", false, "earlier=consort:"+last.ID+"/fit"); err != nil {
			return nil, err
		}
	}
	return s.noChain(ctx, last)
}

// sweepChain adds sweeps of one row, each of which takes its input from the one before.
func (s *sweepBench) sweepChain(ctx context.Context, first userapi.Ref) (func() error, error) {
	name, input := "", "consort:"+first.ID+"/fit"
	for range chainSteps {
		name = "step-" + uuid.NewV4().String()
		each := []userapi.Each{{Name: "earlier", Text: input}}
		if err := s.submitSweep(ctx, userapi.SubmitSweep{Name: name, Definition: "step", Each: each}); err != nil {
			return nil, err
		}
		input = "sweep:" + name + "/fit"
	}
	return func() error { return s.waitSweep(ctx, name, 0) }, nil
}

func (s *sweepBench) submitSweep(ctx context.Context, sweep userapi.SubmitSweep) error {
	body, err := json.Marshal(sweep)
	if err == nil {
		_, err = s.call(ctx, http.MethodPost, "/api/v1/sweeps", body)
	}
	return err
}

// waitSweep waits until a sweep has completed, with a pause after each of its changes.
func (s *sweepBench) waitSweep(ctx context.Context, name string, pause time.Duration) error {
	var sweep userapi.Sweep
	for {
		path := fmt.Sprintf("/api/v1/sweeps/%s?version=%d&wait=50", name, sweep.Version)
		body, err := s.call(ctx, http.MethodGet, path, nil)
		if err == nil {
			err = json.Unmarshal(body, &sweep)
		}
		switch {
		case err != nil || uws.Phase(sweep.Phase) == uws.Completed:
			return err
		case !sweep.Ended.IsZero():
			return fmt.Errorf("sweep %s ended as %s: %+v", name, sweep.Phase, sweep.Failures)
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}
