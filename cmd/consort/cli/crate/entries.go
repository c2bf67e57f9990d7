package crate

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/reproduce"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/packages"
	"consort/shared/rocrate"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/userapi"
)

// LargeBytes is how much one intermediate result may have in all rows of its step.
const LargeBytes = 100e6

// entry is a file that the crate has, or leaves out. Only Name may go into the crate's texts, because the paths can be
// private. A directory has no Place, and neither has a file whose name the crate hides.
type entry struct {
	rocrate.Item
	sentFile
	job  string // through which the server has the file
	code string // name@version of that job
	step int    // of that job; for a file of a script, the first one

	paths     []string // in the project; Name if the record of this machine has none
	names     []string // under which the job and the crate know the file
	isMoved   bool     // none of the paths has this content; see locate
	isSubject bool
	hasValues bool // the job's record has taken the returned values from this file

	unlessAdded string // a reason to leave the file out, which --with overrides
	lack        string // why the file cannot be had
	isAdded     bool   // by --with
	whyNot      string // the decision
}

func (en *entry) goesIn() bool { return en.whyNot == "" && en.Place != "" }

// shown returns the name of a file in messages for the author.
func (en *entry) shown() string {
	if en.Kind == rocrate.OfResult {
		return en.paths[0]
	}
	return en.Name
}

// isUpload reports whether the entry is an input from the author's machine.
func (en *entry) isUpload() bool {
	return en.Input != nil && en.Input.From == nil && en.Input.Sweep == "" && en.Input.URL == ""
}

func (en *entry) isOwnPackage() bool {
	return en.Kind == rocrate.OfPackage && en.Package.Channel == packages.LocalChannel
}

// isInRowDir reports whether the entry is in a directory that a row of a script has received. No site observes its reads.
func (e *Export) isInRowDir(en *entry) bool {
	return en.Input != nil && e.projects[en.code] != nil && reproduce.IsDirectoryOfRow(en.Input)
}

// inProject converts absolute paths. A path on another drive stays as it is.
func (e *Export) inProject(locals ...string) (paths []string) {
	for _, local := range locals {
		below, _ := filepath.Rel(e.Project, local)
		paths = append(paths, filepath.ToSlash(cmp.Or(below, local)))
	}
	return paths
}

// listJobs adds the inputs and results of all jobs.
func (e *Export) listJobs() error {
	for step := range e.study.Steps {
		uploads := e.uploadsOf(step)
		err := e.study.EachJob(step, func(j rocrate.JobItems) error {
			isLarge := e.findLarge(j)
			for _, item := range j.Items {
				en := &entry{Item: item, job: j.ID, code: j.Code, step: step, names: []string{item.Name}}
				if item.Input != nil {
					e.describeInput(en, uploads)
				} else {
					e.describeResult(en, j.JobRecord, isLarge(item))
				}

				if !e.Data && en.lack != withKeys {
					en.unlessAdded = noData
				}
				if en.paths == nil {
					en.paths = []string{en.Name}
				}
				e.entries = append(e.entries, en)
			}
			return e.noteJob(j)
		})
		if err != nil {
			return err
		}
	}
	e.markTables()
	return nil
}

// markTables notes the secrets in the tables that jobs have received, which repeat the values that rows have returned.
func (e *Export) markTables() {
	secretOf := map[string]string{} // by the id of the sweep
	for _, en := range e.entries {
		if secret := e.secretIn[en.SHA256]; secret != "" && en.hasValues {
			secretOf[e.study.Steps[en.step].ID] = secret
		}
		if in := en.Input; in != nil && in.IsTable() && secretOf[in.Sweep] != "" {
			e.secretIn[en.SHA256] = secretOf[in.Sweep]
		}
	}
}

// uploadsOf returns the paths of the files that the command of a step has sent, by SHA-256.
func (e *Export) uploadsOf(step int) map[string][]string {
	paths := map[string][]string{}
	for _, run := range e.runs[e.study.Steps[step].ID] {
		for local, f := range e.Record.LoadInputs(run).Files {
			paths[f.SHA256] = append(paths[f.SHA256], e.inProject(local)...)
		}
	}
	return paths
}

func (e *Export) describeInput(en *entry, uploads map[string][]string) {
	in := en.Input
	if p := e.projects[en.code]; p != nil && in.IsList && in.From == nil {
		_, stored, _ := strings.Cut(en.Path, "/") // the file of a row
		en.Name = e.study.NameOf(en.code, stored)
		en.names = []string{en.Name, script.ResultPath(p.script.Directory, stored)}
		en.paths = e.pathsOf(p, stored)
	} else if en.isUpload() {
		for _, sent := range uploads[en.SHA256] {
			if path.Base(sent) == path.Base(en.Path) {
				en.paths = append(en.paths, sent)
			}
		}
	}

	switch {
	case in.Withheld:
		en.lack = notPublic
	case in.IsTable() && in.Private:
		en.lack = withKeys
	case in.Private:
		en.lack = "inputs that were downloaded with a credential or a key (add with --input)"
	case in.URL == "" && (in.Stayed || e.hasExpired[en.job]):
		en.lack = expired
	}
}

func (e *Export) describeResult(en *entry, j *userapi.JobRecord, isLarge bool) {
	directory, isPrinted := "", false
	if p := e.projects[j.Code]; p != nil {
		directory = p.script.Directory
		isPrinted = p.script.Stdout != "" && en.Path == p.script.Stdout
	}
	written := script.ResultPath(directory, en.Path)
	en.names = append(en.names, written)
	if sweep := e.study.Steps[en.step].Sweep; sweep != "" {
		en.Name = e.study.NameOf(j.Code, path.Join(directory, sweep, j.Row, script.ResultPathWithin(directory, en.Path)))
		en.names = append(en.names, en.Name)
	}

	en.paths = e.inProject(slices.Concat(e.deliveries.Of(j.ID, en.RecordFile), e.deliveries.Of(j.ReusedFrom, en.RecordFile))...)
	typed, isSubject := e.subjects[rocrate.Subject{Step: en.step, Job: j.ID, Output: en.Output, Path: en.Path}]
	en.isSubject = isSubject
	if typed != "" { // the author may have moved it out of an excluded directory
		en.paths = e.inProject(typed)
	}

	en.hasValues = len(j.Returned) > 0
	if source := e.study.Source(j.Code); source != nil {
		o := source.Definition.Output(en.Output)
		en.hasValues = en.hasValues && o != nil && o.Values
	}

	switch {
	case filelist.IsHiddenOutput(written) && !en.isSubject && !e.isPassedOn[en.SHA256]:
		en.unlessAdded = hidden
	case isPrinted && !en.isSubject && !e.isPassedOn[en.SHA256]: // it is often a log
		en.unlessAdded = printed
	case isLarge:
		en.unlessAdded = "large intermediate files, of which only the SHA-256 is recorded (add with --all-files)"
	}
	if hasExpired(j, en.Output) {
		en.lack = expired
	}
	if en.RecordFile.Withheld {
		en.lack = notPublic
	}
}

// notPublic is why a crate lacks some files of other people's public jobs.
const notPublic = "files that their owners have not made public"

// listCodes puts the files of the codes at the start of the list. Their places follow from what discloseProjects shows.
func (e *Export) listCodes() error {
	var list []*entry
	for i, code := range e.study.Codes {
		p := e.projects[code.Ref]
		for _, item := range e.study.CodeItems(i) {
			en := &entry{Item: item, job: code.Job, code: code.Ref}
			switch {
			case item.Kind == rocrate.OfFolder:
				en = p.files[strings.TrimPrefix(item.Path, rocrate.FolderDir)]
				en.Item = item
			case item.Kind == rocrate.OfPackage:
				e.decidePackage(en, code.NoPackages)
			case p != nil && strings.HasPrefix(item.Path, definition.SourceDir):
				p.followOriginal(en)
			case p == nil && e.patterns.excludes(named(item.Path)):
				return fmt.Errorf("--without cannot leave out %s, because it is part of the published code %s",
					item.Path, study.CodeName(code.Ref))
			}
			list = append(list, en)
		}
	}

	isListed := func(en *entry) bool { return en.project != nil && en.Place != "" }
	e.entries = append(list, slices.DeleteFunc(e.entries, isListed)...)
	return nil
}

// followOriginal gives an entry in definition.SourceDir the name and the fate of the file of which it is the record.
func (p *sentProject) followOriginal(en *entry) {
	for _, f := range p.code[en.SHA256] {
		en.Name = f.Name
		en.whyNot = f.whyNot
		if f.whyNot == "" {
			return
		}
	}
}

// findLarge takes each row as typical of its step.
func (e *Export) findLarge(j rocrate.JobItems) func(rocrate.Item) bool {
	bytes, files := map[string]int64{}, map[string]int64{}
	for _, item := range j.Items {
		bytes[item.Output], files[item.Output] = bytes[item.Output]+item.Size, files[item.Output]+1
	}
	share := max(4<<10, LargeBytes/int64(e.study.Steps[j.Step].Jobs))
	return func(item rocrate.Item) bool {
		isIntermediate := item.Kind == rocrate.OfResult && !e.study.HasSubject(j.Step)
		return !e.AllFiles && isIntermediate && bytes[item.Output] > share && item.Size*files[item.Output] > share
	}
}

// noteJob notes what the record of a job lacks.
func (e *Export) noteJob(j rocrate.JobItems) error {
	if j.Unfinished {
		return fmt.Errorf("job %s has not completed; export this one job with: consort prov export %[1]s --format rocrate", j.ID)
	}
	step := &e.study.Steps[j.Step]
	where := " of the " + study.Title(step)
	for _, p := range j.Values {
		if p.Secret {
			e.leftOut.Add("the values of secrets", p.Name+where)
		}
	}
	for _, in := range j.Inputs {
		if in.SHA256 == "" || in.IsList && in.Files == nil {
			e.leftOut.Add("inputs that are hidden, have expired, or have keys in their names", in.Name+where)
		}
	}
	if j.Redacted {
		e.leftOut.Add("keys in URLs, except where a code wrote them into its results", "values"+where)
	}
	for _, item := range j.Items {
		if j.Redacted && item.Kind == rocrate.OfResult && study.HasKeys(strings.ReplaceAll(item.Path, "=", "=x")) {
			e.leftOut.Add("keys in the names of results (people who can read the job on the server still see them)", item.Path)
		}
	}
	if j.Signed == "" {
		e.leftOut.Add("site signatures that do not exist, or that would reveal omitted information", "job "+j.ID)
	}
	if source := e.study.Source(j.Code); source != nil && reproduce.WhatOfSite(source.Definition) != "" {
		e.leftOut.Add("files and software that scripts used at a personal site", reproduce.WhatOfSite(source.Definition))
	}
	return nil
}
