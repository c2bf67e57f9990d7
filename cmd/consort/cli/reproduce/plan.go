package reproduce

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/packages/solve"
	"consort/shared/rocrate"
	"consort/shared/setting"
	"consort/shared/study"
	"consort/shared/userapi"
)

// Server is what the command line does alike for "consort run".
type Server interface {
	// Sites returns those that would run a job, or else why none would.
	Sites(context.Context, *definition.Bundle, userapi.Submission) (names []string, whyNone string, _ error)
	// Store sends a script with its packages, and returns name@version.
	Store(context.Context, *solve.Project) (string, error)
	Sign(ctx context.Context, ref, digest string, requests []string) error
	SignSecrets(ctx context.Context, b *definition.Bundle, values map[string]string) ([]userapi.Field, error)
	Send(context.Context, userapi.HeldFiles, []userapi.SweepFile) error
	Wait(ctx context.Context, sweep string) error
}

// Run is one reproduction of a crate that has passed its check.
type Run struct {
	Crate     *rocrate.Archive
	Files     *Files
	Client    *userapi.Client
	Server    Server // nil for a Plan that asks no site
	Notef     func(string, ...any)
	As        definition.Reproduction
	Name      string            // with which the names of its sweeps begin
	Rows      int               // of each sweep; 0: all
	Resources map[string]string // in place of the recorded ones, by their fields
	Settings  setting.Values
	Secrets   map[string]string // the reader's own, by the names of their variables
	Tolerance float64           // see samedata.Options

	ShowsFiles bool            // titles say fit.py; programs rely on the titles of the crate
	Promised   map[string]bool // contents that a Plan takes as present

	Steps []*Step

	codes    map[string]*code
	willRun  map[string]bool // by job
	willMake map[string]bool // by SHA-256
	results  study.Results   // the new ones, by the recorded jobs
	returned map[string][]study.Cell
	makers   map[string]string // the jobs of the new results that the crate lacks, by SHA-256
	last     []lastFile

	isRead     map[string]bool       // recorded jobs whose outputs a script has read
	remade     map[string]*remadeJob // by these jobs
	isOutdated map[string]bool       // contents of recorded results that the new jobs have not made again
	copies     map[string]string     // the result of authorsCopy, by the recorded jobs
}

// code is a definition of the crate as a script of the user.
type code struct {
	project  *solve.Project
	obstacle string
	absent   absentFiles
	sites    map[string]siteChoice // by the request for resources
}

type siteChoice struct {
	names   []string
	whyNone string
}

// Step is the plan for a step of the crate, and later its verdict.
type Step struct {
	Title     string   `json:"step"`
	Jobs      int      `json:"jobs"`
	Planned   int      `json:"planned"`
	Sites     []string `json:"sites,omitempty"`
	Obstacles []string `json:"obstacles,omitempty"` // why jobs cannot run
	Sweeps    []string `json:"sweeps,omitempty"`
	Notes     []string `json:"notes,omitempty"` // above all, where jobs have not got the new results of earlier steps
	Verdict

	unread  []string // files that the crate lacks, which matter only if a job fails
	notes   Tally
	isNoted map[[2]string]bool
}

// Plan sets Steps, and says what a user must know about the codes. It changes nothing at the server.
func (r *Run) Plan(ctx context.Context) error {
	r.codes, r.willRun, r.willMake = map[string]*code{}, map[string]bool{}, map[string]bool{}
	r.results, r.returned, r.makers = study.Results{}, map[string][]study.Cell{}, map[string]string{}
	r.copies = map[string]string{}
	r.isRead = map[string]bool{}
	r.remade = map[string]*remadeJob{}
	r.isOutdated = map[string]bool{}
	for _, c := range r.Crate.Codes {
		r.codes[c.Ref] = r.newCode(c.Ref)
	}
	sample, err := r.sample()
	for i := 0; i < len(r.Crate.Steps) && err == nil; i++ {
		err = r.planStep(ctx, i, sample)
	}
	return err
}

func (r *Run) has(sha string) bool {
	return r.Crate.Has(sha) || r.Files.paths[sha] != "" || r.Promised[sha]
}

func (r *Run) newCode(ref string) *code {
	source, name := r.Crate.Source(ref), r.CodeName(ref)
	if source == nil {
		return &code{obstacle: "the crate does not contain the source of " + name}
	}
	if used := WhatOfSite(source.Definition); used != "" {
		return &code{obstacle: name + " used files or software that exist only at its owner's site (" + used + ")"}
	}
	for _, p := range source.Definition.Parameters {
		if variable := source.Definition.SecretVariable(p.Name); variable != "" && r.Secrets[variable] == "" {
			return &code{obstacle: fmt.Sprintf("the script needs the secret %s; give your own with --secret %[1]s", variable)}
		}
	}
	b, err := ownBundle(source, r.As, source.Folder)
	if err != nil {
		return &code{obstacle: fmt.Sprintf("%s cannot be run as a script: %.300s", name, err)}
	}
	project := &solve.Project{Dir: r.Files.dir, Bundle: b, Note: func(text string) { r.Notef("%s", text) }}
	return &code{project: project, absent: r.findAbsent(ref), sites: map[string]siteChoice{}}
}

// Software says from where a code gets its programs.
func (r *Run) Software(ref string) string {
	if r.Crate.Source(ref) == nil {
		return "not known"
	}
	d, texts := r.Crate.Source(ref).Definition, []string{}
	switch missing := slices.DeleteFunc(d.Lock.All(), func(p packages.Package) bool { return r.has(p.SHA256) }); {
	case d.Lock == nil:
		texts = append(texts, "no packages, so it uses the programs installed at the site")
	case len(missing) > 0:
		channels := map[string]bool{}
		for _, p := range missing {
			channels[cmp.Or(p.Channel, "a Python package index")] = true
		}
		texts = append(texts, packages.Count(missing)+" from your channels, or else from "+
			strings.Join(slices.Sorted(maps.Keys(channels)), ", "))
	default:
		texts = append(texts, packages.Count(d.Lock.All())+" from the crate")
	}
	for _, s := range d.Software {
		texts = append(texts, strings.TrimSpace("the site must have "+s.Name+" "+s.Version))
	}
	if d.Limits.Network && !r.As.Unconfined {
		texts = append(texts, "the code asks for network access, which it gets only with --site and --unconfined")
	}
	return strings.Join(texts, "; ")
}

// sample chooses Rows jobs of each step: first those of subjects and those that the chosen rows of later sweeps use,
// then one of each version, and then others at equal distances. It returns nil for all.
func (r *Run) sample() (map[string]bool, error) {
	if r.Rows == 0 {
		return nil, nil
	}
	chosen, used := map[string]bool{}, map[string]bool{}
	for _, subject := range r.Crate.Subjects {
		used[subject.Job] = true
	}
	for step, about := range slices.Backward(r.Crate.Steps) {
		var all, first, ofVersions []string
		sources, versions := map[string][]string{}, map[string]bool{}
		read := map[string][]*userapi.FileGroup{}
		for j, err := range r.Crate.Jobs(step) {
			if err != nil {
				return nil, err
			}
			if all = append(all, j.ID); used[j.ID] {
				first = append(first, j.ID)
			} else if !versions[j.Code] {
				ofVersions = append(ofVersions, j.ID)
			}
			versions[j.Code] = true
			if about.Sweep != "" {
				read[j.ID] = j.FileGroups()
			}
			for _, in := range j.Inputs {
				if about.Sweep != "" && len(in.From) == 1 {
					sources[j.ID] = append(sources[j.ID], in.From[0].Job)
				}
			}
		}
		left := min(r.Rows, len(all))
		first = append(first, ofVersions...)
		for i := range left {
			first = append(first, all[i*(len(all)-1)/max(1, left-1)])
		}
		for _, id := range first {
			if left > 0 && !chosen[id] {
				chosen[id], left = true, left-1
				addMakers(used, read[id])
				for _, source := range sources[id] {
					used[source] = true
				}
			}
		}
	}
	return chosen, nil
}

// CodeName returns the name of one of the crate's codes. With ShowsFiles, a script is named by its file.
func (r *Run) CodeName(ref string) string {
	for _, code := range r.Crate.Codes {
		if r.ShowsFiles && code.Ref == ref {
			return study.Label(&code)
		}
	}
	return study.CodeName(ref)
}

func (r *Run) title(step *userapi.Step) string {
	if !r.ShowsFiles || step.Sweep != "" {
		return study.Title(step)
	}
	for _, code := range r.Crate.Codes {
		if step.Codes[code.Ref] > 0 && code.Command != "" {
			return "job of " + study.Label(&code)
		}
	}
	return study.Title(step)
}

func (r *Run) planStep(ctx context.Context, i int, sample map[string]bool) error {
	about := &r.Crate.Steps[i]
	step, sites := &Step{Title: r.title(about), Jobs: about.Jobs, Verdict: Verdict{Word: NotRun}}, map[string]bool{}
	step.isNoted = map[[2]string]bool{}
	var obstacles Tally
	var made []string
	for j, err := range r.Crate.Jobs(i) {
		if err != nil {
			return err
		}
		addMakers(r.isRead, j.FileGroups())
		if sample != nil && !sample[j.ID] {
			continue
		}
		choice := siteChoice{whyNone: cmp.Or(r.codes[j.Code].obstacle, r.obstacle(j))}
		if choice.whyNone == "" && r.Server != nil {
			if choice, err = r.chooseSites(ctx, j); err != nil {
				return err
			}
		}
		if choice.whyNone != "" {
			obstacles.Add(choice.whyNone, rowText(about, j))
			continue
		}
		r.willRun[j.ID], step.Planned = true, step.Planned+1
		for _, name := range choice.names {
			sites[name] = true
		}
		for _, f := range study.Manifest(j) {
			made = append(made, f.SHA256)
		}
	}
	for _, sha := range made {
		if !r.has(sha) {
			r.willMake[sha] = true
		}
	}
	step.Sites, step.Obstacles, r.Steps = slices.Sorted(maps.Keys(sites)), obstacles.Lines(), append(r.Steps, step)
	return nil
}

func rowText(step *userapi.Step, j *userapi.JobRecord) string {
	if step.Sweep == "" {
		return ""
	}
	return "row " + j.Row
}

// obstacle returns why the values or the inputs of a job do not let it run again, or "".
func (r *Run) obstacle(j *userapi.JobRecord) string {
	source := r.Crate.Source(j.Code)
	if source == nil || j.Redacted {
		return "a value contained a URL with a key, which the crate leaves out"
	}
	if path := r.lackingFile(j); path != "" {
		return "files that " + r.CodeName(j.Code) + " needs are missing from the crate, such as " + path + " (supply them with --input)"
	}
	for _, p := range slices.Concat(j.Values, j.Defaults) {
		in := source.Definition.Input(p.Name)
		isFile := func(text string) bool {
			return in != nil && (!in.IsText(in.ParseReference(text)) || strings.HasPrefix(text, "@"))
		}
		if p.Secret && source.Definition.SecretVariable(p.Name) == "" {
			return "the job needs the secret " + p.Name
		} else if source.Definition.ParameterOfValue(p.Name) == nil || slices.ContainsFunc(p.Values, isFile) {
			return "the job's code does not accept the value of " + p.Name
		}
	}
	for _, in := range j.Inputs {
		if source.Definition.Input(in.Name) == nil {
			return "the job's code has no input " + in.Name
		} else if in.Sweep == "" && len(in.From) > 0 && r.willRun[in.From[0].Job] {
			continue
		}
		if in.SHA256 == "" && in.URL == "" {
			return "the crate does not know a file of the job's input " + in.Name
		}
		if r.codes[j.Code].absent.mayLackMembers(&in) {
			continue
		}
		files, err := study.Results(nil).Input(&in)
		if err != nil {
			return err.Error()
		}
		for _, f := range files {
			if f.SHA256 != "" && !r.has(f.SHA256) && !r.willMake[f.SHA256] {
				return "the job's input " + strings.TrimSpace(in.Name+" "+in.URL) + " is missing from the crate " +
					"(supply it with --input)"
			}
		}
	}
	return ""
}

// request returns the resources and settings of a job.
func (r *Run) request(j *userapi.JobRecord) userapi.Submission {
	s, had := userapi.Submission{Settings: r.Settings, AllowRetracted: true}, j.Resources
	amounts := definition.Resources{
		Nodes: max(1, had.Nodes), Tasks: had.TotalTasks(), Cores: max(1, had.Cores), GPUs: had.GPUs,
		MemoryBytes: max(1<<20, had.MemoryBytes), ScratchBytes: had.ScratchBytes,
	}
	for _, kind := range definition.ResourceKinds {
		isImplied := kind.Key == "tasks" && amounts.Tasks > r.codes[j.Code].project.Bundle.Definition.Limits.Tasks.Max
		if !isImplied {
			s.Fields = append(s.Fields, userapi.Field{Name: kind.Field(), Value: cmp.Or(r.Resources[kind.Field()], kind.Text(amounts))})
		}
	}
	s.Settings.RunLimit = cmp.Or(r.Settings.RunLimit, new(runLimitOf(j)))
	return s
}

func (r *Run) chooseSites(ctx context.Context, j *userapi.JobRecord) (_ siteChoice, err error) {
	c, asked := r.codes[j.Code], r.request(j)
	key := fmt.Sprint(asked.Fields, *asked.Settings.RunLimit)
	choice, isKnown := c.sites[key]
	if !isKnown {
		choice.names, choice.whyNone, err = r.Server.Sites(ctx, c.project.Bundle, asked)
		c.sites[key] = choice
	}
	return choice, err
}

// FetchPackages brings those that the server lacks to this machine, so that no step fails for them later.
func (r *Run) FetchPackages(ctx context.Context) error {
	for _, about := range r.Crate.Codes {
		c := r.codes[about.Ref]
		isUsed := slices.ContainsFunc(slices.Collect(maps.Values(c.sites)), func(s siteChoice) bool { return s.names != nil })
		if !isUsed || c.project.Bundle.Definition.Lock == nil {
			continue
		}
		missing, err := r.Client.MissingPackages(ctx, c.project.Bundle.Definition)
		if err == nil {
			err = c.project.ForLock()
		}
		for i := 0; i < len(missing) && err == nil; i++ {
			err = r.keepPackage(c.project, missing[i])
		}
		if err == nil {
			err = c.project.Fetch(ctx, missing, nil)
		}
		if err != nil {
			text, _, _ := strings.Cut(err.Error(), solve.UpdateAdvice)
			return cmp.Or(ctx.Err(), fmt.Errorf("the packages of %s: %s\nNothing was started. A crate that was "+
				"written with --packages does not need the package channels", r.CodeName(about.Ref), text))
		}
	}
	return nil
}

func (r *Run) keepPackage(project *solve.Project, p packages.Package) error {
	if !r.has(p.SHA256) {
		return nil
	}
	f, err := r.open(p.SHA256)
	if err != nil {
		return err
	}
	defer f.Close()
	return project.Keep(&p, io.NewSectionReader(f, 0, p.Size))
}
