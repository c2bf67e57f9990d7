package ownscript

import (
	"cmp"
	"runtime"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/filelist"
	"consort/shared/script"
)

// use makes a list the files of the job, and derives Folder, the source and the platform from it.
func (s *Script) use(list *selection.List) error {
	s.files = list
	s.listFolder()
	if _, err := s.Folder.List(); err != nil {
		return err
	}
	if err := s.readSource(); err != nil {
		return err
	}
	return s.checkPrograms()
}

func (s *Script) listFolder() {
	s.Folder = nil
	clear(s.Origin.Sent)
	if s.Origin.Directory != "" {
		s.Folder = script.Folder{{Entry: filelist.Entry{Path: s.Origin.Directory + "/"}}}
	}

	for _, p := range s.oldestFirst() {
		f := s.files.File(p)
		if s.Origin.Sent[p] = f.SHA256; project.IsCode(p, f.IsProgram) || p == s.main {
			s.Origin.AddCode(p)
		}
		if f.Reason != selection.OfRow {
			lacksMode := f.IsProgram && (runtime.GOOS == "windows" || p == s.main)
			s.Folder = append(s.Folder,
				script.File{Entry: s.entry(p), Executable: !f.Info.IsDir() && f.Info.Mode()&0o100 != 0 || lacksMode})
		}
	}
}

// oldestFirst returns the paths in the order of a script.Folder.
func (s *Script) oldestFirst() []string {
	type dated struct {
		path     string
		modified int64
	}
	all := make([]dated, 0, s.files.Len())
	for p, f := range s.files.All() {
		d := dated{path: p}
		if !f.Info.IsDir() {
			d.modified = f.Info.ModTime().UnixNano()
		}
		all = append(all, d)
	}
	slices.SortFunc(all, func(a, b dated) int { return cmp.Or(cmp.Compare(a.modified, b.modified), cmp.Compare(a.path, b.path)) })

	paths := make([]string, len(all))
	for i, d := range all {
		paths[i] = d.path
	}
	return paths
}

func (s *Script) entry(p string) filelist.Entry { return s.files.Entry(p, s.files.File(p)) }

// Contents returns all that the server must have, by SHA-256. The paths are those of this machine.
func (s *Script) Contents() map[string]filelist.Entry {
	all := make(map[string]filelist.Entry, s.files.Len())
	for p, f := range s.files.All() {
		if !f.Info.IsDir() && (f.Info.Size() > 0 || s.Sweep != "") { // the lists of rows also hold empty files
			all[f.SHA256] = filelist.Entry{Path: p, SHA256: f.SHA256, Size: f.Info.Size()}
		}
	}
	return all
}
