package doctor

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"consort/agent"
	"consort/agent/policy"
	"consort/agent/software"
	"consort/shared/definition"
)

// checkSoftware runs a trial job for each software that needs more than variables.
func checkSoftware(ctx context.Context, cfg Config, site agent.Config) (all []Result) {
	p, err := policy.Load(site.Policy)
	if err != nil {
		return nil // checkPolicy reports it
	}
	for _, name := range slices.Sorted(maps.Keys(p.Software)) {
		if !p.Software[name].NeedsSetup() {
			continue
		}
		trial, cancel := context.WithTimeout(ctx, cfg.TrialTimeout)
		result := ok("software "+name, "a trial job got it")
		if err := trySoftware(trial, cfg.Batch(site), p, name); err != nil {
			result = problem(result.Check, err.Error(), "correct [software."+name+"] in the policy; see docs/software.md")
		}
		cancel()
		all = append(all, result)
	}
	return all
}

func trySoftware(ctx context.Context, system Batch, p *policy.Policy, name string) error {
	setup, err := software.Choose(p, []definition.Software{{Name: name}})
	if err != nil {
		return err
	}
	for _, data := range p.Data {
		if dir, err := filepath.EvalSymlinks(data.Path); err == nil {
			setup.Mount([]string{dir})
		}
	}
	job := software.Job{Dir: ".."} // the trial runs in its folder work
	for variable, value := range p.Variables(name) {
		job.Env = append(job.Env, variable+"="+value)
	}
	launch, err := setup.Launch(ctx, job)
	if err != nil {
		return err
	}
	_, err = system.RunTrial(ctx, slices.Concat([]string{"env"}, job.Env, launch.Command(nil, []string{"/bin/sh", "-c", ":"})))
	return err
}
