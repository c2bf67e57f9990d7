package installation

import (
	"context"
	"strings"

	"consort/shared/definition"
)

// maxPrefixJobs is how many of the newest jobs with files InputPrefix reads.
const maxPrefixJobs = 100

// InputPrefix returns what this OPUS puts in front of the names of input files; see definition.Opus. OPUS stores its
// version nowhere, so the newest job that shows the prefix decides. job is its id, or empty if there is none.
func (in *Installation) InputPrefix(ctx context.Context) (prefix, job string, err error) {
	var jobs []*Job
	err = in.db.each(ctx, `SELECT jobid, phase FROM jobs WHERE EXISTS (SELECT 1 FROM used WHERE jobid = jobs.jobid)
		ORDER BY consort_place DESC, rowid DESC LIMIT ?`, []any{maxPrefixJobs}, func(row []string) error {
		jobs = append(jobs, &Job{ID: row[0], Phase: row[1]})
		return nil
	})
	if err != nil {
		return "", "", err
	}
	for _, j := range jobs {
		fields, err := in.Fields(ctx, j)
		if err != nil {
			return "", "", err
		}
		variables, _ := in.readFile("jobdata/" + j.ID + "/parameters.sh") // a draft has none
		for _, f := range fields {
			if prefix, isShown := prefixOf(f, string(variables)); isShown {
				return prefix, j.ID, nil
			}
		}
	}

	if _, err := in.stat("jdl/history"); err == nil { // it came with OPUS 1.0
		return definition.PrefixID, "", nil
	}
	return "", "", nil
}

// prefixOf returns the prefix that a field shows, with the variables that its job's script has got.
func prefixOf(f Field, variables string) (prefix string, isShown bool) {
	if len(f.Files) == 0 {
		return "", false
	}
	name, isFile := strings.CutPrefix(f.Text, "file://")
	begins := func(start string) bool { return strings.Contains(variables, "\n"+f.Name+`="`+start) }
	switch {
	case isFile && !strings.Contains(name, "/"):
		return "", true
	case begins("input_"):
		return definition.PrefixInput, true
	case begins(f.Files[0].Entity.ID + "_"), len(f.Files) > 1:
		return definition.PrefixID, true
	}
	return "", false
}
