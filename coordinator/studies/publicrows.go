package studies

import (
	"fmt"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/userapi"
)

// joinRows makes one entry of the jobs of each sweep, so that an owner can still read the plan. sweeps has the sweep of
// each job.
func joinRows(jobs []userapi.PublicJob, sweeps map[string]string) (joined []userapi.PublicJob) {
	var groups [][]userapi.PublicJob
	placeOf := map[string]int{}
	for _, job := range jobs {
		sweep := sweeps[job.ID]
		key := sweep + job.Code
		place, isKnown := placeOf[key]
		if sweep == "" || !isKnown {
			place = len(groups)
			placeOf[key] = place
			groups = append(groups, nil)
		}
		groups[place] = append(groups[place], job)
	}

	for _, rows := range groups {
		if len(rows) == 1 {
			joined = append(joined, rows[0])
		} else {
			joined = append(joined, entryOfRows(sweeps[rows[0].ID], rows))
		}
	}
	return joined
}

// entryOfRows says once what all rows have in common, and then has one line for each row.
func entryOfRows(sweep string, rows []userapi.PublicJob) userapi.PublicJob {
	entry := userapi.PublicJob{ID: sweep, Title: fmt.Sprintf("%d jobs of a sweep", len(rows)), Code: rows[0].Code}
	lines := make([][]string, len(rows))
	rowsWith := map[string]int{}
	for i, row := range rows {
		lines[i] = slices.Clone(row.Facts)
		for _, f := range row.Files {
			if f.Public {
				entry.Files = append(entry.Files, f)
				continue
			}
			name := strings.TrimPrefix(f.Reference, definition.ResultScheme+row.ID)
			lines[i] = append(lines[i], "private file "+definition.ResultScheme+"JOB"+name)
		}
		for _, line := range slices.Compact(slices.Sorted(slices.Values(lines[i]))) {
			rowsWith[line]++
		}
	}

	isCommon := func(line string) bool { return rowsWith[line] == len(rows) }
	for _, line := range lines[0] {
		if isCommon(line) {
			entry.Facts = append(entry.Facts, line)
		}
	}
	for i, row := range rows {
		entry.Facts = append(entry.Facts, "job "+row.ID+": "+strings.Join(slices.DeleteFunc(lines[i], isCommon), "; "))
	}
	return entry
}
