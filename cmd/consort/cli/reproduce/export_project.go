package reproduce

import (
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/rocrate"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/userapi"
)

// This file decides what a crate shows of the files that scripts have received: the content, only the name and the
// checksum, or nothing.

// guessableBytes is the size up to which a checksum could confirm a guess, such as the password in a configuration file.
const guessableBytes = 4 << 10

// projectFile is an entry in the folder of one script.
type projectFile struct {
	filelist.Entry
	name string // in the project

	use        script.Access
	isCode     bool // the server keeps it with the definition
	isProduced bool // by an earlier step
	isReplaced bool // see userapi.GroupFile.Replaced
	isAdded    bool // by --with
	whyNot     string
}

// sentProject has the files of one version of a script.
type sentProject struct {
	script      *definition.Script
	files       map[string]*projectFile   // by their stored paths
	code        map[string][]*projectFile // those with isCode, by SHA-256
	index       script.Index
	directories set  // that the jobs need
	isObserved  bool // all records say which files were read
}

// set has names of files.
type set map[string]bool

func (s set) sorted() []string { return slices.Sorted(maps.Keys(s)) }

func (s set) addParents(stored string) {
	for dir := path.Dir(stored); dir != path.Dir(dir) && !s[dir]; dir = path.Dir(dir) {
		s[dir] = true
	}
}

func newProject(source *rocrate.Source) *sentProject {
	p := &sentProject{script: source.Definition.Script, files: map[string]*projectFile{}, directories: set{}, isObserved: true}
	p.index = source.Folder.Index(p.script.Directory)
	p.code = map[string][]*projectFile{}

	isCode := set{}
	for _, f := range source.Files {
		isCode[f.SHA256] = f.Size > 0
	}
	for _, f := range source.Folder {
		file := &projectFile{Entry: f.Entry, name: script.ProjectPath(p.script.Place, f.Path), isCode: isCode[f.SHA256]}
		p.files[f.Path] = file
		if file.isCode {
			p.code[f.SHA256] = append(p.code[f.SHA256], file)
		}
	}
	return p
}

// surveyProjects finds what the jobs have done with each file.
func (e *Export) surveyProjects() error {
	e.projects = map[string]*sentProject{}
	e.isServed = set{}
	for _, code := range e.study.Codes {
		if source := e.study.Source(code.Ref); source != nil && source.Definition.Script != nil {
			e.projects[code.Ref] = newProject(source)
		}
	}

	for step := range e.study.Steps {
		for j, err := range e.study.Jobs(step) {
			if err != nil {
				return err
			}
			e.hasExpiredJobs = e.hasExpiredJobs || j.Expired
			if p := e.projects[j.Code]; p != nil {
				p.addJob(j)
			}
			for _, f := range study.Manifest(j) {
				if f.Size >= repeatedBytes && !hasExpired(j, f.Output) {
					e.isServed[f.SHA256] = true
				}
			}
		}
	}
	return nil
}

func (p *sentProject) addJob(j *userapi.JobRecord) {
	if !knowsReads(j) && !p.addSignedReads(j) {
		p.isObserved = false
	}
	for _, f := range study.Manifest(j) {
		p.directories.addParents(f.Path)
	}

	for _, g := range j.FileGroups() {
		for _, read := range g.Files {
			if f := p.files[read.Path]; f != nil {
				f.use = max(f.use, rocrate.AccessOf(&read))
				f.isProduced = read.Job != ""
				f.isReplaced = read.Replaced
			}
		}
	}
}

// addSignedReads is for a record that leaves out files, such as those with a key in their names. It reports whether the
// site's signature has all reads of the job.
func (p *sentProject) addSignedReads(j *userapi.JobRecord) bool {
	signed := j.Payload()
	if signed.Epoch != 1 || signed.Facts.Files == nil {
		return false
	}

	reads, isReported := p.index.Reads(signed.Facts.Files.Reads)
	for i, stored := range p.index {
		if f := p.files[stored]; f != nil {
			f.use = max(f.use, reads[i])
		}
	}
	return isReported
}

// chooseProject sets whyNot for all files of a script.
func (e *Export) chooseProject(p *sentProject) {
	for _, f := range p.files {
		if !p.isObserved && f.SHA256 != "" {
			f.use = max(f.use, script.MaybeRead)
		}
		f.isAdded = e.patterns.adds(e.localName(p, f))
		f.whyNot = e.whyNotOfProject(p, f)
		if f.whyNot == "" && !f.marksPackage() {
			p.directories.addParents(f.Path)
		}
	}

	for _, f := range p.files {
		dir := path.Dir(f.Path)
		isOfUnusedPackage := f.marksPackage() && dir != "." && !p.directories[dir]
		if isOfUnusedPackage && f.whyNot == "" && e.OnlyRead {
			f.whyNot = unread
		}
	}
}

// localName returns the path of a file below Export.Project. Without git, with --only-named and for older jobs, the record
// does not say where in the project a script ran. So a file is first looked for as if the script ran here.
func (e *Export) localName(p *sentProject, f *projectFile) string {
	if p.script.Place != "" || e.With == nil {
		return f.name
	}

	here := filepath.Join(e.Dir, script.ResultPath(p.script.Directory, f.Path))
	info, err := os.Stat(here)
	if err != nil || !info.IsDir() && info.Size() != f.Size {
		return f.name
	}
	name, _ := filepath.Rel(e.Project, here) // both are absolute
	return filepath.ToSlash(name)
}

// marksPackage reports whether a file matters only along with the other files of its directory. Sites cannot tell
// whether an empty file was read.
func (f *projectFile) marksPackage() bool {
	isInDoubt := f.use == script.MaybeRead && !f.isAdded
	return isInDoubt && f.Size == 0 && path.Base(f.Path) == "__init__.py"
}

func (e *Export) whyNotOfProject(p *sentProject, f *projectFile) string {
	isUnread := f.use == script.NotRead || f.isReplaced && f.use != script.Read
	isAskedFor := f.isAdded
	if !e.OnlyRead && !f.isAdded {
		isAskedFor = e.Data || f.isCode || e.Files.paths[f.SHA256] != ""
	}

	switch {
	case e.patterns.excludes(f.name, script.ResultPath(p.script.Directory, f.Path)):
		return withheld
	case isUnread && !isAskedFor:
		return unread
	case p.script.Seal != nil && study.HasKeys(f.Path):
		return namedWithKeys
	}
	return ""
}

// isInCommand reports whether the command line names a file.
func isInCommand(d *definition.Definition, stored string) bool {
	name := script.ResultPath(d.Script.Directory, stored)
	isArgument := slices.ContainsFunc(d.Run.Texts(), func(word string) bool { return path.Clean(word) == name })
	return isArgument || d.Script.Named[stored] != ""
}

// mustBeListed reports whether the crate has the name and the checksum of a file.
func (p *sentProject) mustBeListed(f *projectFile) bool {
	switch {
	case f.whyNot == "", p.script.Seal == nil:
		return true
	case study.HasKeys(f.Path):
		return false
	case f.isProduced, f.isReplaced, p.script.Named[f.Path] != "": // other signed records name these
		return true
	}
	return f.use == script.Read && f.Size > guessableBytes // a reader who has the data can supply them
}

// discloseProjects decides about all files, and hides what it can of those that are left out.
func (e *Export) discloseProjects() error {
	for _, p := range e.patterns.with {
		isRecorded := func(_ string, f *projectFile) bool { return f.name == p.fromTop }
		p.isLiteral = p.isLiteral || len(e.namesWhere(isRecorded)) > 0
	}

	for _, p := range e.projects {
		e.chooseProject(p)
	}
	if err := e.sharePublished(); err != nil {
		return err
	}

	isListed := map[filelist.Entry]bool{} // for all versions together, because the rows of a sweep share their records
	for _, p := range e.projects {
		for _, f := range p.files {
			isListed[f.Entry] = isListed[f.Entry] || p.mustBeListed(f)
		}
	}

	e.concealed = map[filelist.Entry]bool{}
	for i, code := range e.study.Codes {
		p := e.projects[code.Ref]
		if p == nil {
			continue
		}

		e.noteWithheld(code.Ref, p)
		if p.script.Seal == nil {
			continue
		}
		if err := e.disclose(&e.study.Codes[i], p, isListed); err != nil {
			return err
		}
	}
	return nil
}

func (e *Export) noteWithheld(ref string, p *sentProject) {
	paths := set{}
	for _, f := range p.files {
		switch {
		case f.use == script.NotRead, f.whyNot != withheld && f.whyNot != namedWithKeys:
		case f.use == script.Read && !study.HasKeys(f.Path):
			paths[f.Path] = true
		case !p.mustBeListed(f):
			paths[""] = true
		}
	}

	for _, stored := range paths.sorted() {
		e.withhold(ref, stored)
	}
}

// withhold tells readers to try a script without a file.
func (e *Export) withhold(ref, stored string) {
	const mostNamed = 500

	f := rocrate.WithheldFile{Code: ref}
	if len(e.study.Withheld) < mostNamed {
		f.Path = stored
	}
	if !slices.Contains(e.study.Withheld, f) {
		e.study.Withheld = append(e.study.Withheld, f)
	}
}

func (e *Export) disclose(code *userapi.StudyCode, p *sentProject, isListed map[filelist.Entry]bool) error {
	for _, f := range p.files {
		if f.use != script.NotRead && !isListed[f.Entry] {
			e.conceal(p, f)
		}
	}

	text, err := e.study.Disclose(code, func(entry script.File) bool {
		f := p.files[entry.Path]
		isInRecord := f.use != script.NotRead && isListed[f.Entry]
		isPublished := f.whyNot == "" || f.whyNot == elsewhere
		return isPublished || isInRecord || filelist.IsFolder(f.Path) && p.directories[path.Clean(f.Path)]
	})
	if err != nil {
		return err
	}

	_, err = e.Files.keep(func(to io.Writer) error {
		_, err := to.Write(text)
		return err
	})
	return err
}
