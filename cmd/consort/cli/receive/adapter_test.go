package receive_test

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/ownscript"
	"consort/cmd/consort/cli/receive"
	"consort/shared/delivery"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file has all that TestNoContentIsLost uses of the product. It does what package cli does around this package.

const backupDir = delivery.ReplacedDir

func isStaging(name string) bool { return delivery.UnfinishedJob(name) != "" }

// jobOfRow returns the job whose files the directory of a row has got, and whether it is such a directory.
func jobOfRow(dir string) (job string, isRow bool) {
	marker := delivery.ReadRowFolder(dir)
	return marker.Job, marker.Sweep != ""
}

// submit reads the project for a run, and saves the client's record. It returns the uploaded files.
func (h *scenario) submit(r *playedRun, without []string) script.Folder {
	c := ownscript.Command{
		Dir: h.dir, Words: []string{"true"}, Account: new(ownscript.Account), Reporter: news.New(func(string) {}), StateDir: h.stateDir,
		Results: r.dir, Without: without,
	}
	if r.isRow {
		c.Results = filepath.Dir(r.dir)
		c.Sweep = c.Results
	}
	s, err := ownscript.Read(h.Context(), c)
	h.must(err)

	s.Origin.IsArray = r.isArray
	s.Origin.Step.ID = s.Origin.Step.Name
	if r.record != "" {
		s.Origin.Tasks = h.readOrigin(r).Tasks
	}
	r.record = s.Origin.Step.ID
	s.Origin.KeepForAttach()
	h.must(s.Origin.Save(h.Context()))
	return s.Folder
}

func (h *scenario) readOrigin(r *playedRun) *receive.Origin {
	record, err := history.Open(h.stateDir, h.dir)
	h.must(err)
	o, err := receive.Resume(record, record.Submitted(r.record, h.dir))
	h.must(err)
	return o
}

// told has the paths that a command has reported. Those of named and kept are absolute.
type told struct{ named, contested, kept, lacking []string }

// download is "consort run --attach". If dir is not the directory of the run, it is given with -d.
func (h *scenario) download(ctx context.Context, r *playedRun, dir string, downloading, waiting func()) (t told, err error) {
	o, local := h.readOrigin(r), filepath.Join(h.dir, dir)
	if dir != r.dir {
		o.Results = local
		o.Tasks = nil
	}
	d := &delivery.Delivery{Job: r.jobs[0].ID, Dir: local, Waiting: waiting}
	d.Fetch = func(staging string, files []*delivery.File) error {
		downloading()
		return fetchStored(staging, files)
	}

	var report receive.Report
	switch {
	case r.isArray:
		report, err = downloadArray(ctx, o, d, r)
	case !r.isRow:
		report, err = o.Deliver(ctx, d, "", outputsOf(r.jobs[0]))
	case !delivery.ReadRowFolder(local).IsWhole(local, d.Job):
		report, err = o.Deliver(ctx, d, filepath.Dir(r.dir), outputsOf(r.jobs[0]))
	}
	if err != nil {
		return t, err
	}

	t.named = slices.Concat(slices.Collect(maps.Values(report.Paths))...)
	t.kept = report.Paths[delivery.KeptChanged]
	t.lacking = report.Lacking
	t.contested = report.Conflicts[delivery.Contested]
	if dir == r.dir {
		o.KeepForAttach()
	}
	return t, o.Save(context.Background())
}

func downloadArray(ctx context.Context, o *receive.Origin, d *delivery.Delivery, r *playedRun) (receive.Report, error) {
	var tasks []receive.Task
	isPending := false
	folders := map[string]script.Folder{"": r.newest.folder}
	for _, j := range r.jobs {
		tasks = append(tasks, receive.Task{Outputs: outputsOf(j), Name: j.Row})
		folders[j.DefinitionVersion] = j.version.folder
		isPending = isPending || !o.HasTask(j.Row, j.ID)
	}
	if !isPending {
		return receive.Report{}, nil
	}
	return o.DeliverArray(ctx, d, tasks, func(version string) (script.Folder, error) { return folders[version], nil })
}

func outputsOf(j *playedJob) receive.Outputs {
	out := storedOutputs(&j.Job, j.results)
	for _, f := range out.Files {
		f.Modified = j.modified(f.Path)
		f.Change = siteapi.PassedOn
		if j.isWritten[f.Path] {
			f.Change = siteapi.Written
		}
	}
	return out
}
