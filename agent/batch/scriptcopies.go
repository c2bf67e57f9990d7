package batch

import (
	"context"
	"slices"
	"strings"
	"time"
)

// This file finds a job script whose submit had no answer, at a centre whose sbatch submits a copy of the wrapper.

const (
	// maxScriptReads is how often the batch system is asked in vain for the script of one job.
	maxScriptReads = 3
	// submitMargin is for the clocks of two machines, and for a job that was prepared again after its submit.
	submitMargin = time.Hour
)

// scriptCopy is what is known about the script of a batch job.
type scriptCopy struct {
	name  string // Spec.Name; empty: it is no wrapper
	reads int    // maxScriptReads after an answer
}

// nameCopies gives such jobs in the queue's answer the names of their Specs.
func (t *Tracker) nameCopies(ctx context.Context, list []Status) {
	if lister, canList := t.system.(OtherLister); canList {
		t.readCopies(ctx, lister, list)
	}

	listed := map[string]scriptCopy{}
	for i, s := range list {
		c, isKnown := t.copies[s.ID]
		if isKnown {
			listed[s.ID] = c
		}
		if c.name != "" {
			list[i].Name = c.name
		}
	}
	t.copies = listed
}

// readCopies reads the scripts of the account's unknown jobs that have the directory and the time of a lost submit.
func (t *Tracker) readCopies(ctx context.Context, lister OtherLister, list []Status) {
	isFollowed := map[string]bool{}
	lost := t.all(func(j *Job) bool {
		isFollowed[j.ref.ID] = true
		isNamed := func(s Status) bool { return s.Name == j.spec.Name }
		return j.evidence.isScript && j.ambiguous && j.spec.JobScript.Task == "" && !slices.ContainsFunc(list, isNamed)
	})
	if len(lost) == 0 {
		return
	}

	for _, o := range lister.OtherJobs() {
		reads := t.copies[o.ID].reads
		if isFollowed[o.ID] || reads == maxScriptReads || !slices.ContainsFunc(lost, o.mayBe) {
			continue
		}
		text, err := lister.ScriptOf(ctx, o.ID)
		if err != nil {
			t.cfg.Logger.Warn("a submission got no response, and the agent cannot check whether this batch job "+
				"was created by that submission", "batch", o.ID, "error", err)
			t.copies[o.ID] = scriptCopy{reads: reads + 1}
			return
		}
		t.copies[o.ID] = scriptCopy{nameOfWrapper(text), maxScriptReads}
	}
}

func (o OtherJob) mayBe(j *Job) bool {
	isOlder := !o.Submitted.IsZero() && o.Submitted.Before(j.Ref().Submitted.Add(-submitMargin))
	isInArray := strings.Contains(o.ID, "_")
	if o.HasEnded || isOlder || isInArray {
		return false
	}
	return o.WorksIn(j.spec.JobScript.StartDir)
}

// nameMark begins the line of a wrapper that has its Spec.Name.
const nameMark = "\n# wrapper of "

func nameOfWrapper(text string) string {
	_, rest, _ := strings.Cut(text, nameMark)
	name, _, _ := strings.Cut(rest, "\n")
	return name
}
