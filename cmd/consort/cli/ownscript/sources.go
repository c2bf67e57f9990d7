package ownscript

import (
	"context"
	"iter"
	"maps"
	"slices"

	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/userapi"
)

// Sources says where the uploaded files come from. Call it when the files are final, and Origin.Federation is set.
func (s *Script) Sources(ctx context.Context) userapi.ScriptSources {
	sources := userapi.ScriptSources{Rows: s.RowFiles()}
	var others []string
	for p, e := range s.uploaded() {
		made := s.Origin.products.files()[delivery.WithoutLinks(s.local(p))]
		if made.SHA256 != e.SHA256 {
			others = append(others, p)
			continue
		}

		produced := userapi.ProducedFile{Path: e.Path, SHA256: e.SHA256}
		if made.Federation == s.Origin.Federation {
			produced.Job = made.Job
		}
		sources.Files = append(sources.Files, produced)
	}
	sources.Git = s.gitState(ctx, others)
	return sources
}

// uploaded yields the files that the jobs receive, by their paths. A stored sweep can have older versions than s.files.
func (s *Script) uploaded() iter.Seq2[string, filelist.Entry] {
	all := map[string]filelist.Entry{}
	for _, f := range s.Folder {
		all[f.Path] = f.Entry
	}
	for p, f := range s.files {
		if f.isOfRow {
			all[s.entry(p).Path] = s.entry(p)
		}
	}

	return func(yield func(string, filelist.Entry) bool) {
		for _, stored := range slices.Sorted(maps.Keys(all)) {
			if !filelist.IsFolder(stored) && !yield(s.Origin.writtenPath(s.Origin.Here, stored), all[stored]) {
				return
			}
		}
	}
}
