package cli

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/agent/shellenv"
	"consort/shared/ids"
	"consort/shared/setting"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file deletes the stored environments that no job can use any more. In doubt, and after any error, an environment
// stays: a later command asks again, and the agent deletes it after shellenv.Life.

const (
	shellSample   = 8  // environments that a command checks besides those of its own jobs
	maxShellChain = 20 // jobs that are read for one environment
	maxShellDelay = 5 * time.Second
)

// tidyShells is for a command that has stopped or deleted the jobs or sweeps with the given ids.
func (a *App) tidyShells(ctx context.Context, c *userapi.Client, changed ...string) {
	if sites, _ := filepath.Glob(filepath.Join(a.Getenv("HOME"), ".consort", "*", "*", "agent.toml")); sites == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxShellDelay)
	defer cancel()

	server, err := c.Version(ctx)
	if err != nil {
		return
	}
	own, _, err := ownSites(ctx, c) // to another user, all jobs would seem to be gone
	if err != nil {
		return
	}
	for _, site := range own {
		if dir := a.shellsOf(server.ClusterID, site.Name); dir != "" {
			removeUnusable(ctx, c, dir, changed)
		}
	}
}

// tidyAfterSbatch looks only at the site that the command has used.
func (r *scriptRun) tidyAfterSbatch(ctx context.Context) {
	shell, _ := r.asked.Shell.(*localShell)
	if shell == nil || shell.dir == "" || r.flags.dryRun {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxShellDelay)
	defer cancel()
	removeUnusable(ctx, r.c, shell.dir, nil)
}

func removeUnusable(ctx context.Context, c *userapi.Client, dir shellenv.Dir, changed []string) {
	for _, n := range dir.Notes(changed, shellSample) {
		mayUse := jobMayUse
		if ids.ValidSweep(n.ID) {
			mayUse = sweepMayUse
		}
		if !mayUse(ctx, c, n) {
			_ = dir.Remove(n.Number)
		}
	}
}

// sweepMayUse reports whether a sweep exists, and may still start rows with the number of a note.
func sweepMayUse(ctx context.Context, c *userapi.Client, n shellenv.Note) bool {
	s, err := c.Sweep(ctx, n.ID)
	if err != nil {
		return !userapi.IsNotFound(err)
	}
	isSameVersion := s.Definition+"@"+s.DefinitionVersion == n.Definition
	hasEarlierRows := s.HasVersions && !s.HasEnded()
	if isSameVersion || hasEarlierRows {
		return true
	}

	stored, err := storedBundle(ctx, c, s)
	if err != nil {
		return true
	}
	place := stored.Definition.OwnSite().InPlace
	return place != nil && place.Number == n.Number
}

// jobMayUse reports whether the job of a note, or a job in its place, may still start.
func jobMayUse(ctx context.Context, c *userapi.Client, n shellenv.Note) bool {
	job, err := c.Job(ctx, n.ID)
	if userapi.IsNotFound(err) { // a job that has replaced it has the same definition
		list, err := c.Jobs(ctx, userapi.JobQuery{Definition: n.Definition, Limit: 1})
		if err != nil {
			return !userapi.IsNotFound(err)
		}
		return len(list.Jobs) > 0
	}
	return err != nil || !uws.Phase(job.Phase).Final() || mayBeRenewed(ctx, c, job)
}

// mayBeRenewed reports whether the server may give a job a new one; see coordinator/jobs/renew.go. Each renewal begins
// at a sweep further up the chain.
func mayBeRenewed(ctx context.Context, c *userapi.Client, job *userapi.Job) bool {
	chain := sourcesOf(job)
	for i := 0; i < len(chain); i++ {
		if i == maxShellChain {
			return true
		}
		if !ids.ValidJob(chain[i]) {
			sweep, _, _ := strings.Cut(chain[i], "_") // a row follows
			if _, err := c.Sweep(ctx, sweep); !ids.ValidSweep(sweep) || !userapi.IsNotFound(err) {
				return true
			}
			continue
		}

		source, err := c.Job(ctx, chain[i])
		if userapi.IsNotFound(err) {
			continue
		}
		if err != nil || source.ReplacedBy != "" {
			return true
		}
		for _, id := range sourcesOf(source) {
			if !slices.Contains(chain, id) {
				chain = append(chain, id)
			}
		}
	}

	if job.ReplacedBy == "" {
		return false
	}
	next, err := c.Job(ctx, job.ReplacedBy) // it may still wait, although the sweep is gone
	return err != nil || !uws.Phase(next.Phase).Final() || next.ReplacedBy != ""
}

// sourcesOf returns the jobs, sweeps and rows on which a job depends.
func sourcesOf(job *userapi.Job) []string {
	sources := []string{job.Sweep}
	for _, text := range job.After {
		for _, d := range setting.ParseAfter(text) {
			sources = append(sources, d.Target)
		}
	}
	for _, in := range job.Inputs {
		sources = append(sources, in.FromJob, in.FromSweep)
	}
	return slices.DeleteFunc(sources, func(id string) bool { return id == "" })
}
