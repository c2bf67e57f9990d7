package jobpage

import (
	"context"

	"consort/coordinator/api/page"
	"consort/shared/ids"
)

// relative is a sweep or another job with which a job has to do.
type relative struct{ Text, Title, URL string }

// relatives returns the sweep of a job, the jobs before and after it in its place, and what its inputs depend on. It
// leaves out those that the user may not read, or that are deleted.
func (v *jobView) relatives(ctx context.Context, d *jobData) (all []relative) {
	seen := map[string]bool{"": true}
	add := func(text, id string) {
		if seen[id] {
			return
		}
		seen[id] = true
		if !ids.ValidSweep(id) {
			if j, err := v.Jobs.Head(ctx, v.user, "", id); err == nil {
				all = append(all, relative{text + " the job", page.JobTitle(j) + " (" + id[:11] + ")", v.path("jobs", id)})
			}
		} else if s, err := v.Sweeps.Head(ctx, v.user, id); err == nil {
			all = append(all, relative{text + " the sweep", s.Name, page.SweepPath(v.root, v.user.Owner(), s)})
		}
	}
	add("Row "+d.Row+" of", d.Sweep)
	add("Replaces", d.Replaces)
	add("Was replaced by", d.ReplacedBy)
	for _, target := range d.Spec.After.Targets() {
		add("Depends on", target.Source)
	}
	add("Got no input from", d.FailedBy)
	for _, in := range d.Spec.Inputs {
		if !d.phase().Final() {
			add("Waits for", in.Awaits())
		}
		add("Gathers the results of", in.Gathering.GetSweep())
	}
	return all
}
