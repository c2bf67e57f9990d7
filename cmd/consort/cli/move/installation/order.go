package installation

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strings"

	"consort/shared/opus"
)

// order puts each job after the jobs whose results or uploads it uses. The times alone do not: summer time ends, and a
// draft can get the file of a later job. The passes are limited because the rows can form a circle.
func (db *database) order(ctx context.Context) error {
	if err := db.findNeeds(ctx); err != nil {
		return fmt.Errorf("sort the jobs: %w", err)
	}
	for range 20 {
		result, err := db.ExecContext(ctx, `UPDATE jobs SET consort_place = late.place || '+' FROM (
			SELECT needs.job AS id, max(maker.consort_place) AS place FROM consort_needs AS needs
			JOIN jobs AS maker ON maker.jobid = needs.maker WHERE needs.maker != needs.job GROUP BY needs.job) AS late
			WHERE jobid = late.id AND consort_place <= late.place`)
		if err != nil {
			return fmt.Errorf("sort the jobs: %w", err)
		}
		if n, err := result.RowsAffected(); n == 0 || err != nil {
			return err
		}
	}
	return nil
}

// findNeeds fills a table with the pairs of a job, and a job in whose folders it has an input.
func (db *database) findNeeds(ctx context.Context) error {
	named := [][3]string{} // a job, with an entity or a maker that the text of a field names
	err := db.each(ctx, "SELECT jobid, value, byref FROM job_parameters", nil, func(row []string) error {
		name, isFile := strings.CutPrefix(row[1], "file://")
		switch byReference, _ := parseTruth(row[2]); {
		case !byReference:
		case !isFile:
			for _, id := range opus.SplitList(row[1]) {
				named = append(named, [3]string{row[0], id, ""})
			}
		case strings.Contains(name, "/"):
			named = append(named, [3]string{row[0], "", JobOf(pathIn(path.Split(name)))})
		}
		return nil
	})
	if err != nil {
		return err
	}
	list, err := json.Marshal(named)
	if err != nil {
		return err
	}

	// An upload has no job in its row. The inner rtrim cuts its folder after the last slash, and the job's id follows.
	const maker = `coalesce(nullif(e.jobid, ''), substr(e.file_dir, length(rtrim(e.file_dir, replace(e.file_dir, '/', ''))) + 1))`
	_, err = db.ExecContext(ctx, `CREATE TABLE consort_needs AS
		SELECT used.jobid AS job, `+maker+` AS maker FROM used JOIN entities AS e USING (entity_id)
		UNION SELECT named.value ->> 0, coalesce(`+maker+`, named.value ->> 2) FROM json_each(?) AS named
			LEFT JOIN entities AS e ON e.entity_id = named.value ->> 1`, string(list))
	return err
}
