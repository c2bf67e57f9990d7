package reproduce

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/rocrate"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/userapi"
)

// LargeBytes is how much one intermediate result may have in all rows of its step.
const LargeBytes = 100e6

// repeatedBytes is the size below which each script has its own copy of a file, for people who browse the crate.
const repeatedBytes = 64 << 10

// Reasons why files are left out.
const (
	noData   = "inputs and results (add with --data)"
	expired  = "files that have expired, and are neither in the project nor in git (add with --input)"
	withKeys = "tables that contain URLs with keys"

	// The crate only counts these files.
	unread        = "of the project that no job has read (add with --with)"
	withheld      = "that the author has excluded (--without)"
	namedWithKeys = "whose names contain keys from URLs"

	elsewhere = "the crate has it for another step"
)

// choice is what one pass over all items has found. The items themselves are too many to keep.
type choice struct {
	leftOut        tally
	isKnown        set                     // contents that the crate has, or that are too large
	expired        map[string]rocrate.Item // by SHA-256
	isNamed        set                     // names of the project's files that the crate has as inputs or results
	withheldOfJobs set                     // names of the inputs and results that --without matches
	tables         set                     // ids of the sweeps whose tables later jobs have received
	inRowDirs      set                     // names of the files in the directories of rows, whose reads no site observes
	ownTaken       set                     // packages in the crate that were built from the author's files
	meant          set                     // places of the files for which mayBeMeant holds
	uploads        map[string]string       // names of the inputs that no job has made, by SHA-256
	ownPackages    set                     // that are left out, and that no channel has
}

// takeFunc gets an item of the crate, with the job through which the server has it.
type takeFunc func(item rocrate.Item, job string) error

// findExpiredAndWithheld makes a first pass, to learn which contents are excluded or have expired.
func (e *Export) findExpiredAndWithheld() error {
	e.withheldContents = map[string]string{}
	for _, p := range e.projects {
		for _, f := range p.files {
			if f.whyNot == withheld {
				e.noteExcluded(f.name, f.SHA256)
			}
		}
	}
	return e.choose(func(rocrate.Item, string) error { return nil })
}

// choose calls take for each item of the crate.
func (e *Export) choose(take takeFunc) error {
	e.choice = choice{isKnown: set{}, expired: map[string]rocrate.Item{}, isNamed: set{}, withheldOfJobs: set{}, ownPackages: set{}}
	e.inRowDirs = set{}
	e.tables = set{}
	e.meant = set{}
	e.uploads = map[string]string{}
	e.ownTaken = set{}

	for i := range e.study.Codes {
		if err := e.chooseOfCode(i, take); err != nil {
			return err
		}
	}
	for step := range e.study.Steps {
		if err := e.study.EachJob(step, func(j rocrate.JobItems) error { return e.chooseOfJob(j, take) }); err != nil {
			return err
		}
	}

	maps.DeleteFunc(e.expired, func(sha string, _ rocrate.Item) bool { return e.isKnown[sha] })
	return nil
}

// isTaken decides about an item. A copy from --input makes up for what the server or the flags do not give.
func (e *Export) isTaken(item rocrate.Item, whyNot string) bool {
	isSmallFile := item.Kind == rocrate.OfFolder && item.Size < repeatedBytes
	isRepeated := item.Kind == rocrate.OfResult || item.Kind == rocrate.OfSource || isSmallFile
	if whyNot == expired && (item.Size == 0 || e.localPath(item.SHA256) != "") {
		whyNot = ""
	}

	switch {
	case slices.Contains([]string{unread, withheld, namedWithKeys, elsewhere}, whyNot):
	case e.isKnown[item.SHA256] && !isRepeated:
	case whyNot == expired: // a later job may still have it
		e.expired[item.SHA256] = item
	case whyNot != "" && (e.Files.paths[item.SHA256] == "" || whyNot == withKeys):
		e.isKnown[item.SHA256] = true
		e.leftOut.add(whyNot, item.Name)
	default:
		e.isKnown[item.SHA256] = true
		return true
	}
	return false
}

func (e *Export) chooseOfCode(i int, take takeFunc) error {
	code := &e.study.Codes[i]
	p := e.projects[code.Ref]

	for _, item := range e.study.CodeItems(i) {
		whyNot := ""
		switch {
		case item.Kind == rocrate.OfPackage:
			whyNot = e.whyNotOfPackage(code, item)
		case item.Kind == rocrate.OfFolder:
			whyNot = e.whyNotOfFolder(code, p.files[strings.TrimPrefix(item.Path, rocrate.FolderDir)])
		case p != nil && strings.HasPrefix(item.Path, definition.SourceDir):
			item.Name, whyNot = p.originalOf(item)
		case p == nil && e.patterns.excludes(item.Path):
			return fmt.Errorf("--without cannot leave out %s, because it is part of the published code %s",
				item.Path, study.CodeName(code.Ref))
		}

		if !e.isTaken(item, whyNot) {
			continue
		}
		if item.Kind == rocrate.OfFolder && !e.patterns.adds(item.Name) && e.mayBeMeant(item) {
			e.meant[item.Place] = true
		}
		if err := take(item, code.Job); err != nil {
			return err
		}
	}
	return nil
}

// originalOf finds the file of which an item in definition.SourceDir is the record.
func (p *sentProject) originalOf(item rocrate.Item) (name, whyNot string) {
	name = item.Name
	for _, f := range p.code[item.SHA256] {
		name = f.name
		whyNot = f.whyNot
		if whyNot == "" {
			break
		}
	}
	return name, whyNot
}

func (e *Export) whyNotOfPackage(code *userapi.StudyCode, item rocrate.Item) (whyNot string) {
	isOwn := item.Package.Channel == packages.LocalChannel
	isWanted := e.patterns.addsPackage(item.Name) || e.Packages
	switch {
	case !isWanted && isOwn:
		whyNot = "packages that were built on your machine (add with --with or --packages)"
	case !isWanted:
		whyNot = "packages, which readers download from their channels (add with --packages)"
	case e.patterns.excludes(item.Name):
		e.withheldOfJobs[item.Name] = true
		whyNot = withheld
	case code.NoPackages:
		whyNot = expired
	}

	if isOwn && whyNot != "" && e.localPath(item.SHA256) == "" {
		e.ownPackages[item.Name] = true
	} else if isOwn && item.Package.Source != "" {
		e.ownTaken[item.Name] = true
	}
	return whyNot
}

func (e *Export) whyNotOfFolder(code *userapi.StudyCode, f *projectFile) string {
	if f.whyNot != "" {
		return f.whyNot
	}
	e.isNamed[f.name] = true

	isIntermediate := f.isProduced && e.isServed[f.SHA256] && !f.isAdded
	switch {
	case f.isCode:
	case !e.Data && !f.isAdded:
		return noData
	case e.OnlyRead && isIntermediate:
		return elsewhere
	case code.NoFolder:
		return expired
	}
	return ""
}

func (e *Export) chooseOfJob(j rocrate.JobItems, take takeFunc) error {
	if err := e.noteJob(j); err != nil {
		return err
	}

	isLarge := e.findLarge(j)
	for _, item := range j.Items {
		names := e.namesOf(j, item)
		item.Name = names[0]
		e.isNamed[item.Name] = true
		for _, name := range e.namesByLandmarks(j, item) {
			e.isNamed[name] = true
			e.patterns.adds(name) // --with can also name a subject by this path
		}

		isAdded := slices.ContainsFunc(names, e.patterns.adds)
		whyNot := e.whyNotOfJob(j.JobRecord, item, isAdded, isLarge(item))
		if e.patterns.excludes(names...) {
			if e.isSubject(j, item) {
				return fmt.Errorf("--without matches %s, which is a result that the crate is meant to reproduce; "+
					"keep that file with --with", item.Name)
			}
			e.withheldOfJobs[item.Name] = true
			e.noteExcluded(item.Name, item.SHA256)
			whyNot = withheld
		}

		e.noteDoubts(j, item, whyNot, isAdded)
		if !e.isTaken(item, whyNot) {
			continue
		}
		if err := take(item, j.ID); err != nil {
			return err
		}
	}
	return nil
}

// noteDoubts notes what the author must be asked about, or the reader be told.
func (e *Export) noteDoubts(j rocrate.JobItems, item rocrate.Item, whyNot string, isAdded bool) {
	isWanted := isAdded || e.isSubject(j, item)
	if whyNot == "" && !isWanted && e.mayBeMeant(item) {
		e.meant[item.Place] = true
	}

	in := item.Input
	if in != nil && in.From == nil && in.Sweep == "" {
		e.uploads[item.SHA256] = item.Name
	}

	switch {
	case in == nil:
	case in.IsTable() && whyNot == "":
		e.tables[in.Sweep] = true
	case e.projects[j.Code] == nil || !isDirectoryOfRow(in):
	case whyNot == withheld:
		e.withhold(j.Code, "")
	case !isAdded:
		e.inRowDirs[item.Name] = true
	}
}

// namesOf returns the paths under which an author may know an input or a result, the most likely one first.
func (e *Export) namesOf(j rocrate.JobItems, item rocrate.Item) []string {
	names := e.recordedNames(j, item)
	isUpload := item.Input != nil && item.Input.From == nil
	if isUpload || e.isSubject(j, item) {
		return names
	}
	if item.Input == nil {
		names = append(names, e.namesByLandmarks(j, item)...)
	}
	return append(names, e.deliveredNames(item)...)
}

func (e *Export) isSubject(j rocrate.JobItems, item rocrate.Item) bool {
	return slices.ContainsFunc(e.study.Subjects, func(s rocrate.Subject) bool { return s.Names(j.ID, item.RecordFile) })
}

func (e *Export) recordedNames(j rocrate.JobItems, item rocrate.Item) []string {
	directory := e.directoryOf(j.Code)
	if in := item.Input; in != nil {
		if e.projects[j.Code] == nil || !in.IsList || in.From != nil {
			return []string{item.Name}
		}
		_, stored, _ := strings.Cut(item.Path, "/") // the file of a row
		return []string{e.study.NameOf(j.Code, stored), script.ResultPath(directory, stored)}
	}

	names := []string{item.Name, script.ResultPath(directory, item.Path)}
	if sweep := e.study.Steps[j.Step].Sweep; sweep != "" {
		delivered := path.Join(directory, sweep, j.Row, script.ResultPathWithin(directory, item.Path))
		return slices.Insert(names, 0, e.study.NameOf(j.Code, delivered))
	}
	return names
}

func (e *Export) whyNotOfJob(j *userapi.JobRecord, item rocrate.Item, isAdded, isLarge bool) string {
	in := cmp.Or(item.Input, new(userapi.RecordInput))
	switch {
	case in.IsTable() && in.Private:
		return withKeys
	case !e.Data && !isAdded:
		return noData
	case in.Private:
		return "inputs that were downloaded with a credential or a key (add with --input)"
	case in.URL != "":
	case isLarge && !isAdded:
		return "large intermediate files, of which only the SHA-256 is recorded (add with --all-files)"
	case in.Stayed, hasExpired(j, item.Output):
		return expired
	}
	return ""
}

// hasExpired reports whether neither the server nor the site has a result.
func hasExpired(j *userapi.JobRecord, output string) bool {
	isAtSite, stays := j.Stays[output]
	return j.Expired || stays && !isAtSite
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
			e.leftOut.add("the values of secrets", p.Name+where)
		}
	}
	for _, in := range j.Inputs {
		if in.SHA256 == "" || in.IsList && in.Files == nil {
			e.leftOut.add("inputs that are hidden, have expired, or have keys in their names", in.Name+where)
		}
	}
	if j.Redacted {
		e.leftOut.add("keys in URLs, except where a code wrote them into its results", "values"+where)
	}
	for _, item := range j.Items {
		if j.Redacted && item.Kind == rocrate.OfResult && study.HasKeys(strings.ReplaceAll(item.Path, "=", "=x")) {
			e.leftOut.add("keys in the names of results (people who can read the job on the server still see them)", item.Path)
		}
	}
	if j.Signed == "" {
		e.leftOut.add("site signatures that do not exist, or that would reveal omitted information", "job "+j.ID)
	}
	if source := e.study.Source(j.Code); source != nil && whatOfSite(source.Definition) != "" {
		e.leftOut.add("files and software that scripts used at a personal site", whatOfSite(source.Definition))
	}
	return nil
}
