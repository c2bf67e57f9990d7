package attempt

import (
	"cmp"
	"errors"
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
	"consort/shared/script"
)

// Inputs can be scripts or configuration files too. Large inputs, and long lists of them, are data.
const (
	maxSearchedInput  = 1 << 20 // bytes
	maxSearchedInputs = 20      // of one role
	maxSearchedFiles  = 500     // of a script
)

// needsOwnBatchJob reports whether sharing a batch job could change the result of the code, or delay it past a downtime.
// A later attempt does not share one either, because its neighbours may have caused the failure of the earlier attempt.
func (a *Attempt) needsOwnBatchJob(r *workspace.Ready) (bool, error) {
	b, site := r.Bundle, r.Permission
	if a.rt.IsLocal {
		return false, nil
	}

	if own := b.Definition.OwnSite(); site.Setup.HasAccount() || own.Name != "" || b.Definition.JobScript() != nil {
		return true, nil // its code can be anywhere at the site, and its options are for a whole batch job
	}

	sign, err := a.signInCode(b)
	if err != nil {
		return false, err
	}
	if sharing.IsFolder(sign) && site.Image == "" { // a container has its own /tmp
		a.Notes.Add("the code seems to use a fixed file name in %s, so it may clash with other jobs on the same node; "+
			"its author should use $TMPDIR", sign)
	}
	if sign == "" {
		sign = cmp.Or(a.signInRequest(r), a.signInFolder(r))
	}
	if sign != "" {
		a.Logger.Info("the job cannot share a batch job", "found", sign)
	}
	run := b.Definition.Run
	return sign != "" || run.Launcher != "" || !run.MayPack() || !a.Lease.IsFirstRun() || isNearDowntime(r), nil
}

// checkLane fails an attempt whose need for a batch job of its own has shown only while it ran. Neither the code nor
// the node is at fault, so it is repeated as after a preemption. Further jobs of the definition are not packed.
func (a *Attempt) checkLane(b *definition.Bundle) error {
	if a.rt.IsLocal || !a.Lease.IsFirstRun() || !batch.HasOutgrownLane(a.Dir.Meta()) {
		return nil
	}
	a.Definitions.Signs.Set(b.Digest, maxKeptSigns, "srun")
	return job.Failf(definition.ClassPreempted, "the site stopped the job, because it shared a batch job with other "+
		"jobs, and its srun call would have used their cores, memory or GPUs; the next attempt gets its own batch job")
}

// excuseLane replaces a failure that a neighbour may have caused: the memory that the lanes share has run out, and the
// code was not seen above its own. It is repeated like in checkLane, and the attempt without neighbours decides.
func (a *Attempt) excuseLane(end batch.Record, result error) error {
	failure, failed := errors.AsType[*job.Failure](result)
	if !failed || end.Cause != batch.Exited && end.Cause != batch.Unknown || !a.Lease.IsFirstRun() ||
		failure.Class == definition.ClassPreempted || !batch.ReadSamples(a.Dir.Meta()).NodeRanOut {
		return result
	}
	return job.Failf(definition.ClassPreempted, "the job shared a batch job with other jobs, and failed after one of "+
		"their processes, or one of its own, was killed for using too much memory; the next attempt gets its own "+
		"batch job")
}

// signInRequest searches what the code gets in addition to its own files.
func (a *Attempt) signInRequest(r *workspace.Ready) string {
	texts := slices.Collect(maps.Values(r.Permission.Variables))
	for _, p := range a.Lease.Parameters {
		texts = append(texts, p.Values...)
	}
	for _, text := range texts {
		if sign := sharing.Sign([]byte(text)); sign != "" {
			return sign
		}
	}

	for _, paths := range r.Given.Inputs {
		for _, path := range paths[:min(len(paths), maxSearchedInputs)] {
			if sign := sharing.Sign(a.readSmallInput(r, path)); sign != "" {
				return sign
			}
		}
	}
	return ""
}

// signInFolder searches the files of a script, any of which can be code. What is too much to search is a sign.
func (a *Attempt) signInFolder(r *workspace.Ready) string {
	for i, f := range r.Inputs.Folder {
		if i == maxSearchedFiles || f.Executable && f.Size > maxSearchedInput {
			return "a large folder or program"
		}
		if sign := a.searchFile(r, f).Sign; sign != "" {
			return sign
		}
	}
	return ""
}

// searchFile reads a content once for all rows and all edits of a script.
func (a *Attempt) searchFile(r *workspace.Ready, f script.File) sharing.Findings {
	const keptFindings = 20 * maxSearchedFiles
	if filelist.IsFolder(f.Path) || f.Size > maxSearchedInput {
		return sharing.Findings{}
	}
	found, _ := a.rt.Definitions.Searched.Get(strings.Clone(f.SHA256), keptFindings, func() (sharing.Findings, error) {
		data := a.readSmallInput(r, script.ResultPath("", f.Path))
		found := sharing.Findings{Sign: sharing.SignInProgram(data), ControlsJob: controlsJob.Match(data)}
		if filelist.Hash(data) != f.SHA256 { // unreadable, or changed by an interrupted attempt: only valid for this job
			return found, staging.ErrMismatch
		}
		return found, nil
	})
	return found
}

// readSmallInput returns nothing for a large file, a folder, or a link to a data folder.
func (a *Attempt) readSmallInput(r *workspace.Ready, path string) []byte {
	f, size, err := a.Dir.Open(filepath.Join(r.Work(), path))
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
func (a *Attempt) signInCode(b *definition.Bundle) (string, error) {
	return a.Definitions.Signs.Get(b.Digest, maxKeptSigns, func() (string, error) {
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
	start := r.NextDowntime()
	return !start.IsZero() && time.Until(start) < r.RunLimit()+time.Hour
}
