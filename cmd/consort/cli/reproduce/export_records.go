package reproduce

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"consort/shared/filelist"
	"consort/shared/rocrate"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/userapi"
)

// This file changes the records that the server has sent. It changes nothing that a site has signed.

// conceal removes a file from the inputs in the records. A file that was certainly read keeps its name in the texts.
func (e *Export) conceal(p *sentProject, f *projectFile) {
	e.concealed[f.Entry] = true
	if f.use == script.Read {
		return
	}

	name := script.ResultPath(p.script.Directory, f.Path)
	for _, texts := range [][]string{e.study.Warnings, e.study.Gaps} {
		for i := range texts {
			texts[i] = withoutName(texts[i], name)
		}
	}
	for _, step := range e.study.Steps {
		if step.Project != nil {
			step.Project.MaybeRead = withoutName(step.Project.MaybeRead, name)
		}
	}
}

func withoutName(text, name string) string {
	if !strings.Contains(text, name) {
		return text
	}
	asWord := regexp.MustCompile(`(^|[ ("])` + regexp.QuoteMeta(name) + `($|[ ,;:)"])`)
	return asWord.ReplaceAllString(text, "${1}[left out]${2}")
}

// editRecords needs an empty file for the new records.
func (e *Export) editRecords(to *os.File) error {
	if len(e.concealed) == 0 && !e.hasExpiredJobs && e.Without == nil {
		return nil
	}

	isConcealed := func(f userapi.GroupFile) bool {
		return e.concealed[filelist.Entry{Path: f.Path, SHA256: f.SHA256, Size: f.Size}]
	}
	e.withoutValues = map[int]bool{}
	return e.study.EditJobs(to, func(step int, j *userapi.JobRecord) {
		if e.excludesValues(rocrate.JobItems{JobRecord: j, Step: step}) {
			j.Returned = nil
			e.withoutValues[step] = true
		}
		for i, in := range j.Inputs {
			if in.IsList && in.Files == nil {
				j.Inputs[i].Files = listOfRow(j, &in)
			}
		}
		for _, g := range j.FileGroups() {
			g.Files = slices.DeleteFunc(g.Files, isConcealed)
		}
	})
}

// excludesValues reports whether --without matches a file from which the record has taken the job's returned values.
func (e *Export) excludesValues(j rocrate.JobItems) bool {
	source := e.study.Source(j.Code)
	return len(j.Returned) > 0 && slices.ContainsFunc(study.Manifest(j.JobRecord), func(f userapi.RecordFile) bool {
		if source != nil {
			if o := source.Definition.Output(f.Output); o == nil || !o.Values {
				return false
			}
		}
		item := rocrate.Item{RecordFile: f, Name: e.study.NameOf(j.Code, f.Path)}
		return e.patterns.excludes(e.namesOf(j, item)...)
	})
}

// listOfRow restores the expired list of a row's input from the files that the row has read. It returns nil unless the
// list has the signed checksum.
func listOfRow(j *userapi.JobRecord, in *userapi.RecordInput) (files []userapi.RecordFile) {
	for _, members := range cellsNamed(j, in.FileName) {
		list, err := userapi.SweepFile{Members: members}.List(in.FileName)
		if err != nil || list.Hash() != in.SHA256 {
			continue
		}
		for _, f := range list {
			files = append(files, userapi.RecordFile{Path: f.Path, SHA256: f.SHA256, Size: f.Size})
		}
	}
	return files
}

// cellsNamed returns the members of each file or directory of a row that has this name, by its stored path.
func cellsNamed(j *userapi.JobRecord, name string) map[string]map[string]userapi.SweepFile {
	cells := map[string]map[string]userapi.SweepFile{}
	for _, g := range j.FileGroups() {
		for _, f := range g.Files {
			for cell := f.Path; f.OfRow && cell != path.Dir(cell); cell = path.Dir(cell) {
				if path.Base(cell) == name {
					cells[cell] = withMember(cells[cell], cell, f)
				}
			}
		}
	}
	return cells
}

func withMember(members map[string]userapi.SweepFile, cell string, f userapi.GroupFile) map[string]userapi.SweepFile {
	if members == nil {
		members = map[string]userapi.SweepFile{}
	}

	members[f.Path] = userapi.SweepFile{SHA256: f.SHA256, Size: f.Size}
	for dir := path.Dir(f.Path); dir != path.Dir(cell); dir = path.Dir(dir) {
		members[dir+"/"] = userapi.SweepFile{}
	}
	return members
}
