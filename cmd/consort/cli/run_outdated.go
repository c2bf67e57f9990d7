package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// outdatedRows returns the completed jobs of a sweep that are to run again although its script is the same. It fails if
// files at the site have changed, unless the user has said what to do about that.
func (r *scriptRun) outdatedRows(ctx context.Context) (jobs []string, _ error) {
	if !r.again && (len(r.account.Paths) == 0 && r.account.Results == "" || r.cmd.Flags().Changed("only-failed")) {
		return nil, nil
	}
	var rows []userapi.SweepRow
	for row, err := range r.c.SweepRows(ctx, r.asked.Sweep, nil) {
		if userapi.IsNotFound(err) { // --again for a new sweep
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		if rows = append(rows, row); row.Phase == string(uws.Completed) {
			jobs = append(jobs, row.Job)
		}
	}
	if r.again {
		return jobs, nil
	}
	jobs, changed, err := r.compareSiteFiles(ctx, rows)
	if err != nil || len(jobs) == 0 || r.flags.replace {
		return jobs, err
	}
	replaced := len(jobs)
	if r.onlyFailed { // whole numbers were refined, which makes a new version
		replaced = len(rows)
	}
	return nil, &advice{
		fmt.Errorf("files at %s have changed since rows of %s used them: %s", r.account.Name, r.asked.Sweep,
			safeLine(project.Some(changed))),
		fmt.Sprintf("Nothing was started. --replace would run %s again. --only-failed would keep all results, "+
			"although they come from the earlier versions of these files.",
			countRows(replaced)),
	}
}

// siteUse is what one row has recorded of a path.
type siteUse struct {
	siteapi.SiteFile
	row    *userapi.SweepRow
	isMark bool // of the folder with its outputs, which must only exist
}

func (u siteUse) hasChanged(now siteapi.SiteFile, isAsLeft bool) bool {
	switch {
	case u.isMark:
		return now.Files == 0
	case u.After != "":
		return !isAsLeft
	}
	return u.Stamp != now.Stamp
}

// compareSiteFiles accepts a path that rows have written to if it is as one of them has left it, or while others run.
func (r *scriptRun) compareSiteFiles(ctx context.Context, rows []userapi.SweepRow) (jobs, changed []string, _ error) {
	const atOnce = 1000
	used, err := r.usedSiteFiles(ctx, rows)
	for paths := range slices.Chunk(slices.Sorted(maps.Keys(used)), atOnce) {
		answer, err := r.account.Ask(siteapi.FileQuestion{Paths: paths})
		if err != nil {
			return nil, nil, err
		}
		for i, p := range paths {
			now := answer.Files[i]
			isAsLeft := slices.ContainsFunc(used[p], func(u siteUse) bool {
				return u.After == now.Stamp || !uws.Phase(u.row.Phase).Final()
			})
			for _, u := range used[p] {
				if u.row.Phase == string(uws.Completed) && u.hasChanged(now, isAsLeft) {
					jobs, changed = append(jobs, u.row.Job), append(changed, strings.TrimSuffix(p, definition.RowMark))
				}
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(jobs))), slices.Compact(changed), err
}

// usedSiteFiles returns the uses of each path of this command.
func (r *scriptRun) usedSiteFiles(ctx context.Context, rows []userapi.SweepRow) (map[string][]siteUse, error) {
	used, pathsOf, others := map[string][]siteUse{}, r.script.SitePaths(), []string{}
	var mu sync.Mutex
	var work errgroup.Group
	const parallelRows = 8
	work.SetLimit(parallelRows)
	for _, row := range rows {
		paths := pathsOf(row.Cells)
		if paths == nil {
			others = append(others, row.Name)
		}
		if paths == nil || row.Job == "" {
			continue
		}
		work.Go(func() error {
			job, err := r.c.Job(ctx, row.Job)
			if userapi.IsNotFound(err) {
				return nil
			} else if err != nil || len(job.Attempts) == 0 {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			if r.account.Results != "" && r.script.Array == nil {
				mark := r.account.FolderOf(job.Row) + "/" + definition.RowMark
				used[mark] = append(used[mark], siteUse{row: &row, isMark: true})
			}
			for _, f := range job.ResultsAttempt().SiteFiles {
				if slices.Contains(paths, f.Path) {
					used[f.Path] = append(used[f.Path], siteUse{SiteFile: f, row: &row})
				}
			}
			return nil
		})
	}
	if len(others) > 0 {
		r.notify("Warning: this command does not include these rows, so their files at the site were not compared "+
			"with the versions that the rows have used: %s",
			safeLine(project.Some(others)))
	}
	return used, work.Wait()
}
