package doctor

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"consort/agent"
	"consort/agent/batch"
	"consort/agent/policy"
	"consort/agent/software"
	"consort/shared/definition"
)

// checkSoftware runs a trial job for each software that needs more than variables. It also does so if this
// machine lacks a folder of its path, because the compute nodes may have it.
func checkSoftware(ctx context.Context, cfg Config, site agent.Config, where batch.Placement) (all []Result) {
	p, err := policy.Load(site.Policy)
	if err != nil {
		return nil // checkPolicy reports it
	}
	for _, name := range slices.Sorted(maps.Keys(p.Software)) {
		if s := p.Software[name]; !s.NeedsSetup() && !slices.ContainsFunc(s.Path, isNoFolder) {
			continue
		}
		trial, cancel := context.WithTimeout(ctx, cfg.TrialTimeout)
		result := ok("software "+name, "a trial job got it")
		if err := trySoftware(trial, cfg.Batch(site), where, p, name); err != nil {
			result = problem(result.Check, err.Error(), "correct [software."+name+"] in the policy; see docs/software.md")
		}
		cancel()
		all = append(all, result)
	}
	return all
}

func isNoFolder(path string) bool {
	info, err := os.Stat(path)
	return err != nil || !info.IsDir()
}

// pathScript fails if one of its arguments is no folder.
const pathScript = `for dir do [ -d "$dir" ] || { echo "the folder $dir of path is missing" >&2; exit 1; }; done`

func trySoftware(ctx context.Context, system Batch, where batch.Placement, p *policy.Policy, name string) error {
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
	check := append([]string{"/bin/sh", "-c", pathScript, "consort"}, p.Software[name].Path...)
	_, err = system.RunTrial(ctx, where, slices.Concat([]string{"env"}, job.Env, launch.Command(nil, check)))
	return err
}
