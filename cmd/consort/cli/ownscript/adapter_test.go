package ownscript

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/userapi"
)

// This file has all that TestNoContentIsLost uses of the product. It does what package cli does around this package.

const backupDir = delivery.ReplacedDir

var errDisturbed = delivery.ErrDisturbed

func isStaging(name string) bool { return delivery.UnfinishedJob(name) != "" }

// jobOfRow returns the job whose files the directory of a row has got, and whether it is such a directory.
func jobOfRow(dir string) (job string, isRow bool) {
	marker := ReadRowFolder(dir)
	return marker.Job, marker.Sweep != ""
}

// submit reads the project for a run, and saves the client's record. It returns the uploaded files.
func (h *scenario) submit(r *playedRun, without []string) script.Folder {
	c := Command{
		Dir: h.dir, Words: []string{"true"}, Account: new(Account), Notef: func(string, ...any) {}, StateDir: h.stateDir,
		Results: r.dir, Without: without,
	}
	if r.isRow {
		c.Results = filepath.Dir(r.dir)
		c.Sweep = c.Results
	}
	s, err := Read(h.Context(), c)
	h.must(err)

	s.Origin.IsArray = r.isArray
	if r.record != nil {
		s.Origin.Tasks = h.readOrigin(r).Tasks
	}
	r.record, err = json.Marshal(s.Origin)
	h.must(err)
	return s.Folder
}

func (h *scenario) readOrigin(r *playedRun) *Origin {
	o := new(Origin)
	h.must(json.Unmarshal(r.record, o))
	h.must(o.OpenProducts(h.stateDir))
	return o
}

// told has the absolute paths that a command has reported.
type told struct{ named, contested []string }

// download is "consort run --attach". If dir is not the directory of the run, it is given with -d.
func (h *scenario) download(ctx context.Context, r *playedRun, dir string, downloading, waiting func()) (t told, err error) {
	o, local := h.readOrigin(r), filepath.Join(h.dir, dir)
	if dir != r.dir {
		o.Results = local
		o.Tasks = nil
	}
	sweep := ""
	if r.isRow {
		sweep = filepath.Dir(r.dir)
	}
	array := arrayRowsOf(r)

	for _, j := range r.jobs {
		if hasDelivered(o, r, j, local) {
			continue
		}
		out := outputsOfPlayed(j, downloading)
		out.Waiting = waiting
		if r.isArray {
			out.Task = j.Row
			out.Array = array
		}
		report, _, err := o.Deliver(ctx, local, sweep, out)
		if err != nil {
			return t, err
		}
		t.named = slices.Concat(t.named, slices.Concat(slices.Collect(maps.Values(report))...))
	}

	t.contested, _ = o.Contested()
	if dir == r.dir {
		r.record, err = json.Marshal(o)
	}
	return t, errors.Join(err, o.SaveProducts(context.Background()))
}

func arrayRowsOf(r *playedRun) *ArrayRows {
	array := new(ArrayRows)
	folders := map[string]script.Folder{"": r.newest.folder}
	for _, j := range r.jobs {
		row := userapi.SweepRow{Name: j.Row, Job: j.ID, Phase: j.Phase, DefinitionVersion: j.DefinitionVersion}
		array.Rows = append(array.Rows, row)
		folders[j.DefinitionVersion] = j.version.folder
	}
	array.Folder = func(version string) (script.Folder, error) { return folders[version], nil }
	return array
}

// hasDelivered reports whether the command skips a row or a task.
func hasDelivered(o *Origin, r *playedRun, j *playedJob, dir string) bool {
	if r.isRow {
		return ReadRowFolder(dir).IsWhole(dir, j.ID)
	}
	for local := range o.Tasks[j.Row].Files {
		if _, err := os.Lstat(local); errors.Is(err, os.ErrNotExist) {
			return false
		}
	}
	return o.Tasks[j.Row].Job == j.ID
}

func outputsOfPlayed(j *playedJob, downloading func()) Outputs {
	out := outputsOf(&j.Job, j.results, downloading)
	for i, m := range out.Files {
		out.Files[i].Modified = j.modified(m.Path)
	}
	return out
}

// outputsOf returns the results of a job, from their contents by stored path. Their download first calls downloading.
func outputsOf(job *userapi.Job, files map[string]string, downloading func()) Outputs {
	out := Outputs{Job: job}
	for _, p := range slices.Sorted(maps.Keys(files)) {
		data := []byte(files[p])
		out.Files = append(out.Files, userapi.Member{Path: p, Size: int64(len(data)), SHA256: filelist.Hash(data)})
	}
	out.Download = func(dir string, names map[int]string) error {
		downloading()
		for i, name := range names {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(files[out.Files[i].Path]), 0o644); err != nil {
				return err
			}
		}
		return nil
	}
	return out
}
