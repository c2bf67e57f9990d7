package testjobs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

const (
	// maxRuns is how many codes a site tests at the same time.
	maxRuns = 4
	// retention is how long the files of a test job are kept, at most.
	retention = 7 * 24 * time.Hour
	// maxPolicy is how many bytes of siteapi.PollRequest.Tests count.
	maxPolicy = 100
)

// owner creates the test jobs.
var owner = auth.OwnerOf(siteapi.TestOwner)

// startRuns starts the runs that are due, and forgets the tests that sites do not run any more.
func (t *Tester) startRuns(ctx context.Context, records []*state.SiteTest) error {
	codes, err := t.codes()
	if err != nil {
		return err
	}
	all, err := t.cfg.Sites.Shared()
	if err != nil {
		return err
	}
	enrolled := map[string]*state.Site{}
	for _, site := range all {
		if site.EnrolledUs > 0 && site.RevokedUs == 0 {
			enrolled[site.Name] = site
		}
	}

	var errs []error
	bySite := map[string]map[string]*state.SiteTest{}
	for _, r := range records {
		if enrolled[r.Site] == nil {
			errs = append(errs, t.forget(ctx, r))
		} else if bySite[r.Site] == nil {
			bySite[r.Site] = map[string]*state.SiteTest{r.Definition: r}
		} else {
			bySite[r.Site][r.Definition] = r
		}
	}
	for _, site := range t.cfg.Scheduler.OnlineSites() {
		if record := enrolled[site.Name]; record != nil && !site.Poll.Drain { // a drained site may not know its policy
			errs = append(errs, t.startAt(ctx, &site, record.TestsRequestedUs, codes, bySite[site.Name]))
		}
	}
	return errors.Join(errs...)
}

// codes returns for each definition the versions that take jobs, the newest first. It leaves out drafts.
func (t *Tester) codes() (all [][]*state.Definition, err error) {
	var versions []*state.Definition
	err = t.cfg.State.View(func(v *state.View) (err error) {
		versions, err = v.AllDefinitionVersions()
		return err
	})
	for _, r := range slices.Backward(versions) {
		if ids.IsDraft(r.Version) || r.IsWithdrawn() || r.IsWaiting() {
			continue
		}
		if len(all) == 0 || all[len(all)-1][0].Name != r.Name {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], r)
	}
	slices.Reverse(all)
	return all, err
}

// startAt does the work of startRuns for one site. records are its own, by definition.
func (t *Tester) startAt(
	ctx context.Context, site *shape.Site, requestedUs int64, codes [][]*state.Definition,
	records map[string]*state.SiteTest,
) error {
	var errs []error
	untested, running := maps.Clone(records), 0
	for _, r := range records {
		if r.Running != nil {
			running++
		}
	}
	if site.Poll.Tests == "" {
		codes = nil
	}
	for _, versions := range codes {
		published, err := t.newestAllowed(site, versions)
		if err != nil {
			return err
		}
		if published == nil || published.Closed != "" || len(published.Definition.Tests) == 0 {
			continue
		}
		r := records[published.Record.Name]
		delete(untested, published.Record.Name)
		if running >= maxRuns && r.GetRunning() == nil || !t.isDue(r, published, site, requestedUs) {
			continue
		}
		started, err := t.start(ctx, site, published)
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("%s at %s: %w", published.Record.Ref(), site.Name, err))
		case started:
			running++
		case r.GetRunning() != nil: // the site cannot run the new tests, nor perhaps these
			errs = append(errs, command.DoIfCurrent(ctx, t.cfg.Log, &command.EndTests{
				Site: r.Site, Definition: r.Definition, FirstJob: r.Running.Jobs[0],
			}))
		}
	}
	for _, r := range untested {
		errs = append(errs, t.forget(ctx, r))
	}
	return errors.Join(errs...)
}

// newestAllowed returns the first of some versions that a site allows, and whose publisher may use it, or nil.
func (t *Tester) newestAllowed(site *shape.Site, versions []*state.Definition) (*definitions.Published, error) {
	for _, r := range versions {
		if site.Allows(shape.CodeOf(r), siteapi.TestOwner) &&
			t.cfg.Guard.MayTestAt(r.PublishedBy, site.Name) {
			return t.cfg.Definitions.Get(r.Ref())
		}
	}
	return nil, nil
}

// isDue reports whether a new run is needed. r is nil before the first one.
func (t *Tester) isDue(r *state.SiteTest, published *definitions.Published, site *shape.Site, requestedUs int64) bool {
	run := r.GetRunning()
	if run == nil {
		run = r.GetTried()
	}
	if run.GetVersion() != published.Record.Version || run.Policy != policyOf(site) || run.StartedUs < requestedUs {
		return true
	}
	return r.Running == nil && t.cfg.Now().UnixMicro() >= r.DueUs
}

func policyOf(site *shape.Site) string { return usertext.Clip(site.Poll.Tests, maxPolicy) }

// start creates a job for each test that the site accepts now. It reports whether there is one.
func (t *Tester) start(ctx context.Context, site *shape.Site, published *definitions.Published) (bool, error) {
	run := &command.StartTests{Site: site.Name, Policy: policyOf(site)}
	for i := range published.Definition.Tests {
		r := requestOf(published, &published.Definition.Tests[i])
		if refusal := refusalOf(site, published, r); refusal != nil {
			if refusal.Rule == shape.RuleDowntime { // all tests run after it
				return false, nil
			}
			continue
		}
		job, err := t.cfg.Jobs.Prepare(ctx, owner, jobs.CreateRequest{
			Definition: published.Record.Ref(), Request: r, Run: true,
		})
		if errors.Is(err, command.ErrInvalid) || errors.Is(err, command.ErrTooLarge) { // the author must hear of it
			job = t.cfg.Jobs.PrepareFailed(owner, published, r, "the job could not be started: "+err.Error())
		} else if err != nil {
			return false, err
		}
		job.SiteChoice = &command.SiteChoice{Wanted: []string{site.Name}}
		// A retry would hide a fault. But neither a preempted job nor a silent site shows anything about the code.
		job.Retry = &command.Retry{On: []string{string(definition.ClassPreempted)}, Lost: "requeue"}
		if kept := int64(retention.Seconds()); job.RetentionSeconds == 0 || job.RetentionSeconds > kept {
			job.RetentionSeconds = kept
		}
		run.Jobs = append(run.Jobs, job)
	}
	if len(run.Jobs) == 0 {
		return false, nil
	}
	return true, command.DoIfCurrent(ctx, t.cfg.Log, run)
}

func refusalOf(site *shape.Site, published *definitions.Published, r jobs.Request) *shape.Reason {
	return jobs.PlanWithoutQuotas(owner, published, r).Needs().WithCredentials(nil).Refusal(site)
}

// WhyUntested returns why a site refuses all tests of a code for a lasting reason, or "".
func WhyUntested(site *shape.Site, published *definitions.Published) (why string) {
	for _, test := range slices.Backward(published.Definition.Tests) {
		refusal := refusalOf(site, published, requestOf(published, &test))
		if refusal == nil || refusal.IsPassing() {
			return ""
		}
		why = fmt.Sprintf("the site refuses the test %s: %s", test.Name, refusal.Text())
	}
	return why
}

// requestOf returns the request for the job of a test. Its files are in the store already.
func requestOf(published *definitions.Published, test *definition.Test) jobs.Request {
	r := jobs.Request{Parameters: test.Values}
	r.Label, r.RunLimit = &test.Name, new(int64(test.Duration.Std().Seconds()))
	for _, given := range test.Files {
		for _, f := range published.Record.Files {
			if f.Path == given.Path {
				r.Uploads = append(r.Uploads, jobs.Upload{
					Name: given.Input, FileName: f.Path, Content: content.File{SHA256: f.Sha256, Size: f.Size},
				})
			}
		}
	}
	return r
}

func (t *Tester) forget(ctx context.Context, r *state.SiteTest) error {
	return command.DoIfCurrent(ctx, t.cfg.Log, &command.EndTests{Site: r.Site, Definition: r.Definition, Forget: true})
}
