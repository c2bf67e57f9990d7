package slurm

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/program"
)

// maxProbes is the greatest number of calls of sbatch for one piece of advice.
const maxProbes = 60

// probe is a job with other settings than those with which it was refused.
type probe struct {
	spec     batch.Spec
	settings Settings
	advice   []string // one for each changed setting
}

// change changes one setting of a probe, and returns how an administrator does the same.
type change func(*probe) string

// Advise implements batch.Adviser. The messages of a site's filter can be any text, so it does not read them. It asks
// sbatch --test-only whether Slurm takes the job with other settings, and begins with the fewest changes.
func (s *System) Advise(ctx context.Context, spec batch.Spec, refusal error) string {
	l, err := s.layout(ctx)
	if err != nil || !errors.Is(refusal, batch.ErrRejected) || CheckOptions(spec.Placement.Options) != nil {
		return ""
	}

	probes := combine(probe{spec: spec, settings: s.settings},
		changesOfResources(l, spec, s.settings), s.changesOfPlacement(ctx, l, spec.Placement))
	for _, p := range probes[:min(len(probes), maxProbes)] { // the first has no change: no setting helps if it passes
		if err := s.testOnly(ctx, l, p); err == nil {
			return strings.Join(p.advice, ", and ")
		} else if !errors.Is(err, batch.ErrRejected) {
			return ""
		}
	}
	return ""
}

// combine returns the probes with at most one change from each list, those with the fewest changes first.
func combine(first probe, groups ...[][]change) []probe {
	probes := []probe{first}
	for _, changes := range slices.Concat(groups...) {
		for _, base := range probes {
			for _, apply := range changes {
				p := base
				advice := apply(&p)
				p.advice = append(slices.Clone(base.advice), advice)
				probes = append(probes, p)
			}
		}
	}
	slices.SortStableFunc(probes, func(a, b probe) int { return len(a.advice) - len(b.advice) })
	return probes
}

// changesOfResources returns the other spellings of memory, GPUs and cores.
func changesOfResources(l *layout, spec batch.Spec, old Settings) [][]change {
	gpus := slices.Clone(gpusOptions)
	for _, gpuType := range gpuTypes(l.selected(spec.Placement.Partition)) {
		gpus = append(gpus, typedGPUsOptions(gpuType)...)
	}

	spellings := func(key string, values []string, field func(*Settings) *string) (changes []change) {
		seen := [][]string{l.request(spec, old).options}
		for _, value := range values {
			other := old
			*field(&other) = value
			options := l.request(spec, other).options
			if slices.ContainsFunc(seen, func(o []string) bool { return slices.Equal(o, options) }) {
				continue
			}
			seen = append(seen, options)
			changes = append(changes, func(p *probe) string {
				*field(&p.settings) = value
				return addToBatch(key, value) + inPlaceOf(*field(&old))
			})
		}
		return changes
	}
	return [][]change{
		spellings(keyMemory, memoryOptions, func(s *Settings) *string { return &s.MemoryOption }),
		spellings(keyGPUs, gpus, func(s *Settings) *string { return &s.GPUsOption }),
		spellings(keyCores, coresOptions, func(s *Settings) *string { return &s.CoresOption }),
	}
}

func gpuTypes(partitions []partition) []string {
	found := map[string]int{}
	for _, p := range partitions {
		for _, g := range p.nodes {
			maps.Copy(found, parseGPUs(g.gres))
		}
	}
	delete(found, "")
	return slices.Sorted(maps.Keys(found))
}

// changesOfPlacement returns the other accounts, and the partitions if the policy names none.
func (s *System) changesOfPlacement(ctx context.Context, l *layout, old batch.Placement) [][]change {
	const rule = "the [[allow]] rule in policy.toml"
	var accounts, partitions []change
	for _, name := range s.accounts(ctx) {
		if name != old.Account {
			accounts = append(accounts, func(p *probe) string {
				p.spec.Placement.Account = name
				return addLine("account", name, rule) + inPlaceOf(old.Account) + " (or name another account to " +
					"charge jobs to)"
			})
		}
	}
	for _, part := range l.partitions {
		if old.Partition == "" && part.Unavailable == "" {
			partitions = append(partitions, func(p *probe) string {
				p.spec.Placement.Partition = part.Name
				return addLine("partition", part.Name, rule)
			})
		}
	}
	return [][]change{accounts, partitions}
}

func inPlaceOf(old string) string {
	if old == "" {
		return ""
	}
	return " in place of the line with " + old
}

// accounts returns the accounts of Slurm that the agent's user may charge. If Slurm does not show any, it returns a
// name that the administrator must replace.
func (s *System) accounts(ctx context.Context) (names []string) {
	if user, err := program.User(); err == nil {
		list, _ := s.show(ctx, "ClusterName", "assoc_mgr", "flags=assoc", "users="+user)
		for _, r := range list {
			if strings.HasPrefix(r["UserName"], user+"(") && !slices.Contains(names, r["Account"]) {
				names = append(names, r["Account"])
			}
		}
	}
	if len(names) == 0 {
		return []string{"NAME"}
	}
	return names
}

// testOnly returns the error that a submit of a probe would have.
func (s *System) testOnly(ctx context.Context, l *layout, p probe) error {
	c := l.command(p.spec, p.settings, "--test-only")
	c.Stdin = strings.NewReader("#!/bin/sh\n")
	a := s.run(ctx, c)
	if id := answeredID(a); id != "" { // a site's own sbatch has dropped the option
		return errors.Join(batch.ErrUnavailable, s.Cancel(ctx, []batch.Ref{{ID: id}}))
	}
	if a.Err == nil && !failed.MatchString(a.Message) {
		return nil
	}
	return submitError(a)
}
