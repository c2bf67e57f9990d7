package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/ownscript"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/retry"
	"consort/shared/setting"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/userkey"
	"consort/shared/usertext"
)

// This file has what "consort run" does for a personal site.

func (r *scriptRun) addSiteFlags() {
	const own = "at your own site: "
	flags, a := r.cmd.Flags(), &r.account
	flags.StringArrayVar(&a.Modules, "module", nil, own+"load the module with this `name`; repeatable")
	flags.StringVar(&a.Conda, "conda", "", own+"use the conda environment with this `name` or path")
	flags.StringVar(&a.Partition, "partition", "", own+"`name` of the partition")
	flags.StringVar(&a.Account, "account", "", own+"`name` of the account to charge")
	flags.StringVar(&a.QOS, "qos", "", own+"`name` of the quality of service")
	flags.StringVar(&r.constraint, "constraint", "", own+"`features` that the nodes must have")
}

// ownSites returns the personal sites of the caller, and all sites.
func ownSites(ctx context.Context, c *userapi.Client) (own, all []userapi.Site, _ error) {
	list, err := c.Sites(ctx)
	if err != nil {
		return nil, nil, err
	}
	if !slices.ContainsFunc(list.Sites, func(s userapi.Site) bool { return s.Owner != "" }) {
		return nil, list.Sites, nil
	}
	me, err := c.Account(ctx, "") // an operator sees those of others
	return slices.DeleteFunc(slices.Clone(list.Sites), func(s userapi.Site) bool { return s.Owner != me.Name }), list.Sites, err
}

func (r *scriptRun) findOwnSites(ctx context.Context) error {
	own, all, err := ownSites(ctx, r.c)
	a := &r.account
	a.Sites = slices.DeleteFunc(own, func(s userapi.Site) bool { return s.State == "revoked" || s.State == "invited" })
	for i, name := range r.job.Settings.Sites {
		isShared := func(s userapi.Site) bool { return s.Owner == "" && (s.Name == name || slices.Contains(s.Tags, name)) }
		if site := ownscript.FindSite(a.Sites, name); site != nil && !slices.ContainsFunc(all, isShared) {
			r.job.Settings.Sites[i] = site.Name
		}
	}
	isOthers := func(s userapi.Site) bool { return s.Owner != "" && ownscript.FindSite(a.Sites, s.Name) == nil }
	r.asked.AllSites = slices.DeleteFunc(all, isOthers)
	a.Wanted = r.job.Settings.Sites
	a.Ask = func(q siteapi.FileQuestion) (*siteapi.FileAnswer, error) { return r.askSite(ctx, q) }
	return err
}

func (r *scriptRun) askSite(ctx context.Context, q siteapi.FileQuestion) (*siteapi.FileAnswer, error) {
	server, err := r.c.Version(ctx)
	if err != nil {
		return nil, err
	}
	q.ID = cmp.Or(q.ID, ids.NewKey())
	q.Time = time.Now()
	q.Key = r.key.Public()
	q.Signature = r.key.Sign(userkey.OfQuestion(server.ClusterID, r.account.Name, q.Content()))
	answer, err := r.c.AskSite(ctx, r.account.Name, q)
	if err == nil && (answer.Problem != "" || len(answer.Files) != len(q.Paths)) {
		err = fmt.Errorf("cannot check the files at %s: %s", r.account.Name, answer.Problem)
	}
	return answer, err
}

func (r *scriptRun) readSiteFlags() (err error) {
	a := &r.account
	r.asked.Account, r.asked.Resources = a, map[string]string{}
	for _, f := range r.job.Fields {
		if key, isResource := strings.CutPrefix(strings.ToLower(f.Name), definition.ResourcePrefix); isResource {
			r.asked.Resources[key] = f.Value
		}
	}
	if r.constraint != "" {
		a.Options = []string{"--constraint=" + r.constraint}
	}
	conda, condaErr := a.MustBePath(a.Conda)
	a.Conda = cmp.Or(strings.TrimPrefix(conda, a.Name+":"), a.Conda)
	if a.Results, err = a.MustBePath(r.asked.Results); a.Results != "" {
		r.news.Say(news.Aside("The new files stay in " + r.asked.Results + ", where later jobs can read them. They " +
			"are not stored among the job's results."))
		r.asked.Results = ""
	}
	if strings.Contains(a.Results, "{") {
		return usageError(r.cmd, "-d cannot contain {NAME}: each row already gets its own subdirectory")
	}
	return cmp.Or(condaErr, err)
}

// applyScript adds to the job what its script has decided.
func (r *scriptRun) applyScript() {
	s, settings := r.script, &r.job.Settings
	if r.account.Name != "" {
		settings.Sites, s.Origin.AtSite = []string{r.account.Name}, r.account.Results
	}
	if s.Batch == nil {
		return
	}
	r.job.Fields = slices.DeleteFunc(r.job.Fields, func(f userapi.Field) bool {
		return strings.HasPrefix(strings.ToLower(f.Name), definition.ResourcePrefix)
	})
	for _, key := range slices.Sorted(maps.Keys(s.Resources)) {
		if !s.Rows.Varies(definition.ResourcePrefix + key) {
			r.job.Fields = append(r.job.Fields, userapi.Field{Name: definition.ResourcePrefix + key, Value: s.Resources[key]})
		}
	}
	if s.RunLimit > 0 {
		settings.RunLimit = cmp.Or(settings.RunLimit, &s.RunLimit)
	}
	if s.Label != "" && r.asked.Sweep == "" {
		label := usertext.Shorten(s.Label, setting.MaxLabel) // a name in Slurm can be longer
		settings.Label = cmp.Or(settings.Label, &label)
	}
	s.Origin.AsWritten = r.account.AsWritten
}

// sitePaths returns what a pattern in --each matches at a site, or nil if it is for this machine.
func (r *scriptRun) sitePaths(pattern string) ([]string, error) {
	p, err := r.account.MustBePath(pattern)
	if p == "" {
		return nil, err
	}
	found, err := r.account.Expand(p)
	for i, p := range found {
		found[i] = r.account.Name + ":" + strings.TrimPrefix(p, r.account.Name+":")
	}
	return found, err
}

func isDown(s userapi.Site) bool {
	return s.State == "offline" || strings.HasSuffix(s.Problem, siteapi.AgentStopped)
}

// isAwaited reports whether the job is for a site that is offline.
func (r *scriptRun) isAwaited(s userapi.Site) bool { return s.Name == r.account.Name && isDown(s) }

// watchOwnSites says when an agent of the user has ended, because only the user can start it again.
func (r *scriptRun) watchOwnSites(ctx context.Context) (stop func()) {
	const gap = 20 * time.Second
	ctx, cancel := context.WithCancel(ctx)
	var watch sync.WaitGroup
	said := map[string]bool{}
	say := func(sites []userapi.Site) {
		for _, s := range sites {
			matters := s.Name == r.account.Name || r.account.Name == "" && *cmp.Or(s.Running, new(int)) > 0
			if isDown(s) && matters && !said[s.Name] {
				r.notify("Warning: %s is offline%s. Its jobs continue or wait%s", s.Name, whyDown(s), userapi.RestartAdvice(s.Name))
			}
			said[s.Name] = isDown(s) && matters
		}
	}
	say(r.account.Sites)
	watch.Go(func() {
		for len(r.account.Sites) > 0 && retry.Sleep(ctx, gap) == nil {
			sites, _, _ := ownSites(ctx, r.c) // the wait for the job reports an error
			say(sites)
		}
	})
	return func() { cancel(); watch.Wait() }
}

// warningsOf returns the notes of a job without those that only record what its command has asked for.
func (r *scriptRun) warningsOf(job *userapi.Job, exceptCodes ...string) []string {
	notes := append(doubtsOfParts(job), job.Warnings(exceptCodes...)...)
	if len(job.Attempts) == 0 || r.quiet {
		return notes
	}
	if last := job.ResultsAttempt(); !last.Running.IsZero() && !last.CollectsAll {
		notes = append(notes, "the job ran with an earlier version of the agent of "+last.Site+": files that the "+
			"script saved above its working directory or in a temporary home directory can be lost, and the outputs' "+
			"modification times can be out of order")
	}
	return notes
}
