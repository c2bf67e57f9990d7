package state

import (
	"slices"
	"time"

	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// Times from the end of a run of tests to the next one, if neither the code nor the policy changes.
const (
	testPause = 24 * time.Hour
	// doubtPause is for a run that has failed or has no outcome, and after a job failed with an error of its code.
	doubtPause = time.Hour
	// faultPause is after a job failed because of the site.
	faultPause = 3 * time.Minute
)

func keySiteTest(site, definition string) key { return newKey(tagSiteTest).text(site).text(definition) }

// IsTest reports whether a job runs a [[test]] of its definition.
func (j *Job) IsTest() bool { return j.Owner == siteapi.TestOwner }

// siteTest returns a record, nil if there is none.
func (t *tx) siteTest(site, definition string) *SiteTest {
	r := new(SiteTest)
	if !ids.ValidName(site) || !ids.ValidName(definition) || !t.get(keySiteTest(site, definition), r) {
		return nil
	}
	return r
}

// startTests begins a run.
func (t *tx) startTests(c *command.StartTests) *command.Result {
	if _, refusal := t.enrolledSite(c.Site); refusal != nil {
		return refusal
	}
	if len(c.Jobs) == 0 || len(c.Jobs) > definition.MaxTests || len(c.Policy) > maxText {
		return refuse(command.Result_INVALID, "a run has 1 to %d tests, and a short text for the policy", definition.MaxTests)
	}
	first := c.Jobs[0]
	if ids.ValidJob(first.Id) && t.job(first.Id) != nil {
		return new(command.Result) // repeated
	}
	run := &TestRun{Version: first.Version, Policy: c.Policy, StartedUs: t.now}
	for _, job := range c.Jobs {
		if job.Owner != siteapi.TestOwner || job.Digest != first.Digest {
			return refuse(command.Result_INVALID, "%.64q is not a test job of the same code", job.Id)
		}
		if r := t.createJob(job, nil); r.Code != command.Result_OK {
			return r
		}
		run.Jobs = append(run.Jobs, job.Id)
		t.now++ // lists need unique times of creation
	}

	r := t.siteTest(c.Site, first.Definition)
	if r == nil {
		r = &SiteTest{Site: c.Site, Definition: first.Definition}
	}
	t.deleteTestJobs(r.Running)
	r.Running = run
	t.put(keySiteTest(r.Site, r.Definition), r)
	return new(command.Result)
}

// endTests ends a run, or forgets the tests of a definition at a site.
func (t *tx) endTests(c *command.EndTests) *command.Result {
	r := t.siteTest(c.Site, c.Definition)
	switch {
	case r == nil:
		return new(command.Result) // repeated
	case c.Forget:
		t.deleteTestJobs(r.Running)
		t.delete(keySiteTest(r.Site, r.Definition))
		t.listOutcome(r, nil)
		return new(command.Result)
	case r.Running == nil || r.Running.Jobs[0] != c.FirstJob:
		return new(command.Result) // repeated
	case !slices.Contains([]string{"", definition.Passed, definition.Failed, definition.Differs}, c.Outcome):
		return refuse(command.Result_INVALID, "%.64q is not a valid outcome of a test", c.Outcome)
	}

	run, pause := r.Running, testPause
	for _, id := range run.Jobs {
		if j := t.job(id); j != nil && !j.Deleted && !isFinal(j) {
			t.abort(j, "the run of the tests has ended", false)
		}
	}
	if c.Outcome == "" || c.Outcome == definition.Failed {
		pause = doubtPause
	}
	r.Running, r.DueUs = nil, t.now+pause.Microseconds()
	r.Tried = &TestRun{Version: run.Version, Policy: run.Policy, StartedUs: run.StartedUs, EndedUs: t.now}
	if c.Outcome != "" {
		run.EndedUs, run.Outcome, run.Job = t.now, c.Outcome, usertext.Clip(c.Job, maxText)
		run.Message = usertext.Clip(c.Message, maxReason)
		if r.Last.GetOutcome() == definition.Passed || r.Last.GetOutcome() == c.Outcome {
			t.deleteTestJobs(r.Last) // the last jobs of a fault stay, to show what it was
		}
		t.listOutcome(r, run)
		r.Last = run
	}
	t.put(keySiteTest(r.Site, r.Definition), r)
	return new(command.Result)
}

func (t *tx) deleteTestJobs(run *TestRun) {
	for _, id := range run.GetJobs() {
		if j := t.job(id); j != nil {
			t.deleteJob(j)
		}
	}
}

// listOutcome replaces the last outcome in the lists of the site by the outcome of a run, which may be nil.
func (t *tx) listOutcome(r *SiteTest, run *TestRun) {
	s := t.site(r.Site)
	if s == nil || r.Last.GetOutcome() == run.GetOutcome() && r.Last.GetVersion() == run.GetVersion() {
		return
	}
	isOld := func(ref string) bool { return ref == r.Definition+"@"+r.Last.GetVersion() }
	s.FailedTests, s.DifferingTests = slices.DeleteFunc(s.FailedTests, isOld), slices.DeleteFunc(s.DifferingTests, isOld)
	switch run.GetOutcome() {
	case definition.Failed:
		s.FailedTests = append(s.FailedTests, r.Definition+"@"+run.Version)
	case definition.Differs:
		s.DifferingTests = append(s.DifferingTests, r.Definition+"@"+run.Version)
	}
	t.saveSite(s)
}

// testSooner brings the next run forward after a job of the code has failed at the site: its software may be broken.
func (t *tx) testSooner(site, code string, class definition.Class) {
	pause := faultPause
	if class == definition.ClassDefinition {
		pause = doubtPause
	} else if !IsFaultOfSite(class) {
		return
	}
	r := t.siteTest(site, code)
	if r == nil || r.Last.GetOutcome() == definition.Failed {
		return
	}
	r.DueUs = min(r.DueUs, r.Tried.GetEndedUs()+pause.Microseconds())
	t.put(keySiteTest(site, code), r)
}

// requestTests makes all tests of a site due.
func (t *tx) requestTests(c *command.RequestTests) *command.Result {
	s, refusal := t.enrolledSite(c.Site)
	if refusal != nil {
		return refusal
	}
	s.TestsRequestedUs = t.now
	t.saveSite(s)
	t.audit(&AuditEntry{Action: "test", Kind: "site", Name: s.Name})
	return new(command.Result)
}

// testWarning returns the outcome of the test of a job's code at the site, if its user must be warned of it.
func (s *Site) testWarning(j *Job) string {
	switch ref := j.Definition + "@" + j.DefinitionVersion; {
	case j.IsTest():
	case slices.Contains(s.FailedTests, ref):
		return definition.Failed
	case slices.Contains(s.DifferingTests, ref):
		return definition.Differs
	}
	return ""
}

// TestNotes warns the user of an attempt if the test of its code had not passed at its site. The attempt may be nil.
func (a *Attempt) TestNotes() []string {
	switch a.GetTestOutcome() {
	case definition.Failed:
		return []string{"the test of this code was failing at " + a.Site + ", and no other site could take the job; " +
			"check its results"}
	case definition.Differs:
		return []string{"the test of this code returned other values at " + a.Site + " than its author expects; " +
			"check the results of the job"}
	}
	return nil
}

// SiteTests returns the records of a site by definition, or those of all sites if its name is empty.
func (v *View) SiteTests(site string) ([]*SiteTest, error) {
	prefix := newKey(tagSiteTest)
	if site != "" {
		prefix = prefix.text(site)
	}
	return readAll[SiteTest](v, prefix)
}
