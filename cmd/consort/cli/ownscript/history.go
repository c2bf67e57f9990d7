package ownscript

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/shared/delivery"
	"consort/shared/script"
)

// OpenHistory is history.Open, with the files that older clients have delivered in dir or above it.
func OpenHistory(stateDir, dir string, paths ...string) (*history.Record, error) {
	record, err := history.Open(stateDir, paths...)
	older := map[string]*history.Step{}
	for above := dir; above != filepath.Dir(above); above = filepath.Dir(above) {
		o := Origin{Here: above}
		_ = o.OpenProducts(stateDir) // "consort run" reports a damaged record
		for local, made := range o.products.files() {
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

	disk := history.NewDisk(s.Origin.hashes)
	defer s.Origin.hashes.Save()
	for _, p := range slices.Concat(more, s.dependencyFiles()) {
		if content := disk.Content(ctx, s.local(p)); content.SHA256 != "" {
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

// noteOutputs adds the files of a delivery to Origin.Step. results has the name of each file at the server.
func (o *Origin) noteOutputs(d *delivery.Delivery, report delivery.Report, results map[*delivery.File]string, isWhole bool) {
	if o.Step == nil || o.products == nil {
		return
	}
	isInPlace := map[string]bool{}
	for _, local := range slices.Concat(report[delivery.Written], report[delivery.Identical]) {
		isInPlace[local] = true
	}

	o.products.mu.Lock()
	defer o.products.mu.Unlock()
	for _, f := range d.Files {
		if !isInPlace[f.Path] && !isWhole {
			continue
		}
		resolved := delivery.WithoutLinks(f.Path)
		content := history.Content{SHA256: f.SHA256(), Size: f.Size}
		o.Step.Add(resolved, history.Output{Content: content, Job: d.Job, Result: results[f]})

		if !isInPlace[f.Path] { // the user's version was kept, so its time says nothing about this content
			out := o.Step.Outputs[resolved]
			out.Content = content
			o.Step.Outputs[resolved] = out
		}
	}

	for _, local := range slices.Concat(d.Removed, movedAway(d, report)) {
		if _, err := os.Lstat(local); err != nil {
			o.Step.Add(delivery.WithoutLinks(local), history.Output{Job: d.Job})
		}
	}
}

// movedAway returns the received files that may have left with the old version of a dataset. The report has only the
// paths in the backup, so the names are compared.
func movedAway(d *delivery.Delivery, report delivery.Report) (locals []string) {
	if len(report[delivery.MovedAway]) == 0 {
		return nil
	}
	isMoved := map[string]bool{}
	for _, backup := range report[delivery.MovedAway] {
		isMoved[filepath.Base(backup)] = true
	}
	for local := range d.Received {
		if slices.ContainsFunc(strings.Split(local, string(filepath.Separator)), func(name string) bool { return isMoved[name] }) {
			locals = append(locals, local)
		}
	}
	return locals
}

// NoteFetchedRow adds the files of a row that an older client, or an interrupted command, has delivered into dir.
func (o *Origin) NoteFetchedRow(ctx context.Context, dir, job string) {
	row := ReadRowFolder(dir)
	if row.Job != job || o.products == nil {
		return
	}

	o.products.mu.Lock()
	defer o.products.mu.Unlock()
	for below, sum := range row.Files {
		local := delivery.WithoutLinks(filepath.Join(dir, below))
		if _, isNoted := o.Step.Outputs[local]; isNoted || !filepath.IsLocal(below) {
			continue
		}
		if info, err := os.Stat(local); err == nil && o.hashOf(ctx, local) == sum {
			o.Step.Add(local, history.Output{Content: history.ContentOf(info, sum), Job: job})
		}
	}
}
