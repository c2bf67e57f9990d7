package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// beginStays completes the results that have stayed at the site of an attempt, and returns the manifest with them.
func (t *tx) beginStays(a *Attempt, m *command.Manifest) *command.Manifest {
	if !hasStays(m.GetOutputs()) {
		return m
	}
	m = proto.CloneOf(m)
	for i, o := range m.Outputs {
		if s := o.Stay; s != nil {
			o.Stay = &command.Stay{Digest: s.Digest, Site: a.Site, UntilUs: addSeconds(t.now, max(0, s.KeepSeconds)),
				Upload: command.FirstStayUpload + uint64(i)}
		}
	}
	t.putIndex(keyStay(a.Site, a.Job))
	t.events = append(t.events, Event{Kind: StayEvent, Site: a.Site, Job: a.Job})
	return m
}

func hasStays(outputs []*command.Output) bool { return slices.ContainsFunc(outputs, stays) }

func stays(o *command.Output) bool { return o.Stay != nil }

// siteOfStays returns the site that still has a copy of some of the results, or "".
func siteOfStays(outputs []*command.Output) string {
	for _, o := range outputs {
		if stays(o) && !o.Stay.Removed {
			return o.Stay.Site
		}
	}
	return ""
}

// changeStay changes a result that has stayed at its site. Its job may be deleted while other jobs need the result.
func (t *tx) changeStay(c *command.ChangeStay) *command.Result {
	j, results := t.job(c.Job), new(Results)
	if j == nil || !t.get(keyResults(c.Job), results) {
		return refuseNoJob(c.Job)
	}
	o := results.Output(c.Output)
	if o.GetStay() == nil {
		return refuseJob(j, command.Result_NOT_FOUND, "result %.64q is not kept at its site", c.Output)
	}
	if c.Change == command.ChangeStay_ARRIVE {
		return t.noteArrived(c.Files)
	}

	s, old := o.Stay, proto.CloneOf(o.Stay)
	switch {
	case c.Change == command.ChangeStay_REMOVE:
		s.Removed, s.Wanted = true, false
	case s.Sent || s.Removed:
	case c.Change == command.ChangeStay_SEND:
		s.Sent, s.Wanted, s.Lost = true, false, false
	case c.Change == command.ChangeStay_FIND:
		s.Lost = false
	case c.Change == command.ChangeStay_LOSE, t.site(s.Site).GetRevokedUs() > 0:
		s.Lost, s.Wanted = true, false
	default:
		s.Wanted = !s.Lost
	}
	if proto.Equal(old, s) {
		return jobResult(j)
	}

	t.put(keyResults(c.Job), results)
	if siteOfStays(results.Outputs) == "" {
		t.delete(keyStay(s.Site, c.Job))
	}
	t.events = append(t.events, Event{Kind: StayEvent, Site: s.Site, Job: c.Job})
	if !isListed(j) {
		return jobResult(j)
	}
	after := proto.CloneOf(j)
	after.ResultBytes = outputBytes(results.Outputs)
	t.saveJob(j, after)
	return jobResult(after)
}

// noteArrived records that the coordinators have files that were only at a site.
func (t *tx) noteArrived(files []*command.File) *command.Result {
	isMalformed := func(f *command.File) bool { return !ids.ValidSHA256(f.Sha256) || f.Size < 0 }
	if len(files) > command.MaxManifestPart || slices.ContainsFunc(files, isMalformed) {
		return refuse(command.Result_INVALID, "the files of a result are malformed")
	}
	for _, f := range files {
		t.noteStored(f.Sha256, f.Size)
	}
	return new(command.Result)
}

// noteStored corrects the record of a file that was only at a site.
func (t *tx) noteStored(sha string, size int64) {
	if c := new(Content); t.get(keyContent(sha), c) && c.AtSite {
		c.AtSite, c.Size = false, size
		t.put(keyContent(sha), c)
		t.events = append(t.events, Event{Kind: FileEvent, File: sha})
	}
}

// reportEndOfStays wakes the site that has results of a job that is deleted or archived, so that it deletes them.
func (t *tx) reportEndOfStays(j *Job) {
	if results := new(Results); t.get(keyResults(j.Id), results) && siteOfStays(results.Outputs) != "" {
		t.events = append(t.events, Event{Kind: StayEvent, Site: siteOfStays(results.Outputs), Job: j.Id})
	}
}
