package move

import (
	"context"
	"path"
	"slices"
	"sync"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/userapi"
)

// checkKept finds the jobs that the server has, but that lack something which OPUS has. A run asks once for each job.
func (m *mover) checkKept(ctx context.Context, rows []*row) error {
	var asked []*row
	var found []*contents
	files := 0
	for group := range slices.Chunk(m.notYetCompared(rows), installation.Readers) {
		for i, c := range m.findAllContents(ctx, group) {
			if c == nil {
				continue
			}
			asked, found = append(asked, group[i]), append(found, c)
			files += len(c.inputs) + len(c.results)
			if files < batchFiles {
				continue
			}
			if err := m.compare(ctx, asked, found); err != nil {
				return err
			}
			asked, found, files = nil, nil, 0
		}
	}
	return m.compare(ctx, asked, found)
}

// comparison is the answer for a job that the server has.
type comparison struct {
	outcome userapi.ImportOutcome
	err     error
}

// notYetCompared gives the other rows their earlier answers.
func (m *mover) notYetCompared(rows []*row) (rest []*row) {
	for _, r := range rows {
		if c := m.compared[r.place]; c != nil {
			r.outcome, r.Err = c.outcome, c.err
		} else {
			rest = append(rest, r)
		}
	}
	return rest
}

// findAllContents returns nil for a job whose files cannot be found, and gives its row the error.
func (m *mover) findAllContents(ctx context.Context, rows []*row) []*contents {
	found := make([]*contents, len(rows))
	var readers sync.WaitGroup
	for i, r := range rows {
		readers.Go(func() {
			c, err := findContents(ctx, m.From, r.Job)
			if err != nil {
				r.Err, m.compared[r.place] = err, &comparison{err: err}
				return
			}
			found[i] = c
		})
	}
	readers.Wait()
	return found
}

func (m *mover) compare(ctx context.Context, rows []*row, found []*contents) error {
	if len(rows) == 0 {
		return nil
	}
	var formerIDs []string
	var outlines []userapi.ImportOutline
	for i, r := range rows {
		formerIDs = append(formerIDs, r.ID)
		outlines = append(outlines, found[i].outline())
	}
	outcomes, err := m.To.CheckImport(ctx, m.source, formerIDs, outlines...)
	if err != nil {
		return err
	}

	for i, o := range outcomes[:min(len(outcomes), len(rows))] {
		if len(o.Lacks) > 0 {
			o.Notes = append(o.Notes, "it lacks these files, which it has in OPUS: "+some(o.Lacks))
		}
		rows[i].outcome, m.compared[rows[i].place] = o, &comparison{outcome: o}
		if o.Outcome != userapi.ImportKept {
			continue
		}
		for _, at := range found[i].paths() {
			if slices.Contains(o.Lacks, path.Base(at)) {
				m.stock.declined[at] = true
			} else {
				m.stock.imported[at] = true
			}
		}
	}
	return nil
}
