package installation

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Results returns the files that a job has made, without logs and provenance.
func (in *Installation) Results(ctx context.Context, j *Job) (all []File, err error) {
	var listed map[string]listedResult
	add := func(id, contentType string, e Entity) {
		r := File{Name: cmp.Or(e.result, id), ContentType: cmp.Or(contentType, e.ContentType), Entity: e}
		file := path.Base(e.Path)
		if e.Job != j.ID || id != e.result && id != file { // the entity has the names of another file
			if listed == nil {
				listed = in.listedResults(j)
			}
			r.Name = id
			if own, ok := listed[id]; ok {
				r.Name, file = own.Name, path.Base(own.File)
			}
		}
		r.Path = "results/" + j.ID + "/" + file
		all = append(all, r)
	}
	seen := map[string]bool{}
	err = in.db.each(ctx, "SELECT r.name, r.content_type, "+entityColumns+` FROM job_results AS r
		LEFT JOIN entities AS e USING (entity_id) WHERE r.jobid = ? ORDER BY r.rowid`, []any{j.ID},
		func(row []string) error {
			e := entityOf(row[2:])
			if e.ID == "" && slices.Contains([]string{"stdout", "stderr", "provjson", "provxml", "provsvg"}, row[0]) {
				return nil
			}
			seen[e.ID], e.Path = true, cmp.Or(e.Path, row[0])
			add(row[0], row[1], e)
			return nil
		})
	if err != nil {
		return nil, err
	}
	// A result with several files, but without * in its pattern, has only one row above.
	err = in.db.each(ctx, "SELECT "+entityColumns+" FROM entities AS e WHERE e.jobid = ? ORDER BY e.rowid", []any{j.ID},
		func(row []string) error {
			if e := entityOf(row); !seen[e.ID] && e.Path != "" {
				add(path.Base(e.Path), "", e)
			}
			return nil
		})
	if err != nil {
		return nil, err
	}
	unlisted, err := in.unlisted("results/"+j.ID, all)
	return append(all, unlisted...), err
}

// unlisted returns the files in a folder that are not in a list. They have no Name.
func (in *Installation) unlisted(folder string, listed []File) (found []File, err error) {
	names, err := in.List(folder)
	if IsMissing(err) {
		return nil, nil
	}
	isListed := map[string]bool{}
	for _, f := range listed {
		isListed[f.Path] = true
	}
	for _, name := range names {
		f := File{Path: folder + "/" + name}
		if !isListed[f.Path] && !IsMissing(in.Check(f.Path)) {
			found = append(found, f)
		}
	}
	return found, err
}

// listedResult is an entry of results.yml, which the job itself wrote.
type listedResult struct {
	Name    string `yaml:"result_name"`
	Pattern string `yaml:"result_value"`
	File    string `yaml:"file_name"`
}

// listedResults returns the entries by their ids in UWS. Without a readable list there are none.
func (in *Installation) listedResults(j *Job) map[string]listedResult {
	var byFile map[string]listedResult
	byID := map[string]listedResult{}
	if data, err := in.readFile("jobdata/" + j.ID + "/results.yml"); err != nil || yaml.Unmarshal(data, &byFile) != nil {
		return byID
	}
	for file, r := range byFile {
		if strings.Contains(r.Pattern, "*") {
			byID[file] = r
		} else {
			byID[r.Name] = r
		}
	}
	return byID
}
