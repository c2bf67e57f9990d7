package attempt

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/inplace"
	"consort/agent/login"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file has what a script gets of its owner's account at a personal site; see definition.ScriptSite.

// useAccount adds the owner's login to a job.Permission, and notes for the record what the job uses.
func (a *Attempt) useAccount(ctx context.Context, d *definition.Definition, site *job.Permission) error {
	own := d.OwnSite()
	if d.Script == nil || d.Reproduction != nil || !ids.IsPersonal(a.rt.Site) {
		return nil
	}
	var used []string
	if d.Packages == nil || own.Conda != "" || len(own.Modules) > 0 || d.JobScript() != nil {
		e, err := login.Read(ctx, !own.ExportNone || own.Slurm != nil)
		if err != nil {
			return cmp.Or[error](context.Cause(ctx), job.Failf(definition.ClassSiteConfig, "site %s: %v", a.rt.Site, err))
		}
		site.Login = e
		site.Setup.UseAccount(e, own)
		if site.Variables = site.VariablesOver(e.Variables); d.Packages != nil {
			site.Variables["PYTHONNOUSERSITE"] = "1" // ~/.local would come before its packages
		}
		used = append(used, "its owner's home folder and login environment")
		if e.Warning != "" {
			a.Notes.Add("%s", e.Warning)
		}
	}
	if own.Results != "" || own.InPlace != nil {
		a.noteUmask(ctx, own, site.Setup.HasAccount())
	}
	a.noteRestartProblem(ctx)
	if own.InPlace != nil {
		used = append(used, "the directory "+a.startDir(d)+", whose files were not observed")
	}
	for _, name := range own.Modules {
		used = append(used, "the module "+name)
	}
	for what, value := range map[string]string{
		"the environment ": own.Conda, "the partition ": own.Partition, "the account ": own.Account, "the QoS ": own.QOS,
		"the options ": strings.Join(own.Options, " "), "for its outputs ": a.withHome(own.Results),
	} {
		if value != "" {
			used = append(used, what+value)
		}
	}
	slices.Sort(used)
	a.Notes.ListAs(siteapi.NoteUsedSite, ownTopic, used, "")
	return a.checkResultFolder(d)
}

func (a *Attempt) noteRestartProblem(ctx context.Context) {
	if a.rt.RestartProblem == nil {
		return
	}
	if problem := a.rt.RestartProblem(ctx, time.Minute); problem != "" {
		a.Notes.Add("%s; to repair this, run: consort site connect %s", problem, ids.ShortSite(a.rt.Site))
	}
}

var ownTopic = strings.TrimSuffix(ids.OwnNote, ": ")

func (a *Attempt) withHome(text string) string { return inplace.WithHome(a.rt.Site, text) }

// describeSiteFiles records the paths that a job uses in place.
func (a *Attempt) describeSiteFiles(ctx context.Context, own *definition.ScriptSite) (all []siteapi.SiteFile, _ error) {
	values := map[string]string{}
	for _, p := range a.Lease.Parameters {
		values[p.Name] = strings.Join(p.Values, "")
	}
	var texts, partly []string
	for _, p := range own.PathsWith(values) {
		f, isWhole := inplace.Describe(ctx, a.rt.Site, p)
		if len(f.Path) > definition.MaxSitePath {
			return nil, job.Failf(definition.ClassDefinition, "the path %.80q… is longer than %d bytes", f.Path, definition.MaxSitePath)
		}
		if all, texts = append(all, f), append(texts, f.Text()); !isWhole {
			partly = append(partly, strconv.Quote(f.Path))
		}
	}
	a.Notes.ListAs(siteapi.NoteUsedSite, ownTopic, texts, "")
	a.Notes.List(fmt.Sprintf("size and modification time are recorded only for the first %d files in each of these paths", siteapi.MaxDescribed), partly, "")
	return all, context.Cause(ctx)
}

// noteSiteFiles marks those that have changed since. The next save writes that to the journal.
func (a *Attempt) noteSiteFiles(ctx context.Context) {
	all, changed := slices.Clone(a.facts().SiteFiles), []string{}
	for i, before := range all {
		now, _ := inplace.Describe(ctx, a.rt.Site, before.Path)
		if ctx.Err() != nil {
			return
		}
		if now.Stamp == before.Stamp {
			continue
		}
		if all[i].After = now.Stamp; before.Files > 0 {
			changed = append(changed, strconv.Quote(before.Path))
		}
	}
	a.Notes.List("these paths were changed while the job waited or ran, by the job or by another program", changed, "")
	a.mu.Lock()
	defer a.mu.Unlock()
	a.data.Facts.SiteFiles = all
}

// classOfSite is for a failure after which another site may run the job. To try the only one again is useless.
func (a *Attempt) classOfSite() definition.Class {
	if a.data.IsBound {
		return definition.ClassSiteConfig
	}
	return definition.ClassSiteTransient
}

func (a *Attempt) resultFolder(d *definition.Definition) *inplace.Folder {
	here := definition.ScriptSite{Results: a.withHome(d.OwnSite().Results)}
	row := a.Lease.Row
	if d.IsArray() {
		row = ""
	}
	to := &inplace.Folder{Dir: filepath.Clean(here.FolderOf(row)), Job: a.Lease.Job, Modes: a.outputModes(nil)}
	if row != "" {
		to.Sweep = a.Lease.Sweep
	}
	return to
}

func (a *Attempt) checkResultFolder(d *definition.Definition) error {
	if d.OwnSite().Results == "" {
		return nil
	}
	if err := a.resultFolder(d).Check(); err != nil {
		return job.Failf(definition.ClassSiteConfig, "the outputs cannot be written to %s: %v", a.resultFolder(d).Dir, err)
	}
	return nil
}

// leaveAtSite puts outputs into the folder that their owner has chosen. It returns those that are still to be sent: the
// values for the table of a sweep or, if the folder takes no more, all of them.
func (a *Attempt) leaveAtSite(ctx context.Context, d *definition.Definition, given script.Folder, all []job.Output) []job.Output {
	if d.OwnSite().Results == "" {
		return all
	}
	to := a.resultFolder(d)
	to.Modes = a.outputModes(given)
	outputs, report, err := to.Deliver(ctx, a.outputsToLeave(d.Script.Directory, all))
	if d.IsArray() { // the other files belong to the other tasks
		delete(report, delivery.Leftover)
	}
	a.noteDelivery(outputs, report)
	if err != nil {
		if ctx.Err() == nil {
			a.Notes.AddAs(siteapi.NoteDoubt, "not all outputs could be written to %s, so they were uploaded to the "+
				"server: %v", to.Dir, err)
		}
		return all
	}
	return slices.DeleteFunc(all, func(f job.Output) bool { return f.Output == d.Main().Name })
}

func (a *Attempt) outputsToLeave(directory string, all []job.Output) (outputs []inplace.Output) {
	for _, f := range all {
		o := inplace.Output{Name: script.ResultPathWithin(directory, f.Path), Size: f.Size}
		o.Original = filepath.Join(a.work(), f.LocalPath())
		o.IsDir = filelist.IsFolder(f.Path)
		if !o.IsDir {
			o.Modified = time.Unix(0, f.ModifiedNs)
		} else if script.IsFrame(directory, f.Path) {
			continue
		}
		outputs = append(outputs, o)
	}
	return outputs
}

func (a *Attempt) noteDelivery(d *delivery.Delivery, report delivery.Report) {
	if _, err := os.Stat(d.BackupDir()); err == nil { // the report lacks what was done before a restart of the agent
		a.Notes.Add("the job's outputs replaced existing files; the previous versions are in %s", d.BackupDir())
	}

	note := func(about string, paths []string) {
		var names []string
		for _, p := range paths {
			names = append(names, strconv.Quote(strings.TrimPrefix(p, d.Dir+"/")))
		}
		a.Notes.List(about, names, "")
	}
	note(delivery.BesideProtected.String(), report[delivery.BesideProtected])
	note(delivery.Leftover.String(), report[delivery.Leftover])

	outside := filepath.Join(d.Dir, script.OutsideDir) + "/"
	note("files that the script wrote above its working directory were saved as", slices.DeleteFunc(report[delivery.Written],
		func(p string) bool { return !strings.HasPrefix(p, outside) }))
}
