package move

import (
	"context"
	"fmt"

	"consort/shared/userapi"
)

// findDeletedJobs looks for imported jobs that OPUS no longer has. It deletes none, because the database might be an
// old or incomplete copy.
func (m *mover) findDeletedJobs(ctx context.Context) error {
	q := userapi.JobQuery{Limit: batchJobs, Phases: []string{"PENDING", "COMPLETED", "ERROR", "ABORTED", "ARCHIVED"}}
	for read := 0; ; {
		page, err := m.To.Jobs(ctx, q)
		if err != nil {
			return fmt.Errorf("list the imported jobs: %w", err)
		}
		read += len(page.Jobs)
		m.Progress(fmt.Sprintf("looking for jobs that OPUS has deleted: %d jobs", read))
		for _, j := range page.Jobs {
			if j.FormerID == "" {
				continue
			}
			if exists, err := m.From.HasJob(ctx, j.FormerID); err != nil {
				return err
			} else if !exists {
				m.DeletedInOpus = append(m.DeletedInOpus, j.ID)
				m.stock.onlyHere[j.FormerID] = true
			}
		}
		if q.Cursor = page.Next; q.Cursor == "" {
			return nil
		}
	}
}
