package ownscript

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/receive"
	"consort/shared/script"
)

// OpenHistory is history.Open, with the files that older clients have delivered in dir or above it.
func OpenHistory(stateDir, dir string, paths ...string) (*history.Record, error) {
	record, err := history.Open(stateDir, paths...)
	older := map[string]*history.Step{}
	for above := dir; above != filepath.Dir(above); above = filepath.Dir(above) {
		o := receive.Origin{Here: above}
		_ = o.OpenProducts(stateDir) // "consort run" reports a damaged record
		for local, made := range o.Products.Files {
			if _, isKnown := record.At(local); isKnown {
				continue
			}
			name := "older " + made.Command
			if older[name] == nil {
				older[name] = &history.Step{
					Name: name, Kind: history.Older, Federation: made.Federation, ID: made.Job, Dir: above,
					Title: filepath.Base(cmp.Or(made.Main, made.Job)), First: made.Since, Started: made.Since,
					IsDelivered: true, Outputs: map[string]history.Output{},
				}
			}
			older[name].Outputs[local] = history.Output{Content: history.Content{SHA256: made.SHA256, Size: made.Size}, Job: made.Job}
		}
	}

	for _, step := range older {
		record.Add(step)
	}
	return record, err
}

// Inputs returns all that the jobs may read. Call it after Sources. more has further files on which the command depends.
func (s *Script) Inputs(ctx context.Context, more ...string) *history.Inputs {
	in := &history.Inputs{Files: s.received, Present: map[string][]string{}, IsWhole: true}
	for _, stored := range s.Folder.Index(s.Origin.Directory) {
		in.Index = append(in.Index, s.local(script.ResultPath(s.Origin.Directory, stored)))
	}

	defer s.Origin.Hashes.Save()
	for _, p := range slices.Concat(more, s.dependencyFiles()) {
		if content := s.contentOf(ctx, p); content.SHA256 != "" {
			in.Files[s.local(p)] = history.Input{Content: content, Access: script.Read}
		}
	}

	listed := map[string]map[string][]string{}
	for local, f := range in.Files {
		if !f.IsData {
			continue
		}
		dir := filepath.Dir(local)
		if listed[dir] == nil {
			listed[dir] = history.Families(dir)
		}
		family := history.Family(local)
		in.Present[family] = listed[dir][family]
	}
	for _, p := range s.tooNew {
		family := history.Family(s.local(p))
		if i, found := slices.BinarySearch(in.Present[family], filepath.Base(p)); found {
			in.Present[family] = slices.Delete(in.Present[family], i, i+1)
		}
	}
	return in
}

// dependencyFiles returns the files that decide the job's software. This machine reads them, so no site reports them.
func (s *Script) dependencyFiles() (paths []string) {
	if s.Image != "" {
		return []string{s.Image}
	}
	for _, file := range slices.Concat(s.dependencies.used.Files(), s.dependencies.failed) {
		if s.isFile(file) {
			paths = append(paths, s.dependencies.project.References(file)...)
		}
	}
	return paths
}
