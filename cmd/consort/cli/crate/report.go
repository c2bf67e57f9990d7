package crate

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/makefile"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/reproduce"
	"consort/shared/config"
	"consort/shared/rocrate"
	"consort/shared/script"
	"consort/shared/study"
)

// ProjectReport tells an author what becomes of the project's files. Only its counts may go into the crate.
type ProjectReport struct {
	Unread     []string `json:"unread,omitempty"`     // left out, because no job has read them
	Withheld   []string `json:"withheld,omitempty"`   // left out by --without
	Hidden     []string `json:"hidden,omitempty"`     // outputs that are left out, because no later step has read them
	WithSecret []string `json:"withSecret,omitempty"` // left out, because a site has found a secret in them
	Missing    []string `json:"missing,omitempty"`    // outputs in the crate that the project does not have
	Unknown    []string `json:"unknownUse,omitempty"` // in the crate, because a job may have read them
	Empty      []string `json:"empty,omitempty"`      // likewise; they show only their names
	Named      []string `json:"onlyNamed,omitempty"`  // left out, but in the list of a script without a seal

	Unmatched    []string `json:"unmatched,omitempty"`         // patterns of --without
	OwnPackages  []string `json:"ownPackages,omitempty"`       // which can have files that the crate otherwise leaves out
	Copies       []string `json:"copies,omitempty"`            // what is excluded, but in the crate in another place
	Staying      []string `json:"staying,omitempty"`           // gone from their paths, so that --without may have missed them
	Repositories []string `json:"repositories,omitempty"`      // .git directories of which the crate has files
	UnknownSteps []string `json:"stepsOfUnknownUse,omitempty"` // each with its outputs that a later job may have read

	// These are the parts of Missing, Empty and Unknown that are worth a message. UnknownSteps has the outputs of jobs.
	MissingToShow, EmptyToShow, UnknownToShow []string `json:"-"`
}

// announce says what the crate will have, and sets chosen, Size and Report.
func (e *Export) announce() error {
	const perFile, perJob, perCrate = 350, 700, 6000 // compressed bytes of the records

	isInCrate := set{} // by name; an earlier run can have printed to the same file
	for _, en := range e.entries {
		isInCrate[en.Name] = isInCrate[en.Name] || en.goesIn()
	}
	for _, en := range e.entries {
		if en.whyNot == printed && isInCrate[en.Name] {
			continue
		}
		if en.goesIn() {
			e.chosen = append(e.chosen, en)
			e.Size += en.Size + perFile
		} else if en.Place != "" && !en.isPrivate() && en.whyNot != elsewhere && en.whyNot != expired {
			e.leftOut.Add(en.whyNot, en.Name)
		}
	}
	if len(e.chosen) > rocrate.MaxEntries-2*study.MaxSteps {
		return fmt.Errorf("the steps have %d files, which is too many for a crate; leave some out with --without", len(e.chosen))
	}
	for _, p := range e.patterns {
		switch {
		case slices.ContainsFunc(e.entries, p.matches):
		case p.isWith:
			return fmt.Errorf("--with %s matches no file that the jobs received or wrote; to include a newer file, "+
				"add it to the finished zip file", p.typed)
		default:
			e.Report.Unmatched = append(e.Report.Unmatched, p.typed)
		}
	}

	e.prepareScanner()
	e.findSavedTables()
	jobs := 0
	for _, step := range e.study.Steps {
		jobs += step.Jobs
	}
	e.Size += int64(perCrate + perJob*jobs)
	e.Notef("The crate will have about %s: %s with %s, and %s.", config.Size(e.Size).Decimal(),
		study.Count(len(e.study.Steps), "step"), study.Count(jobs, "job"), study.Count(len(e.chosen)+len(e.study.Documents()), "file"))

	for _, warning := range e.study.Warnings {
		if strings.HasSuffix(warning, study.UnfinishedMaker) {
			warning += ". To close this gap, make these files again with a job that succeeds, and repeat the later steps."
		}
		e.Warnf("Warning: %s", warning)
	}
	for _, typed := range e.Report.Unmatched {
		e.Warnf("Warning: --without %s matches no file of the jobs. --dry-run lists the files.", typed)
	}
	e.report(&e.leftOut)
	e.reportUnread()
	e.reportExcluded()
	e.reportIncluded()
	e.reportSoftware()
	if len(e.study.Licences()) == 0 {
		e.Notef("The crate has no licence, so readers may not reuse its files. Choose one with --license, such as CC-BY-4.0.")
	}
	return nil
}

// namesWhere returns the names of the files that pass a test, without directories and the records of source code.
func (e *Export) namesWhere(test func(*entry) bool) []string {
	names := set{}
	for _, en := range e.entries {
		if en.SHA256 != "" && en.Kind != rocrate.OfSource && test(en) {
			names[en.shown()] = true
		}
	}
	return names.sorted()
}

// contents returns the SHA-256 of all files in the crate.
func (e *Export) contents() set {
	contents := set{}
	for _, en := range e.chosen {
		contents[en.SHA256] = true
	}
	return contents
}

// reportPrivate names files to the author, and counts them in the crate.
func (e *Export) reportPrivate(say func(string, ...any), reason string, names []string) []string {
	if len(names) == 0 {
		return names
	}
	line := study.Count(len(names), "file") + " " + reason
	e.study.LeftOut = append(e.study.LeftOut, line)
	say("Left out: %s: %s", line, study.WithoutKeys(project.Some(names)))

	included := set{}
	for _, en := range e.chosen {
		included[en.shown()] = true
	}
	twice := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !included[name] })
	sayNames(say, "The crate has another version of these left-out files", twice)
	return names
}

// onlyFor returns a test for the files of projects whose paths no entry has for another reason than these.
func (e *Export) onlyFor(reasons ...string) func(*entry) bool {
	hasOther := set{}
	for _, en := range e.entries {
		if en.project == nil || !slices.Contains(reasons, en.whyNot) {
			hasOther[en.Name] = true
			for _, p := range en.paths {
				hasOther[p] = true
			}
		}
	}
	return func(f *entry) bool { return f.project != nil && !hasOther[f.Name] && !hasOther[f.paths[0]] }
}

func (e *Export) reportUnread() {
	isUnread := e.onlyFor(unread)
	contents := e.contents()
	isCopied := func(f *entry) bool { return contents[f.SHA256] && script.IsDistinctive(f.Size) }
	if e.DryRun { // reportExcluded warns of the copies of excluded files
		sayNames(e.Notef, "No job has read these files, but the crate contains identical files as other inputs or results",
			e.namesWhere(func(f *entry) bool { return isUnread(f) && isCopied(f) }))
	}

	isReported := func(f *entry) bool { return isUnread(f) && !isCopied(f) }
	reason := unread
	if slices.ContainsFunc(e.entries, func(f *entry) bool { return isReported(f) && f.project.onlyNode }) {
		reason = unreadOnNode
	}
	e.Report.Unread = e.reportPrivate(e.Notef, reason, e.namesWhere(isReported))

	sayNames(e.Warnf, "Warning: readers cannot run make without these left-out files, which its other targets need; "+
		"add them with --with, or repeat the step with only the targets that you want to publish",
		e.namesWhere(func(f *entry) bool { return f.isOfOtherGoal && f.whyNot == unread }))

	isLeftOut := e.onlyFor(privateReasons...)
	e.Report.Named = e.namesWhere(func(f *entry) bool { return isLeftOut(f) && f.project.script.Seal == nil })
}

func (e *Export) reportExcluded() {
	report := func(say func(string, ...any), reason string) []string {
		return e.reportPrivate(say, reason, e.namesWhere(func(en *entry) bool { return en.whyNot == reason }))
	}
	e.Report.Withheld = report(e.Notef, withheld)
	e.Report.Hidden = report(e.Notef, hidden)
	e.Report.WithSecret = report(e.Warnf, withSecret)
	report(e.Notef, namedWithKeys)

	sayNames(e.Warnf, "Warning: the job records in the crate still contain the names and checksums of these excluded files",
		e.namesWhere(func(en *entry) bool { return en.isExcluded() && en.mustBeListed() }))
	sayNames(e.Warnf, "Warning: a job has read these excluded files, so their names appear in the crate, and the "+
		"crate may not run without them", e.namesWhere(func(f *entry) bool { return f.isExcluded() && f.use == script.Read }))
	if len(e.namesWhere(func(f *entry) bool { return f.whyNot == namedWithKeys && f.use == script.Read })) > 0 {
		e.Warnf("Warning: a job has read a file with a key in its name, so the crate may not run. Rename the file, and run the step again.")
	}

	excluded := map[string]string{} // names by SHA-256
	for _, en := range e.entries {
		if en.whyNot == withheld && script.IsDistinctive(en.Size) {
			excluded[en.SHA256] = en.shown()
		}
	}
	for _, en := range e.chosen {
		if name := excluded[en.SHA256]; name != "" {
			e.Report.Copies = append(e.Report.Copies, name+" as "+en.Place)
		}
	}
	sayNames(e.Warnf, "Warning: the crate contains a copy of an excluded file under another name", e.Report.Copies)
}

// reportIncluded is about the files in the crate that the author may not expect there.
func (e *Export) reportIncluded() {
	isRead := set{} // by name and content
	for _, f := range e.entries {
		if f.use == script.Read || f.use == script.MaybeRead && reproduce.IsInCommand(e.study.Source(f.code).Definition, f.stored) {
			isRead[f.Name+f.SHA256] = true
		}
	}
	isExtra := func(f *entry) bool { return f.project != nil && !f.isPrivate() && !isRead[f.Name+f.SHA256] }
	mayBeRead := func(f *entry) bool { return isExtra(f) && !f.isAdded && f.use != script.NotRead }
	mayBeMissed := func(en *entry) bool {
		isOfAuthor := en.project != nil || en.Kind == rocrate.OfResult || en.isUpload()
		return e.Without != nil && en.goesIn() && isOfAuthor && en.isMoved && e.isGone(en)
	}

	sayNames(e.Notef, "Added by --with", e.namesWhere(func(f *entry) bool { return isExtra(f) && f.isAdded }))
	sayNames(e.Notef, "The crate includes these unread files, because make needs them to exist",
		e.namesWhere(func(f *entry) bool { return isExtra(f) && f.isPrerequisite }))
	e.Report.Repositories = e.repositories()
	e.Report.Staying = e.namesWhere(mayBeMissed)
	e.Report.OwnPackages = e.namesWhere(func(en *entry) bool {
		return en.goesIn() && en.isOwnPackage() && en.Package.Source != "" && (!en.Package.IsStub() || en.isAdded || e.Packages)
	})

	isUnknown := func(en *entry) bool {
		return mayBeRead(en) && en.Size > 0 || e.isInRowDir(en) && !en.isPrivate() && !en.isAdded
	}
	e.Report.Unknown = e.namesWhere(isUnknown)
	e.Report.UnknownToShow = e.namesWhere(func(en *entry) bool { return isUnknown(en) && (e.DryRun || !en.isProduced) })
	isEmpty := func(f *entry) bool { return mayBeRead(f) && f.Size == 0 && !f.marksPackage() }
	e.Report.Empty = e.namesWhere(isEmpty)
	e.Report.EmptyToShow = e.namesWhere(func(f *entry) bool { return isEmpty(f) && (e.DryRun || f.mayHavePrivateName()) })
	e.Report.Missing = e.namesWhere(func(en *entry) bool {
		return en.goesIn() && en.Kind == rocrate.OfResult && en.isMoved && !mayBeMissed(en)
	})
	current := e.namesWhere(func(en *entry) bool { return en.goesIn() && en.Kind == rocrate.OfResult && !en.isMoved })
	e.Report.MissingToShow = slices.DeleteFunc(slices.Clone(e.Report.Missing), func(name string) bool {
		isRebuilt := slices.Contains(current, name)
		return !e.DryRun && (isRebuilt || makefile.IsBuildFile(name))
	})
}

// repositories returns the .git directories of which the crate has files.
func (e *Export) repositories() []string {
	dirs := set{}
	for _, en := range e.chosen {
		if above, _, isInside := strings.Cut("/"+en.Name, "/.git/"); isInside {
			dirs[path.Join(".", above, ".git")] = true
		}
	}
	return dirs.sorted()
}

// findSavedTables adds a gap for each table of a sweep that a job has got as a file. The server writes such tables on
// request, so it cannot recognise them.
func (e *Export) findSavedTables() {
	const most = 20

	gaps := set{}
	for _, en := range e.entries {
		isRead := en.use == script.Read || en.use == script.MaybeRead && !en.isPrivate()
		isFromAuthor := isRead && !en.isProduced || en.isUpload()
		if !isFromAuthor || en.Size == 0 {
			continue
		}
		if sweep := e.SweepOfTable(en.SHA256); sweep != "" {
			gaps[fmt.Sprintf("a step is missing: %s is a saved table of the sweep %s; to link the sweep, give the "+
				"job sweep:%[2]s as its input", study.WithoutKeys(en.Name), sweep)] = true
		}
	}

	texts := gaps.sorted()[:min(len(gaps), most)]
	e.study.Gaps = append(e.study.Gaps, texts...)
	e.study.Warnings = append(e.study.Warnings, texts...)
}

// reportSoftware is about a gap that the author's own reproduction does not reveal.
func (e *Export) reportSoftware() {
	labels := study.LabelsWhere(e.study.Codes, study.LacksLock)
	if labels == "" {
		return
	}

	e.study.LeftOut = append(e.study.LeftOut, "the dependencies of "+labels+", which used the software "+
		"installed at the site")
	e.Notef("The crate does not record the site's compilers, interpreters and libraries that ran %s. To record "+
		"their versions, run these steps with a dependency list, or with --packages current.", labels)
}

func (e *Export) report(leftOut *reproduce.Tally) {
	for _, line := range leftOut.Lines() {
		e.study.LeftOut = append(e.study.LeftOut, line)
		e.Notef("Left out: %s", line)
	}
}

func sayNames(say func(string, ...any), topic string, names []string) {
	if len(names) > 0 {
		say("%s: %s", topic, project.Some(names))
	}
}

// ListedFile is a file of a crate that is not written yet.
type ListedFile struct {
	Path string `json:"path"`
	Size int64  `json:"size,omitempty"` // not known for records and the page
}

// List returns all files that Write would put into the crate.
func (e *Export) List() (all []ListedFile) {
	for _, en := range e.chosen {
		all = append(all, ListedFile{en.Place, en.Size})
	}
	for _, place := range e.study.Documents() {
		all = append(all, ListedFile{Path: place})
	}
	return all
}
