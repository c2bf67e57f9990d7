package wrapper

import (
	"cmp"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/sharing"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
	"consort/shared/script"
)

// This file decides whether a job may share a batch job with others.

// Inputs can be scripts or configuration files too. Large inputs, and long lists of them, are data.
const (
	maxSearchedInput  = 1 << 20 // bytes
	maxSearchedInputs = 20      // of one role
	maxSearchedFiles  = 500     // of a script
)

// needsOwnBatchJob reports whether sharing a batch job could change the result of the code, or delay it past a downtime.
// A later attempt does not share one either, because its neighbours may have caused the failure of the earlier attempt.
func (l *Launch) needsOwnBatchJob(r *workspace.Ready) (bool, error) {
	b, site := r.Bundle, r.Permission
	if l.IsLocal {
		return false, nil
	}

	if own := b.Definition.OwnSite(); site.Setup.HasAccount() || own.Name != "" || b.Definition.JobScript() != nil {
		return true, nil // its code can be anywhere at the site, and its options are for a whole batch job
	}

	sign, err := l.signInCode(b)
	if err != nil {
		return false, err
	}
	if sharing.IsFolder(sign) && site.Image == "" && !r.IsSandboxed() { // a container or a sandbox has its own /tmp
		l.Notes.Add("the code seems to use a fixed file name in %s, so it may clash with other jobs on the same node; "+
			"its author should use $TMPDIR", sign)
	}
	if sign == "" {
		sign = cmp.Or(l.signInRequest(r), l.signInFolder(r))
	}
	if sign != "" {
		l.Logger.Info("the job cannot share a batch job", "found", sign)
	}
	run := b.Definition.Run
	return sign != "" || run.Launcher != "" || !run.MayPack() || !l.Lease.IsFirstRun() || isNearDowntime(r), nil
}

// checkLane fails an attempt whose need for a batch job of its own has shown only while it ran. Neither the code nor
// the node is at fault, so it is repeated as after a preemption. Further jobs of the definition are not packed.
func (l *Launch) checkLane(b *definition.Bundle) error {
	if l.IsLocal || !l.Lease.IsFirstRun() || !batch.HasOutgrownLane(l.Dir.Meta()) {
		return nil
	}
	l.Definitions.Signs.Set(b.Digest, maxKeptSigns, "srun")
	return job.Failf(definition.ClassPreempted, "the site stopped the job, because it shared a batch job with other "+
		"jobs, and its srun call would have used their cores, memory or GPUs; the next attempt gets its own batch job")
}

// signInRequest searches what the code gets in addition to its own files.
func (l *Launch) signInRequest(r *workspace.Ready) string {
	texts := slices.Collect(maps.Values(r.Permission.Variables))
	for _, p := range l.Lease.Parameters {
		texts = append(texts, p.Values...)
	}
	for _, text := range texts {
		if sign := sharing.Sign([]byte(text)); sign != "" {
			return sign
		}
	}

	for _, paths := range r.Given.Inputs {
		for _, path := range paths[:min(len(paths), maxSearchedInputs)] {
			if sign := sharing.Sign(l.readSmallInput(r, path)); sign != "" {
				return sign
			}
		}
	}
	return ""
}

// signInFolder searches the files of a script, any of which can be code. What is too much to search is a sign.
func (l *Launch) signInFolder(r *workspace.Ready) string {
	for i, f := range r.Inputs.Folder {
		if i == maxSearchedFiles || f.Executable && f.Size > maxSearchedInput {
			return "a large folder or program"
		}
		if sign := l.searchFile(r, f).Sign; sign != "" {
			return sign
		}
	}
	return ""
}

// searchFile reads a content once for all rows and all edits of a script.
func (l *Launch) searchFile(r *workspace.Ready, f script.File) sharing.Findings {
	const keptFindings = 20 * maxSearchedFiles
	if filelist.IsFolder(f.Path) || f.Size > maxSearchedInput {
		return sharing.Findings{}
	}
	found, _ := l.Definitions.Searched.Get(strings.Clone(f.SHA256), keptFindings, func() (sharing.Findings, error) {
		data := l.readSmallInput(r, script.ResultPath("", f.Path))
		found := sharing.Findings{Sign: sharing.SignInProgram(data), ControlsJob: controlsJob.Match(data)}
		if filelist.Hash(data) != f.SHA256 { // unreadable, or changed by an interrupted attempt: only valid for this job
			return found, staging.ErrMismatch
		}
		return found, nil
	})
	return found
}

// readSmallInput returns nothing for a large file, a folder, or a link to a data folder.
func (l *Launch) readSmallInput(r *workspace.Ready, path string) []byte {
	f, size, err := l.Dir.Open(filepath.Join(r.Work(), path))
	if err != nil {
		return nil
	}
	defer f.Close()
	if size > maxSearchedInput {
		return nil
	}
	data, _ := io.ReadAll(io.LimitReader(f, size)) // the code meets the same error
	return data
}

// maxKeptSigns is how many definitions are remembered.
const maxKeptSigns = 1000

// signInCode searches the files of a definition, once for all its jobs.
func (l *Launch) signInCode(b *definition.Bundle) (string, error) {
	return l.Definitions.Signs.Get(b.Digest, maxKeptSigns, func() (string, error) {
		for _, f := range b.Files {
			data, err := f.Bytes()
			if err != nil {
				return "", err
			}
			if sign := sharing.SignInProgram(data); sign != "" {
				return sign, nil
			}
		}
		return "", nil
	})
}

// isNearDowntime reports whether the batch system might hold a shared batch job back until after a planned downtime,
// because its wall time is longer than the attempt needs.
func isNearDowntime(r *workspace.Ready) bool {
	start := r.Downtime()
	return !start.IsZero() && time.Until(start) < r.RunLimit()+time.Hour
}

var controlsJob = lazyregexp.New(`scancel|scontrol\W+(requeue|update|suspend|u?hold)`)

// maySignalItself reports whether a job must stay out of arrays. In Slurm, the id of one member names the whole array,
// and scancel can ignore the ids of the others. batch/variables.sh guards against the calls that are not found here.
func (l *Launch) maySignalItself(r *workspace.Ready) bool {
	b, folder := r.Bundle, r.Inputs.Folder
	if b.Definition.JobScript() != nil {
		return true
	}

	for _, f := range b.Files {
		if data, err := f.Bytes(); err != nil || controlsJob.Match(data) {
			return true
		}
	}
	for _, p := range l.Lease.Parameters {
		if slices.ContainsFunc(p.Values, controlsJob.MatchString) {
			return true
		}
	}
	for _, f := range folder[:min(len(folder), maxSearchedFiles)] {
		if l.searchFile(r, f).ControlsJob {
			return true
		}
	}
	return false
}
