package project

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/inplace"
	"consort/agent/login"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// This file has what a script gets of its owner's account at a personal site; see definition.ScriptSite.

// useAccount adds the owner's login to a job.Permission, and notes for the record what the job uses.
func useAccount(ctx context.Context, e *workspace.Empty, used []string) error {
	d, site := e.Bundle.Definition, e.Permission
	own := d.OwnSite()
	if d.Reproduction != nil || !ids.IsPersonal(e.Site) {
		return nil
	}
	if d.Packages == nil || own.Conda != "" || len(own.Modules) > 0 || d.JobScript() != nil {
		found, err := login.Read(ctx, !own.ExportNone || own.Slurm != nil)
		if err != nil {
			return cmp.Or[error](context.Cause(ctx), job.Failf(definition.ClassSiteConfig, "site %s: %v", e.Site, err))
		}
		site.Login = found
		site.Setup.UseAccount(found, own)
		if site.Variables = site.VariablesOver(found.Variables); d.Packages != nil {
			site.Variables["PYTHONNOUSERSITE"] = "1" // ~/.local would come before its packages
		}
		used = append(used, "its owner's home folder and login environment")
		if found.Warning != "" {
			e.Notes.Add("%s", found.Warning)
		}
	}
	if own.Results != "" || own.InPlace != nil {
		noteUmask(ctx, e, own, site.Setup.HasAccount())
	}
	noteRestartProblem(e, ctx)
	for _, name := range own.Modules {
		used = append(used, "the module "+name)
	}
	for what, value := range map[string]string{
		"the environment ": own.Conda, "the partition ": own.Partition, "the account ": own.Account, "the QoS ": own.QOS,
		"the options ": strings.Join(own.Options, " "), "for its outputs ": e.WithHome(own.Results),
	} {
		if value != "" {
			used = append(used, what+value)
		}
	}
	slices.Sort(used)
	e.Notes.ListAs(siteapi.NoteUsedSite, ownTopic, used, "")
	return checkResultFolder(&e.OnDisk, d)
}

func noteRestartProblem(e *workspace.Empty, ctx context.Context) {
	if e.RestartProblem == nil {
		return
	}
	if problem := e.RestartProblem(ctx, time.Minute); problem != "" {
		e.Notes.Add("%s; to repair this, run: consort site connect %s", problem, ids.ShortSite(e.Site))
	}
}

var ownTopic = strings.TrimSuffix(ids.OwnNote, ": ")

// noteUmask remembers the umask of the owner's login, for outputs that stay at the site.
func noteUmask(ctx context.Context, e *workspace.Empty, own *definition.ScriptSite, isInJob bool) {
	found, err := login.Read(ctx, !own.ExportNone)
	if err != nil {
		e.Notes.Add("the permissions of the outputs follow the agent's umask instead of the umask of your login, "+
			"because %v", err)
		return
	}

	e.Umask = found.Umask
	e.JobHasUmask = isInJob
}

// describeSiteFiles records the paths that a job uses in place.
func describeSiteFiles(ctx context.Context, j *job.Job, own *definition.ScriptSite) (all []siteapi.SiteFile, _ error) {
	values := map[string]string{}
	for _, p := range j.Lease.Parameters {
		values[p.Name] = strings.Join(p.Values, "")
	}
	var texts, partly []string
	for _, p := range own.PathsWith(values) {
		f, isWhole := inplace.Describe(ctx, j.Site, p)
		if len(f.Path) > definition.MaxSitePath {
			return nil, job.Failf(definition.ClassDefinition, "the path %.80q… is longer than %d bytes", f.Path, definition.MaxSitePath)
		}
		if all, texts = append(all, f), append(texts, f.Text()); !isWhole {
			partly = append(partly, strconv.Quote(f.Path))
		}
	}
	j.Notes.ListAs(siteapi.NoteUsedSite, ownTopic, texts, "")
	j.Notes.List(fmt.Sprintf("size and modification time are recorded only for the first %d files in each of these paths", siteapi.MaxDescribed), partly, "")
	return all, context.Cause(ctx)
}
