package ownscript

import (
	"context"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
)

// Inputs returns all that the jobs may read. Call it after Sources. more has further files on which the command depends.
func (s *Script) Inputs(ctx context.Context, more ...string) *history.Inputs {
	in := &history.Inputs{Files: s.received, Present: map[string]history.List{}, IsWhole: true}
	for _, stored := range s.Folder.Index(s.Origin.Directory) {
		in.Index = append(in.Index, s.local(script.ResultPath(s.Origin.Directory, stored)))
	}

	defer s.Origin.Hashes.Save()
	for _, p := range slices.Concat(more, s.dependencyFiles()) {
		if content := s.contentOf(ctx, p); content.SHA256 != "" {
			in.Files[s.local(p)] = history.Input{Content: content, Access: script.Read}
		}
	}

	isTooNew := map[string]bool{}
	for _, p := range s.tooNew {
		isTooNew[s.local(p)] = true
	}
	listed := map[string]map[string][]string{}
	for local, f := range in.Files {
		dir, family := filepath.Dir(local), history.Family(local)
		if _, isListed := in.Present[family]; isListed || !f.IsData {
			continue
		}
		if listed[dir] == nil {
			listed[dir] = history.Families(dir)
		}
		names := slices.DeleteFunc(listed[dir][family], func(name string) bool { return isTooNew[filepath.Join(dir, name)] })
		in.Present[family] = history.List{Names: names}
	}
	return in
}

// dependencyFiles returns the files that decide the job's software. This machine reads them, so no site reports them.
func (s *Script) dependencyFiles() (paths []string) {
	if s.Image != "" {
		return []string{s.Image}
	}
	for _, file := range s.dependencies.used.Files() {
		if s.isFile(file) {
			paths = append(paths, s.dependencies.project.References(file)...)
		}
	}
	return paths
}
