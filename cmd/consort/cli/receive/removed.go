package receive

import (
	"maps"
	"os"
	"slices"
	"strconv"

	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const stillReceived = "later jobs still receive these files until you delete them on this machine"

// removedBy returns the paths that a single job has received and removed. It returns nil if the job's files go to
// another directory, or if the job has no such report: it is reused, or was stored without one.
func (o *Origin) removedBy(job *userapi.Job, dir string) (paths []string) {
	isDeliveredHere := dir == o.Here && o.AtSite == ""
	if !isDeliveredHere || len(job.Attempts) == 0 || !uws.Phase(job.Phase).Final() {
		return nil
	}

	if o.HasOtherFiles { // the bitmap is about another list
		return nil
	}

	removed := job.ResultsAttempt().Removed
	if len(removed) == 0 {
		return nil
	}

	byStored := map[string]string{}
	for p := range o.Sent {
		byStored[o.Stored(p)] = p
	}
	index := script.NewIndex(o.Directory, slices.Collect(maps.Keys(byStored)))
	for _, stored := range index.Paths(removed) {
		paths = append(paths, byStored[stored])
	}
	return paths
}

// mayRemove reports whether a file can follow its removal by a job. Behind a link, the script may have removed only that
// link. What replaces a hidden file, as after "git gc", does not arrive unasked. And the options say what is never sent.
func (o *Origin) mayRemove(p string) bool {
	local := o.Local(p)
	_, why := o.Target(o.Here, o.Stored(p))
	return delivery.WithoutLinks(local) == local && why != WhyHidden && why != WhyOptions
}

// RemovalWarnings names the files that a single job has removed, and that are still here after its delivery.
func (o *Origin) RemovalWarnings(job *userapi.Job) []string {
	removed := o.removedBy(job, o.Results)
	if removed == nil {
		for _, note := range siteapi.JoinNotes(job.Notes, job.NoteCodes) {
			if note.Is(siteapi.NoteRemoved) {
				return []string{note.Text, stillReceived}
			}
		}
	}

	var quoted []string
	for _, p := range removed {
		if info, err := os.Lstat(o.Local(p)); err == nil && !info.IsDir() && o.Sent[p] != "" {
			quoted = append(quoted, strconv.Quote(p))
		}
	}
	if quoted == nil {
		return nil
	}
	return []string{siteapi.RemovedNotePrefix + ": " + project.Some(quoted), stillReceived}
}
