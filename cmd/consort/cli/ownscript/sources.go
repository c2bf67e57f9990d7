package ownscript

import (
	"context"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/userapi"
)

// Places returns the project, and the directories outside it from which files are uploaded.
func (s *Script) Places() []string {
	top := project.Of(s.Origin.Here)
	places := map[string]bool{top: true}
	for p := range s.files.All() {
		if resolved := s.withoutLinks(p); !history.IsWithin(resolved, top) {
			places[filepath.Dir(resolved)] = true
		}
	}
	return slices.Collect(maps.Keys(places))
}

func (s *Script) withoutLinks(p string) string {
	if s.resolved[p] == "" {
		s.resolved[p] = s.resolve(s.local(p))
	}
	return s.resolved[p]
}

// realDir lets the files of one directory share the system calls that resolve their paths.
type realDir struct {
	path      string          // without links
	isRegular map[string]bool // by name
}

// resolve is delivery.WithoutLinks for many files.
func (s *Script) resolve(local string) string {
	parent, name := filepath.Split(local)
	dir, isKnown := s.realDirs[parent]
	if !isKnown {
		dir = realDir{delivery.WithoutLinks(filepath.Dir(local)), map[string]bool{}}
		entries, _ := os.ReadDir(parent) // then each file is resolved separately
		for _, e := range entries {
			dir.isRegular[e.Name()] = e.Type().IsRegular()
		}
		s.realDirs[parent] = dir
	}

	if dir.isRegular[name] {
		return filepath.Join(dir.path, name)
	}
	return delivery.WithoutLinks(local)
}

// Sources says where the uploaded files come from. Call it when the files are final, and Origin.Federation is set.
func (s *Script) Sources(ctx context.Context, record *history.Record) userapi.ScriptSources {
	sources := userapi.ScriptSources{Rows: s.RowFiles(), DirectoryRanks: s.Folder.Ranks(s.modified)}
	top := project.Of(s.Origin.Here)
	s.received = make(map[string]history.Input, s.files.Len())
	var own, doubtful []string
	for p, e := range s.uploaded() {
		input := s.inputOf(p, e)
		produced := userapi.ProducedFile{Path: e.Path, SHA256: e.SHA256}
		makers := record.Makers(top, s.withoutLinks(p), input.Content)
		switch len(makers) {
		case 0:
			own = append(own, p)
		case 1:
			input.Job = makers[0].Job
			input.Result = makers[0].Result
			if makers[0].Step.Federation == s.Origin.Federation {
				produced.Job = makers[0].Job
			}
		default:
			doubtful = append(doubtful, p)
		}

		s.received[s.local(p)] = input
		if makers != nil {
			sources.Files = append(sources.Files, produced)
		}
	}

	if doubtful != nil {
		s.Say(news.Detail("Several jobs have produced files identical to these, so the provenance cannot say which "+
			"job they come from"), doubtful...)
	}
	sources.Git = s.gitState(ctx, own)
	return sources
}

// modified returns the time of an entry of Folder. It is zero for a file that is gone, and that a stored sweep has.
func (s *Script) modified(f script.File) time.Time {
	p := script.ResultPath(s.Origin.Directory, strings.TrimSuffix(f.Path, "/"))
	if s.files.Has(p) {
		return s.files.File(p).Info.ModTime()
	}
	info, err := os.Stat(s.local(p))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// inputOf describes an uploaded file. The script, its standard input and the files of rows count as read, whatever the
// site reports.
func (s *Script) inputOf(p string, e filelist.Entry) history.Input {
	f := s.files.File(p)
	input := history.Input{
		Content: history.Content{SHA256: e.SHA256, Size: e.Size},
		IsData:  p != s.main && !project.IsCode(p, f.IsProgram),
		IsOfRow: f.Reason == selection.OfRow || f.Reason == selection.OfStoredRow,
	}
	if f.SHA256 == e.SHA256 {
		input.Content = history.ContentOf(f.Info, e.SHA256)
	}
	if input.IsOfRow || p == s.main || p == s.stdin {
		input.Access = script.Read
	}
	return input
}

// uploaded yields the files that the jobs receive, by their paths. A stored sweep can have older versions than s.files.
func (s *Script) uploaded() iter.Seq2[string, filelist.Entry] {
	all := make(map[string]filelist.Entry, s.files.Len())
	for _, f := range s.Folder {
		all[f.Path] = f.Entry
	}
	for p, f := range s.files.All() {
		if f.Reason == selection.OfRow {
			all[s.entry(p).Path] = s.entry(p)
		}
	}

	return func(yield func(string, filelist.Entry) bool) {
		for _, stored := range slices.Sorted(maps.Keys(all)) {
			if !filelist.IsFolder(stored) && !yield(s.Origin.WrittenPath(s.Origin.Here, stored), all[stored]) {
				return
			}
		}
	}
}
