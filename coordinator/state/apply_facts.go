package state

import (
	protoreflect "google.golang.org/protobuf/reflect/protoreflect"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// maxLogs is the greatest number of logs of an attempt: stdout, stderr and provenance.
const maxLogs = 3

func checkFacts(j *Job, f *command.Facts) *command.Result {
	if len(f.GetLogs()) > maxLogs {
		return refuseJob(j, command.Result_INVALID, "an attempt has at most %d logs", maxLogs)
	}
	for _, l := range f.GetLogs() {
		if !ids.ValidSHA256(l.Sha256) || l.Size < 0 {
			return refuseJob(j, command.Result_INVALID, "log %.64q: its SHA-256 or size is malformed", l.Name)
		}
	}
	if home := f.GetFiles().GetHome(); home != nil && (!ids.ValidSHA256(home.Sha256) || home.Size < 0) {
		return refuseJob(j, command.Result_INVALID, "the SHA-256 or size of the home directory is malformed")
	}
	return nil
}

// storeReport stores what a site reports at the end of an attempt.
func (t *tx) storeReport(j *Job, a *Attempt, f *command.Facts, fragment *command.Fragment) {
	t.mergeFacts(j, a, f)
	t.setStartTimes(j, a)
	t.storeFragment(j, a, fragment)
}

// mergeFacts adds facts to an attempt: each field that is set replaces the old value. Nothing is added to deleted jobs.
func (t *tx) mergeFacts(j *Job, a *Attempt, f *command.Facts) {
	if f == nil || j.Deleted {
		return
	}
	if a.Facts == nil {
		a.Facts = new(command.Facts)
	}
	merged := a.Facts.ProtoReflect()
	f.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		merged.Set(field, value)
		return true
	})
	if len(f.Notes) > 0 { // new notes must not inherit the codes of the old ones
		a.Facts.NoteCodes = f.NoteCodes
	}
	a.adjustClock(t.now)
	if home := f.Files.GetHome(); home != nil { // it lives as long as the logs, and counts for the quota
		if !t.has(keyReference(home.Sha256, logHolder(a.Job, a.Epoch))) {
			a.ExtraBytes += home.Size
		}
		t.addReference(logHolder(a.Job, a.Epoch), home.Sha256, home.Size)
	}
	for _, l := range f.Logs {
		if ids.IsPersonal(a.Site) && !t.has(keyReference(l.Sha256, logHolder(a.Job, a.Epoch))) {
			a.ExtraBytes += l.Size
		}
		t.addReference(logHolder(a.Job, a.Epoch), l.Sha256, l.Size)
	}
}

// setStartTimes sets the start time of code that runs or has run. The site's own start time is used within the limits
// of lease and end. Without one, code that has an exit code started at the end.
func (t *tx) setStartTimes(j *Job, a *Attempt) {
	f := a.GetFacts()
	if f.GetStartedUs() <= 0 && (f == nil || f.ExitCode == nil) {
		return
	}
	ended := t.now
	if j.EndedUs > 0 {
		ended = j.EndedUs
	}
	started := ended
	if f.StartedUs > 0 {
		started = min(max(a.clusterTime(f.StartedUs), a.LeasedUs), ended)
	}
	if a.RunningUs == 0 {
		a.RunningUs = started
	}
	if j.StartedUs == 0 {
		j.StartedUs = a.RunningUs
	}
}

// storeFragment stores a site's signed provenance as received. It does not check the number: an error of the site's
// counter must not lose results, and a verifier finds gaps and repeats.
func (t *tx) storeFragment(j *Job, a *Attempt, f *command.Fragment) {
	if f == nil || j.Deleted {
		return
	}
	a.Fragment = f.Number
	t.put(keyFragment(a.Job, a.Epoch), &FragmentRecord{Site: a.Site, Job: a.Job, Epoch: a.Epoch,
		ReceivedUs: t.now, Fragment: f})
	t.putIndex(keySiteFragment(a.Site, f.Number, a.Job, a.Epoch))
	if s := t.site(a.Site); s != nil && f.Number > s.LastFragment {
		s.LastFragment = f.Number
		t.put(keySite(s.Name), s)
	}
}
