package installation

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"consort/shared/lazyregexp"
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

// archivedMessage is what OPUS adds to the message of a job when it archives the job.
var archivedMessage = lazyregexp.New(`Job archived \(phase was (\w+)\)`)

// IsArchived reports whether OPUS has archived the job, which can delete its files. An aborted job keeps its phase.
func (j *Job) IsArchived() bool {
	return j.Phase == "ARCHIVED" || archivedMessage.MatchString(j.Message)
}

// BeforeArchiving returns the phase and the message that an ARCHIVED job had.
func (j *Job) BeforeArchiving() (phase, message string) {
	message = strings.Trim(archivedMessage.ReplaceAllString(j.Message, ""), ". ")
	switch m := archivedMessage.FindStringSubmatch(j.Message); {
	case m != nil && m[1] != "ARCHIVED":
		return m[1], message
	case j.Started.IsZero():
		return "ABORTED", message
	}
	return "COMPLETED", message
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

// HasDeletedFilesOf reports whether OPUS has deleted a job or has archived it, so that its files may be gone on purpose.
func (in *Installation) HasDeletedFilesOf(ctx context.Context, id string) (bool, error) {
	deleted := true
	err := in.db.each(ctx, "SELECT phase, error FROM jobs WHERE jobid = ?", []any{id}, func(row []string) error {
		deleted = (&Job{Phase: row[0], Message: row[1]}).IsArchived()
		return nil
	})
	return deleted, err
}

// IsHiddenFrom reports whether OPUS refuses the file at a path to the owner of a job. OPUS 1.0 lets every job use it.
func (in *Installation) IsHiddenFrom(ctx context.Context, j *Job, name string) (hidden bool, err error) {
	holder := JobOf(name)
	if !in.Settings.CheckOwner || holder == j.ID {
		return false, nil
	}
	err = in.db.each(ctx, "SELECT owner, owner_token FROM jobs WHERE jobid = ?", []any{holder}, func(row []string) error {
		hidden = Login{row[0], row[1]} != j.Owner
		return nil
	})
	return hidden, err
}
