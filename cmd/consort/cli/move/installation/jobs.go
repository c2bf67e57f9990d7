package installation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"
)

// Readers is how many jobs can be read at the same time without new connections to the database.
const Readers = 8

// Job is a row of the table of jobs.
type Job struct {
	ID, Code, Phase         string
	Label, Message, BatchID string
	Owner                   Login
	Created, Started, Ended time.Time // Started is when it was queued
	RunLimit                time.Duration
	Err                     error // the row is damaged
}

// Entity is a file that OPUS has given an id.
type Entity struct {
	ID, Hash, ContentType string
	Job                   string // that made it; empty for an upload
	Path                  string
	result                string
}

// Field is a value that was sent with a job, or a default.
type Field struct {
	Name, Text string
	// ByReference is set if OPUS took the text for the address or the id of a file.
	ByReference bool
	// Path is set if the field is a file. Entity can be set too.
	Path   string
	Entity Entity
}

// Result is a file that a job has made.
type Result struct {
	// ID is the name in the documents of UWS. For a pattern, it is the name of the file; otherwise it is Name.
	ID, Name    string
	Path        string
	ContentType string
	Entity      Entity // can be that of another file with the same bytes
}

// CountJobs returns the number of jobs.
func (in *Installation) CountJobs(ctx context.Context) (n int, err error) {
	err = in.db.QueryRowContext(ctx, "SELECT count(*) FROM jobs").Scan(&n)
	return n, err
}

// HasJob reports whether the database has a job.
func (in *Installation) HasJob(ctx context.Context, id string) (has bool, err error) {
	err = in.db.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM jobs WHERE jobid = ?)", id).Scan(&has)
	return has, err
}

// EachJob calls use with each job, oldest first. A job comes after those whose results it used.
func (in *Installation) EachJob(ctx context.Context, use func(*Job) error) error {
	return in.db.each(ctx, `SELECT jobid, jobname, phase, run_id, error, process_id, owner, owner_token,
		execution_duration, creation_time || '', start_time || '', end_time || '' FROM jobs ORDER BY consort_place, rowid`,
		nil, func(row []string) error {
			j := &Job{ID: row[0], Code: row[1], Phase: row[2], Label: row[3], Message: row[4], BatchID: row[5],
				Owner: Login{row[6], row[7]}}
			if seconds, err := strconv.ParseInt(row[8], 10, 32); err == nil && seconds > 0 {
				j.RunLimit = time.Duration(seconds) * time.Second
			}
			var errs [3]error
			for i, t := range []*time.Time{&j.Created, &j.Started, &j.Ended} {
				*t, errs[i] = in.parseTime(row[9+i])
			}
			switch j.Err = cmp.Or(errs[:]...); {
			case j.ID == "" || j.ID == "." || j.ID == ".." || strings.Contains(j.ID+j.Code, "/"):
				j.Err = errors.New("the job's id or its code's name cannot be used as a file name")
			case j.Err == nil && j.Created.IsZero():
				j.Err = errors.New("the job has no creation time")
			}
			return use(j)
		})
}

const entityColumns = "e.entity_id, e.hash, e.content_type, e.jobid, e.file_dir, e.file_name, e.result_name"

// entityOf reads entityColumns. The folder in the row is absolute, and may be that of another machine.
func entityOf(row []string) Entity {
	e := Entity{ID: row[0], Hash: row[1], ContentType: row[2], Job: row[3], result: row[6]}
	if row[5] != "" {
		folder, last := path.Split(strings.TrimRight(row[4], "/"))
		e.Path = path.Base(folder) + "/" + last + "/" + row[5]
	}
	return e
}

// isStored reports whether a path is where OPUS keeps the files of jobs. No row makes another file readable.
func isStored(name string) bool {
	return strings.HasPrefix(name, "results/") || strings.HasPrefix(name, "uploads/")
}

// Fields returns the fields of a job, in the order in which OPUS stored them.
func (in *Installation) Fields(ctx context.Context, j *Job) (all []Field, err error) {
	err = in.db.each(ctx, "SELECT p.name, p.value, p.byref, "+entityColumns+` FROM job_parameters AS p
		LEFT JOIN entities AS e ON e.entity_id = coalesce(nullif(nullif(p.entity_id, '0'), ''),
			(SELECT entity_id FROM used WHERE jobid = p.jobid AND role = p.name))
		WHERE p.jobid = ? ORDER BY p.rowid`, []any{j.ID}, func(row []string) error {
		f := Field{Name: row[0], Text: row[1]}
		e := entityOf(row[3:])
		f.ByReference, _ = parseTruth(row[2])
		if name, ok := strings.CutPrefix(f.Text, "file://"); ok && (f.ByReference || e.ID != "") && !strings.Contains(name, "/") {
			f.Path, f.Entity = "uploads/"+j.ID+"/"+name, e
		} else if isStored(e.Path) {
			f.Path, f.Entity = e.Path, e
		}
		if !isStored(f.Entity.Path) {
			f.Entity.Path = ""
		}
		all = append(all, f)
		return nil
	})
	return all, err
}

// Results returns the files that a job has made, without logs and provenance.
func (in *Installation) Results(ctx context.Context, j *Job) (all []Result, err error) {
	var listed map[string]listedResult
	add := func(id, contentType string, e Entity) {
		r := Result{ID: id, Name: cmp.Or(e.result, id), ContentType: cmp.Or(contentType, e.ContentType), Entity: e}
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
		if r.Path = "results/" + j.ID + "/" + file; !isStored(e.Path) {
			r.Entity.Path = ""
		}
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
	return all, err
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

// LooseEntities returns the ids of the files that no job of the database has used or made.
func (in *Installation) LooseEntities(ctx context.Context) (ids []string, err error) {
	err = in.db.each(ctx, `SELECT entity_id FROM entities AS e
		WHERE NOT EXISTS (SELECT 1 FROM jobs WHERE jobid = e.jobid)
		AND NOT EXISTS (SELECT 1 FROM used JOIN jobs USING (jobid) WHERE entity_id = e.entity_id)
		AND NOT EXISTS (SELECT 1 FROM job_parameters JOIN jobs USING (jobid) WHERE entity_id = e.entity_id)
		AND NOT EXISTS (SELECT 1 FROM job_results JOIN jobs USING (jobid) WHERE entity_id = e.entity_id)`, nil,
		func(row []string) error {
			ids = append(ids, row[0])
			return nil
		})
	if err != nil {
		return nil, fmt.Errorf("read the entities: %w", err)
	}
	return ids, nil
}
