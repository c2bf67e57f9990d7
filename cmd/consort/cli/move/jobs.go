package move

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/userapi"
)

// Limits of the jobs that are sent together. The server keeps files that no job has only for a while.
const (
	batchJobs  = 500
	batchFiles = 10_000
	batchBytes = 1 << 30
	batchText  = userapi.MaxImportBytes / 8 // JSON can need six bytes for one
)

// row is a job of OPUS.
type row struct {
	*installation.Job
	place   int                   // among all jobs, from 0
	outcome userapi.ImportOutcome // what the server would do with it
}

// isNeeded reports whether the files of a job must be read.
func (r row) isNeeded() bool {
	return r.Err == nil && (r.outcome.Outcome == userapi.ImportAdded || r.outcome.Outcome == userapi.ImportReplaced)
}

// eachGroup calls use with all jobs in their order, as many at a time as are read in parallel. Most files of OPUS are
// small and in no cache, so a single reader would mostly wait for the disk.
func (m *mover) eachGroup(ctx context.Context, use func([]row) error) error {
	var rows []row
	flush := func() error {
		if err := m.checkRows(ctx, rows); err != nil {
			return fmt.Errorf("ask for the imported jobs: %w", err)
		}
		for group := range slices.Chunk(rows, installation.Readers) {
			if err := use(group); err != nil {
				return err
			}
		}
		rows = nil
		return nil
	}
	place := 0
	err := m.From.EachJob(ctx, func(j *installation.Job) error {
		if rows, place = append(rows, row{Job: j, place: place}), place+1; len(rows) < batchJobs {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

func (m *mover) checkRows(ctx context.Context, rows []row) error {
	var sound []*row
	var formerIDs []string
	for i := range rows {
		if rows[i].Err == nil {
			sound, formerIDs = append(sound, &rows[i]), append(formerIDs, rows[i].ID)
		}
	}
	if len(sound) == 0 {
		return nil
	}
	outcomes, err := m.To.CheckImport(ctx, m.source, formerIDs)
	if err != nil {
		return err
	}
	var kept []*row
	for i, o := range outcomes[:min(len(outcomes), len(sound))] {
		sound[i].outcome = o
		if o.Outcome == userapi.ImportKept {
			kept = append(kept, sound[i])
		}
	}
	return m.checkKept(ctx, kept)
}

// readNeeded calls read for all needed jobs at the same time, and returns the results in the places of their rows.
func readNeeded[T any](rows []row, read func(row) T) []T {
	results := make([]T, len(rows))
	var readers sync.WaitGroup
	for i, r := range rows {
		if r.isNeeded() {
			readers.Go(func() { results[i] = read(r) })
		}
	}
	readers.Wait()
	return results
}

// batch is jobs with their files.
type batch struct {
	jobs  []userapi.ImportedJob
	paths [][]string // of each job
	files []userapi.ImportFile
	bytes int64
	text  int
}

func (b *batch) add(r *jobReader) {
	b.jobs, b.files = append(b.jobs, r.imported), append(b.files, r.files...)
	b.paths = append(b.paths, r.paths)
	b.bytes, b.text = b.bytes+r.bytes, b.text+r.text
}

func (b *batch) isFull() bool {
	return len(b.jobs) >= batchJobs || len(b.files) >= batchFiles || b.bytes >= batchBytes || b.text >= batchText
}

// moveJobs reads the next batch while the server stores the last one.
func (m *mover) moveJobs(ctx context.Context) (err error) {
	b, awaitSent := new(batch), func() error { return nil }
	send := func() error {
		if err := awaitSent(); err != nil || len(b.jobs) == 0 {
			return err
		}
		b, awaitSent = new(batch), m.send(ctx, b)
		return nil
	}
	defer func() { err = cmp.Or(awaitSent(), err) }()

	err = m.eachGroup(ctx, func(rows []row) error {
		progress := fmt.Sprintf("jobs: %d of %d", rows[0].place, len(m.copies))
		m.Progress(progress)
		readers := readNeeded(rows, func(r row) *jobReader { return m.readJob(ctx, r, progress) })
		if err := ctx.Err(); err != nil {
			return err
		}
		for i, r := range rows {
			if m.take(r, readers[i], b); b.isFull() {
				if err := send(); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return send()
}

// take adds a job to a batch, or counts why it is not sent. read is nil if the job is not needed.
func (m *mover) take(r row, read *jobReader, b *batch) {
	switch {
	case r.Err != nil:
		m.leaveOutJob(r.ID, r.Err)
		return
	case read == nil:
		m.recordJob(r.ID, r.outcome, nil)
		return
	}
	for _, text := range read.notes {
		m.note("job", r.ID, "%s", text)
	}
	if read.err != nil {
		m.leaveOutJob(r.ID, read.err)
		return
	}
	m.Files, m.Bytes = m.Files+len(read.files), m.Bytes+read.bytes
	m.MissingFiles, m.ChangedFiles = m.MissingFiles+read.missing, m.ChangedFiles+read.changed
	if m.DryRun {
		m.recordJob(r.ID, r.outcome, read.paths)
	} else {
		b.add(read)
	}
}

// send begins to import a batch. await waits for the end, and counts the outcomes once.
func (m *mover) send(ctx context.Context, b *batch) (await func() error) {
	var outcomes []userapi.ImportOutcome
	done := make(chan error, 1)
	go func() {
		err := m.To.ImportFiles(ctx, b.files)
		if err != nil {
			err = fmt.Errorf("send the files of job %s and later ones: %w", b.jobs[0].FormerID, err)
		} else {
			outcomes, err = m.sendJobs(ctx, b.jobs)
		}
		done <- err
	}()
	return sync.OnceValue(func() error {
		err := <-done
		for i, o := range outcomes {
			m.recordJob(b.jobs[i].FormerID, o, b.paths[i])
		}
		return err
	})
}

// sendJobs halves a list that is refused as a whole, until it has found the job that is the reason.
func (m *mover) sendJobs(ctx context.Context, jobs []userapi.ImportedJob) ([]userapi.ImportOutcome, error) {
	outcomes, err := m.To.ImportJobs(ctx, m.source, jobs)
	switch {
	case isRefusal(err) && len(jobs) == 1:
		return []userapi.ImportOutcome{{Outcome: userapi.ImportRefused, Notes: []string{err.Error()}}}, nil
	case isRefusal(err):
		first, err := m.sendJobs(ctx, jobs[:len(jobs)/2])
		if err != nil {
			return first, err
		}
		second, err := m.sendJobs(ctx, jobs[len(jobs)/2:])
		return append(first, second...), err
	case err != nil:
		return nil, fmt.Errorf("import job %s and later ones: %w", jobs[0].FormerID, err)
	}
	return outcomes, nil
}
