package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/flagvalue"
	"consort/shared/userapi"
	"consort/shared/uws"
)

func (a *App) auditCommand() *cobra.Command {
	var (
		q     userapi.AuditQuery
		since string
		limit int
	)
	cmd := command("audit", "Show who changed what, and who logged in",
		`Show the audit log, newest first: logins, changes to accounts, sites and codes, deleted jobs, and changes to a job by
someone other than its owner. Entries are kept for a year. Only operators and auditors can read the log.`,
		`  consort audit
  consort audit --user ada --since 2026-01-01 --limit 0 -o json`,
		argumentCount(0, 0), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, _ []string) (err error) {
		if limit < 0 {
			return usageError(cmd, "--limit %d: must be 0 (all) or greater", limit)
		}
		if since != "" {
			if q.Since, err = uws.ParseTime(since); err != nil {
				return usageError(cmd, "--since: %v", err)
			}
		}
		readPage := func(cursor string, size int) ([]userapi.AuditEntry, string, error) {
			q.Cursor, q.Limit = cursor, size
			page, err := c.Audit(ctx, q)
			return page.Entries, page.Next, err
		}
		entries, more, err := readPagedList(limit, readPage)
		if err != nil {
			return err
		}
		if more && !cmd.Flags().Changed("limit") {
			defer a.notify("There are more entries. List them with a higher --limit, or all with --limit 0.")
		}
		return a.printAudit(entries)
	})
	cmd.Flags().StringVar(&q.User, "user", "", "only entries by or about this `user`")
	cmd.Flags().StringVar(&since, "since", "", "only what happened at or after this `time` (UTC)")
	cmd.Flags().Var(flagvalue.Whole(&limit, 50), "limit", "maximum number of entries; 0 lists all")
	return cmd
}

func (a *App) printAudit(entries []userapi.AuditEntry) error {
	heading := []string{"TIME (UTC)", "BY", "ACTION", "ABOUT", "CLIENT", "DETAILS"}
	return printList(a, entries, heading, func(e userapi.AuditEntry) []string {
		about := strings.TrimSpace(e.Kind + " " + e.Name)
		if e.User != "" && e.User != e.Name && e.User != e.By {
			about += " of " + e.User
		}
		return []string{timeText(e.Time), e.By, e.Action, about, e.Client, e.Details}
	})
}
