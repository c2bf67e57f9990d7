package project

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/inplace"
	"consort/agent/login"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// Script has the steps of the preparation that all scripts share.
type Script struct {
	workspace.Defaults
	*job.Job
	Attempts workspace.Attempts
	stager   *inputs.Stager
}

func NewScript(stager *inputs.Stager, attempts workspace.Attempts) Script {
	return Script{Job: stager.Job, Attempts: attempts, stager: stager}
}

// Fill places the files that were sent with a script, and gives it the account of its owner at a personal site. uses
// is what else the record must name as used at the site.
func (s Script) Fill(ctx context.Context, b *definition.Bundle, site *job.Permission, uses ...string) (*workspace.Filled, error) {
	d := b.Definition
	scope := script.Scope{Federation: s.ClusterID, Owner: s.Lease.Owner, Digest: s.Lease.Definition.Digest}
	check := func(sent []siteapi.Parameter) error { return checkSecrets(d, scope, sent) }
	empty, err := workspace.Create(ctx, s.Job, b, site, scriptNest(d.Script), check)
	if err != nil {
		return nil, err
	}
	empty.Facts.Files = cmp.Or(empty.Facts.Files, new(siteapi.AttemptFiles))
	if empty.Facts.SiteFiles, err = describeSiteFiles(ctx, s.Job, d.OwnSite()); err != nil {
		return nil, err
	}
	if err := useAccount(ctx, empty, uses); err != nil {
		return nil, err
	}

	filled, err := empty.Fill(ctx, s.stager)
	if err != nil {
		return nil, err
	}
	for _, paths := range filled.Given.Inputs { // they become relative to where the script starts
		for i := range paths {
			paths[i], _ = filepath.Rel("/"+d.Script.Directory, "/"+paths[i]) // both are absolute
		}
	}
	return filled, nil
}

// Describe makes the command of a script. start is the path of its directory as the code sees it, from work/.
func (s Script) Describe(filled *workspace.Filled, start string) (*workspace.Described, error) {
	d := filled.Bundle.Definition
	r, err := filled.Describe(secretsText(d.Script, filled.Given.Values))
	if err != nil {
		return nil, err
	}
	if d.OwnSite().Name != "" {
		for i := range r.Argv {
			r.Argv[i] = s.WithHome(r.Argv[i])
		}
	}
	if err := spoolScript(s.Job, r.Bundle, r.Argv); err != nil {
		return nil, err
	}

	r.Exports = exportVariables(d.Script)
	r.Enter = enterCommand(r, start)
	return r, nil
}

// StartAfresh ends the preparation of a script that continues no earlier work.
func StartAfresh(described *workspace.Described) (*workspace.Ready, error) {
	now, err := described.Now()
	if err != nil {
		return nil, err
	}
	r, err := described.SetTimes(workspace.InputTimeBefore(now))
	if err != nil {
		return nil, err
	}
	return r, job.PreparationFailure(spreadAbove(r))
}

// useAccount adds the owner's login to the Permission, and notes for the record what the job uses.
func useAccount(ctx context.Context, e *workspace.Empty, used []string) error {
	d, site := e.Bundle.Definition, e.Permission
	own := d.OwnSite()
	if d.Reproduction != nil || !ids.IsPersonal(e.Site) {
		return nil
	}
	if d.Packages == nil || own.Conda != "" || len(own.Modules) > 0 || d.JobScript() != nil {
		found, name, err := ownerEnvironment(ctx, e.Job, own)
		if err != nil {
			return err
		}
		site.Login = found
		site.Setup.UseAccount(found, own)
		if site.Variables = site.VariablesOver(found.Variables); d.Packages != nil {
			site.Variables["PYTHONNOUSERSITE"] = "1" // ~/.local would come before its packages
		}
		used = append(used, "its owner's home folder and "+name)
		if found.Warning != "" {
			e.Notes.Add("%s", found.Warning)
		}
	}
	if own.Results != "" || own.InPlace != nil {
		noteUmask(ctx, e, own, site.Setup.HasAccount())
	}
	noteRestartProblem(ctx, e)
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

func noteRestartProblem(ctx context.Context, e *workspace.Empty) {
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
	found := e.Permission.Login
	var err error
	if found == nil {
		found, err = login.Read(ctx, !own.ExportNone)
	}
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
