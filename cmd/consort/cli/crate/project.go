package crate

import (
	"io"
	"path"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/reproduce"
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

// sentFile is the part of an entry that only the files in the folder of a script have.
type sentFile struct {
	project    *sentProject
	stored     string // its path in that folder
	use        script.Access
	isCode     bool // the server keeps it with the definition
	isProduced bool // by an earlier step
	isReplaced bool // see userapi.GroupFile.Replaced

	isPrerequisite bool // unread, but make needs it
	isOfOtherGoal  bool // likewise, but for a target that the job has not built
}

func (f *entry) listed() filelist.Entry {
	return filelist.Entry{Path: f.stored, SHA256: f.SHA256, Size: f.Size}
}

// sentProject has the files of one version of a script.
type sentProject struct {
	script      *definition.Script
	dir         string              // the working directory of its command, if only this machine knows it
	files       map[string]*entry   // by their stored paths
	code        map[string][]*entry // those with isCode, by SHA-256
	index       script.Index
	directories set  // that the jobs need
	written     set  // by the jobs, from their working directory
	isObserved  bool // all records say which files were read
	onlyNode    bool // see userapi.RecordProject
}

// newProject gets the first step that has run a script.
func (e *Export) newProject(step int, ref string) *sentProject {
	source := e.study.Source(ref)
	p := &sentProject{
		script: source.Definition.Script, files: map[string]*entry{}, code: map[string][]*entry{}, directories: set{},
		index: source.Folder.Index(source.Definition.Script.Directory), isObserved: true, written: set{},
	}
	if runs := e.runs[e.study.Steps[step].ID]; runs != nil && p.script.Place == "" {
		p.dir = runs[len(runs)-1].Dir
	}

	isCode := set{}
	for _, f := range source.Files {
		isCode[f.SHA256] = f.Size > 0
	}
	for _, sent := range source.Folder {
		f := &entry{code: ref, step: step, paths: e.pathsOf(p, sent.Path)}
		f.sentFile = sentFile{project: p, stored: sent.Path, isCode: isCode[sent.SHA256]}
		f.Item = rocrate.Item{Kind: rocrate.OfFolder, Name: script.ProjectPath(p.script.Place, sent.Path)}
		f.RecordFile = userapi.RecordFile{Path: sent.Path, SHA256: sent.SHA256, Size: sent.Size}
		f.names = []string{f.Name, script.ResultPath(p.script.Directory, sent.Path)}

		p.files[f.stored] = f
		if f.isCode {
			p.code[f.SHA256] = append(p.code[f.SHA256], f)
		}
	}
	return p
}

// pathsOf returns entry.paths for a file that a script has received.
func (e *Export) pathsOf(p *sentProject, stored string) []string {
	if p.dir == "" {
		return []string{script.ProjectPath(p.script.Place, stored)}
	}
	return e.inProject(filepath.Join(p.dir, script.ResultPath(p.script.Directory, stored)))
}

func (p *sentProject) addJob(j *userapi.JobRecord) {
	if !reproduce.KnowsReads(j) && !p.addSignedReads(j) {
		p.isObserved = false
	}
	if j.Project != nil && j.Project.OnlyNode {
		p.onlyNode = true
	}
	for _, f := range study.Manifest(j) {
		p.directories.addParents(f.Path)
		p.written[script.ResultPath(p.script.Directory, f.Path)] = true
	}

	for read := range j.ProjectFiles() {
		if f := p.files[read.Path]; f != nil {
			f.use = max(f.use, rocrate.AccessOf(read))
			f.isProduced = read.Job != ""
			f.isReplaced = read.Replaced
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
	p.onlyNode = p.onlyNode || signed.Facts.Files.OnlyNode
	for i, stored := range p.index {
		if f := p.files[stored]; f != nil {
			f.use = max(f.use, reads[i])
		}
	}
	return isReported
}

// listProjects adds the files that scripts have received.
func (e *Export) listProjects() error {
	for _, code := range e.study.Codes {
		p := e.projects[code.Ref]
		if p == nil {
			continue
		}

		for _, sent := range e.study.Source(code.Ref).Folder {
			f := p.files[sent.Path]
			f.job = code.Job
			if !p.isObserved && f.SHA256 != "" {
				f.use = max(f.use, script.MaybeRead)
			}

			switch {
			case f.isCode:
			case !e.Data:
				f.unlessAdded = noData
			case f.isProduced && e.isServed[f.SHA256]:
				f.unlessAdded = elsewhere
			}
			if code.NoFolder && !f.isCode {
				f.lack = expired
			}
			e.entries = append(e.entries, f)
		}
	}
	return nil
}

// marksPackage reports whether a file matters only along with the other files of its directory. Sites cannot tell
// whether an empty file was read.
func (f *entry) marksPackage() bool {
	isInDoubt := f.use == script.MaybeRead && !f.isAdded
	return isInDoubt && f.Size == 0 && path.Base(f.stored) == "__init__.py"
}

// usualEmptyFiles are names that tools choose.
var usualEmptyFiles = []string{
	".gitkeep", ".keep", ".gitignore", ".gitattributes", ".gitmodules", ".nojekyll", ".placeholder", "py.typed",
	"__init__.py", "conftest.py", "nohup.out", "requirements.txt", "README", "README.md",
}

// mayHavePrivateName reports whether the name of an empty file can tell readers something that the crate does not show
// anyway.
func (f *entry) mayHavePrivateName() bool {
	if f.isProduced || f.project.written[f.inJob()] {
		return false
	}
	return !slices.Contains(usualEmptyFiles, path.Base(f.stored))
}

// findDirectories notes the directories that the crate shows, and leaves out the markers of unused Python packages.
func (e *Export) findDirectories(p *sentProject) {
	for _, f := range p.files {
		if !f.isPrivate() && !f.marksPackage() {
			p.directories.addParents(f.stored)
		}
	}

	for _, f := range p.files {
		dir := path.Dir(f.stored)
		isOfUnusedPackage := f.marksPackage() && dir != "." && !p.directories[dir]
		if isOfUnusedPackage && !f.isPrivate() {
			f.whyNot = unread
		}
	}
}

// sharePublished gives each sealed script the unread files that the crate has anyway, under the same path: the inputs of
// other steps, and the results of earlier steps. That reveals nothing, and a program such as make needs them to exist.
func (e *Export) sharePublished() {
	since := map[string]int{} // the first step that may get a file, by name and content
	for _, en := range slices.Backward(e.entries) {
		switch {
		case en.isPrivate() || !e.Data:
		case en.Kind == rocrate.OfResult:
			since[en.names[0]+en.SHA256] = en.step + 1
		case en.project != nil && !en.isProduced:
			since[en.Name+en.SHA256] = 0
		}
	}

	for _, f := range e.entries {
		if f.whyNot != unread || f.use != script.NotRead || f.project.script.Seal == nil {
			continue
		}
		if first, isPublished := since[f.Name+f.SHA256]; isPublished && first <= f.step {
			f.whyNot = elsewhere
			f.project.directories.addParents(f.stored)
		}
	}
}

// mustBeListed reports whether the crate has the name and the checksum of a file.
func (f *entry) mustBeListed() bool {
	switch {
	case f.project == nil, !f.isPrivate(), f.project.script.Seal == nil:
		return true
	case study.HasKeys(f.stored):
		return false
	case f.isProduced, f.isReplaced, f.project.script.Named[f.stored] != "": // other signed records name these
		return true
	}
	return f.use == script.Read && f.Size > guessableBytes // a reader who has the data can supply them
}

// discloseProjects hides what it can of the files that are left out.
func (e *Export) discloseProjects() error {
	for _, p := range e.projects {
		e.findDirectories(p)
	}
	e.sharePublished()

	isListed := map[filelist.Entry]bool{} // for all versions together, because the rows of a sweep share their records
	for _, f := range e.entries {
		if f.project != nil && f.mustBeListed() {
			isListed[f.listed()] = true
		}
		e.noteWithheld(f)
	}

	e.concealed = map[filelist.Entry]bool{}
	for i, code := range e.study.Codes {
		if p := e.projects[code.Ref]; p != nil && p.script.Seal != nil {
			if err := e.disclose(&e.study.Codes[i], p, isListed); err != nil {
				return err
			}
		}
	}
	return nil
}

func (e *Export) noteWithheld(f *entry) {
	switch {
	case !f.isExcluded() && f.whyNot != namedWithKeys:
	case e.isInRowDir(f):
		e.withhold(f.code, "")
	case f.project == nil, f.use == script.NotRead:
	case f.use == script.Read && !study.HasKeys(f.stored):
		e.withhold(f.code, f.stored)
	case !f.mustBeListed():
		e.withhold(f.code, "")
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
		if f.use != script.NotRead && !isListed[f.listed()] {
			e.conceal(p, f)
		}
	}

	text, err := e.study.Disclose(code, func(sent script.File) bool {
		f := p.files[sent.Path]
		isInRecord := f.use != script.NotRead && isListed[f.listed()]
		return !f.isPrivate() || isInRecord || filelist.IsFolder(f.stored) && p.directories[path.Clean(f.stored)]
	})
	if err != nil {
		return err
	}

	_, err = e.Files.Keep(func(to io.Writer) error {
		_, err := to.Write(text)
		return err
	})
	return err
}
