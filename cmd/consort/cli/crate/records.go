package crate

import (
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/userapi"
)

// This file changes the records that the server has sent. It changes nothing that a site has signed.

// conceal removes a file from the inputs in the records. A file that was certainly read keeps its name in the texts.
func (e *Export) conceal(p *sentProject, f *entry) {
	e.concealed[f.listed()] = true
	if f.use == script.Read {
		return
	}

	name := script.ResultPath(p.script.Directory, f.stored)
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

// editJobs keeps the edited records in a temporary file.
func (e *Export) editJobs(edit func(step int, j *userapi.JobRecord)) error {
	to, err := e.Files.Write(func(io.Writer) error { return nil })
	if err != nil {
		return err
	}
	e.edits = append(e.edits, to)
	return e.study.EditJobs(to.File, edit)
}

func (e *Export) closeEdits() {
	for _, f := range e.edits {
		f.Close()
	}
}

// hideInRecords removes the concealed files, and the values that jobs have returned in excluded files.
func (e *Export) hideInRecords() error {
	losesValues := set{}
	e.withoutValues = map[int]bool{}
	for _, en := range e.entries {
		if en.hasValues && en.isExcluded() {
			losesValues[en.job] = true
			e.withoutValues[en.step] = true
		}
	}
	if len(e.concealed) == 0 && len(losesValues) == 0 {
		return nil
	}

	isConcealed := func(f userapi.GroupFile) bool {
		return e.concealed[filelist.Entry{Path: f.Path, SHA256: f.SHA256, Size: f.Size}]
	}
	return e.editJobs(func(_ int, j *userapi.JobRecord) {
		if losesValues[j.ID] {
			j.Returned = nil
		}
		for _, g := range j.FileGroups() {
			g.Files = slices.DeleteFunc(g.Files, isConcealed)
		}
	})
}

func (e *Export) restoreRows() error {
	if len(e.hasExpired) == 0 {
		return nil
	}
	return e.editJobs(func(_ int, j *userapi.JobRecord) {
		for i, in := range j.Inputs {
			if in.IsList && in.Files == nil {
				j.Inputs[i].Files = listOfRow(j, &in)
			}
		}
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
	for f := range j.ProjectFiles() {
		for cell := f.Path; f.OfRow && cell != path.Dir(cell); cell = path.Dir(cell) {
			if path.Base(cell) == name {
				cells[cell] = withMember(cells[cell], cell, f)
			}
		}
	}
	return cells
}

func withMember(members map[string]userapi.SweepFile, cell string, f *userapi.GroupFile) map[string]userapi.SweepFile {
	if members == nil {
		members = map[string]userapi.SweepFile{}
	}

	members[f.Path] = userapi.SweepFile{SHA256: f.SHA256, Size: f.Size}
	for dir := path.Dir(f.Path); dir != path.Dir(cell); dir = path.Dir(dir) {
		members[dir+"/"] = userapi.SweepFile{}
	}
	return members
}
