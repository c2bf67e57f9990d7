package reproduce

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/rocrate"
	"consort/shared/script"
	"consort/shared/study"
)

// ProjectReport tells an author what becomes of the project's files. Only its counts may go into the crate.
type ProjectReport struct {
	Unread   []string `json:"unread,omitempty"`     // left out, because no job has read them
	Withheld []string `json:"withheld,omitempty"`   // left out by --without
	Unknown  []string `json:"unknownUse,omitempty"` // in the crate, because a job may have read them
	Empty    []string `json:"empty,omitempty"`      // likewise; they show only their names
	Named    []string `json:"onlyNamed,omitempty"`  // left out, but in the list of a script without a seal

	Unmatched    []string `json:"unmatched,omitempty"`         // patterns of --without
	OwnPackages  []string `json:"ownPackages,omitempty"`       // which can have files that the crate otherwise leaves out
	Copies       []string `json:"copies,omitempty"`            // what is excluded, but in the crate in another place
	Staying      []string `json:"staying,omitempty"`           // set with --without, which cannot follow every move of a file
	UnknownSteps []string `json:"stepsOfUnknownUse,omitempty"` // each with its outputs that a later job may have read
}

// announce says what the crate will have, and sets Size and Report.
func (e *Export) announce() error {
	const perFile, perJob, perCrate = 350, 700, 6000 // compressed bytes of the records

	files := 0
	copies := set{}
	contents := set{}
	staying := set{}
	err := e.choose(func(item rocrate.Item, _ string) error {
		files++
		contents[item.SHA256] = true
		if e.Without != nil && isOfAuthor(item) {
			staying[item.Name] = true
		}
		e.Size += item.Size + perFile
		if name := e.withheldContents[item.SHA256]; name != "" && script.IsDistinctive(item.Size) {
			copies[name+" as "+item.Place] = true
		}
		return nil
	})
	if err != nil {
		return err
	}
	if files > rocrate.MaxEntries-2*study.MaxSteps {
		return fmt.Errorf("the steps have %d files, which is too many for a crate; leave some out with --without", files)
	}
	if missing := unused(e.patterns.with); missing != nil {
		return fmt.Errorf("--with %s matches no file that the jobs received or wrote; to include a newer file, "+
			"add it to the finished zip file", missing[0])
	}

	jobs := 0
	for _, step := range e.study.Steps {
		jobs += step.Jobs
		if e.Without != nil && step.Sweep != "" {
			staying["(the names and values of the rows of the sweep "+step.Sweep+")"] = true
		}
	}
	e.Report.Staying = staying.sorted()
	e.Size += int64(perCrate + perJob*jobs)
	e.Notef("The crate will have about %s: %s with %s, and %s.", config.Size(e.Size).Decimal(),
		study.Count(len(e.study.Steps), "step"), study.Count(jobs, "job"), study.Count(files+len(e.study.Documents()), "file"))

	for _, warning := range e.study.Warnings {
		e.Warnf("Warning: %s", warning)
	}
	for _, typed := range unused(e.patterns.without) {
		e.Warnf("Warning: --without %s matches no file of the jobs. --dry-run lists the files.", typed)
		e.Report.Unmatched = append(e.Report.Unmatched, typed)
	}
	sayNames(e.Warnf, "Warning: the crate contains a copy of an excluded file under another name", copies)
	sayNames(e.Warnf, "Warning: these files have the same name or content as a file excluded by --without; they "+
		"stay in the crate unless you exclude them by file name too", e.meant)
	e.Report.Copies = append(copies.sorted(), e.meant.sorted()...)

	for _, sha := range slices.Sorted(maps.Keys(e.expired)) {
		e.leftOut.add(expired, e.expired[sha].Name)
	}
	e.report(&e.leftOutCodes)
	e.report(&e.leftOut)
	e.reportProjects(contents)
	e.reportDirectories()
	e.reportSoftware()
	if e.OnlyRead && len(e.study.Licences()) == 0 {
		e.Notef("The crate has no licence, so readers may not reuse its files. Choose one with --license, such as CC-BY-4.0.")
	}
	return nil
}

// reportDirectories names the empty directories that the crate hides, because a script may use one for temporary files.
func (e *Export) reportDirectories() {
	hidden := set{}
	for _, p := range e.projects {
		parents := set{}
		for stored := range p.files {
			parents.addParents(path.Clean(stored))
		}
		for stored, f := range p.files {
			dir := path.Clean(stored)
			isEmpty := f.SHA256 == "" && !parents[dir] && !script.IsFrame(p.script.Directory, stored)
			isHidden := f.whyNot == unread && p.script.Seal != nil && !p.directories[dir]
			if isEmpty && isHidden {
				hidden[f.name] = true
			}
		}
	}
	sayNames(e.Notef, "Left out: empty directories, for the steps that wrote nothing into them (add with --with)", hidden)
}

// reportSoftware is about a gap that the author's own reproduction does not reveal.
func (e *Export) reportSoftware() {
	labels := study.LabelsWhere(e.study.Codes, study.LacksLock)
	if labels == "" {
		return
	}

	e.study.LeftOut = append(e.study.LeftOut, "the dependencies of "+labels+", which used the software "+
		"installed at the site")
	e.Notef("Warning: readers must install the dependencies of these steps themselves: %s. The jobs used the "+
		"software installed at the site, so the crate cannot say which programs and packages they need. To record "+
		"the exact versions, run these steps with a dependency list, or with --packages current.", labels)
}

// isOfAuthor is false for packages, and for the files that describe a code.
func isOfAuthor(item rocrate.Item) bool {
	if item.Kind != rocrate.OfSource {
		return item.Kind != rocrate.OfPackage
	}
	return !slices.Contains([]string{definition.MainFile, definition.FolderFile, script.PublicFile, packages.LockFile}, item.Path)
}

func (e *Export) report(leftOut *tally) {
	for _, line := range leftOut.lines() {
		e.study.LeftOut = append(e.study.LeftOut, line)
		e.Notef("Left out: %s", line)
	}
}

func sayNames(say func(string, ...any), topic string, names set) {
	if len(names) > 0 {
		say("%s: %s", topic, project.Some(names.sorted()))
	}
}

// namesWhere returns the names of the projects' files that pass a test.
func (e *Export) namesWhere(test func(ref string, f *projectFile) bool) set {
	names := set{}
	for ref, p := range e.projects {
		for _, f := range p.files {
			if f.SHA256 != "" && test(ref, f) {
				names[f.name] = true
			}
		}
	}
	return names
}

// reportProjects gets the SHA-256 of all files in the crate.
func (e *Export) reportProjects(contents set) {
	isRead := set{} // by name and content
	for ref, p := range e.projects {
		for _, f := range p.files {
			if f.use == script.Read || f.use == script.MaybeRead && isInCommand(e.study.Source(ref).Definition, f.Path) {
				isRead[f.name+f.SHA256] = true
			}
		}
	}
	isExtra := func(f *projectFile) bool { return f.whyNot == "" && !isRead[f.name+f.SHA256] }

	notRead := e.namesWhere(func(_ string, f *projectFile) bool { return f.whyNot == unread && !e.isNamed[f.name] })
	copied := e.namesWhere(func(_ string, f *projectFile) bool {
		return notRead[f.name] && contents[f.SHA256] && script.IsDistinctive(f.Size)
	})
	maps.DeleteFunc(notRead, func(name string, _ bool) bool { return copied[name] })
	sayNames(e.Notef, "No job has read these files, but the crate contains identical files as other inputs or results", copied)

	excluded := e.namesWhere(func(_ string, f *projectFile) bool { return f.whyNot == withheld })
	maps.Copy(excluded, e.withheldOfJobs)
	keyed := e.namesWhere(func(_ string, f *projectFile) bool { return f.whyNot == namedWithKeys })
	e.reportCount(notRead, unread)
	e.reportCount(excluded, withheld)
	e.reportCount(keyed, namedWithKeys)

	signed := e.namesWhere(func(ref string, f *projectFile) bool { return f.whyNot == withheld && e.projects[ref].mustBeListed(f) })
	maps.Copy(signed, e.withheldOfJobs)
	sayNames(e.Warnf, "Warning: the job records in the crate still contain the names and checksums of these "+
		"excluded files", signed)

	needed := e.namesWhere(func(_ string, f *projectFile) bool { return f.whyNot == withheld && f.use == script.Read })
	sayNames(e.Warnf, "Warning: a job has read these excluded files, so their names appear in the crate, and the "+
		"crate may not run without them", needed)
	if len(e.namesWhere(func(_ string, f *projectFile) bool { return f.whyNot == namedWithKeys && f.use == script.Read })) > 0 {
		e.Warnf("Warning: a job has read a file with a key in its name, so the crate may not run. Rename the file, and run the step again.")
	}

	added := e.namesWhere(func(_ string, f *projectFile) bool { return isExtra(f) && f.isAdded })
	sayNames(e.Notef, "Added by --with", added)

	extra := e.namesWhere(func(_ string, f *projectFile) bool { return isExtra(f) && !f.isAdded && f.Size > 0 })
	empty := e.namesWhere(func(_ string, f *projectFile) bool {
		return isExtra(f) && f.Size == 0 && !f.isAdded && !f.marksPackage()
	})
	e.Report.OwnPackages = e.ownTaken.sorted()
	e.Report.Unread = notRead.sorted()
	e.Report.Withheld = excluded.sorted()
	if e.OnlyRead {
		maps.Copy(extra, e.inRowDirs)
		e.Report.Unknown = extra.sorted()
		e.Report.Empty = empty.sorted()
	} else if e.Data {
		sayNames(e.Warnf, "With --data, the crate contains each script's whole directory, so check it before you "+
			`publish it, or use "consort crate". No job is known to have read these files`, extra)
	}

	e.Report.Named = e.namesWhere(func(ref string, f *projectFile) bool {
		return f.whyNot != "" && e.projects[ref].script.Seal == nil && !e.isNamed[f.name]
	}).sorted()
}

// reportCount is report for files whose names are only for the author.
func (e *Export) reportCount(names set, reason string) {
	if len(names) == 0 {
		return
	}
	line := study.Count(len(names), "file") + " " + reason
	e.study.LeftOut = append(e.study.LeftOut, line)
	e.Notef("Left out: %s: %s", line, study.WithoutKeys(project.Some(names.sorted())))
}

// ListedFile is a file of a crate that is not written yet.
type ListedFile struct {
	Path string `json:"path"`
	Size int64  `json:"size,omitempty"` // not known for records and the page
}

// List returns all files that Write would put into the crate.
func (e *Export) List() (all []ListedFile, _ error) {
	err := e.choose(func(item rocrate.Item, _ string) error {
		all = append(all, ListedFile{item.Place, item.Size})
		return nil
	})
	for _, place := range e.study.Documents() {
		all = append(all, ListedFile{Path: place})
	}
	return all, err
}
