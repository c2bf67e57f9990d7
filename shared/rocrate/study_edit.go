package rocrate

import (
	"encoding/json"
	"io"
	"os"
	"slices"

	"consort/shared/study"
	"consort/shared/userapi"
)

// EditJobs changes the records of all jobs. It writes them into an empty file, which the Study uses until its end.
// The jobs of a step share their groups of files, and only the first job's edit of a group counts.
func (s *Study) EditJobs(to *os.File, edit func(step int, j *userapi.JobRecord)) error {
	lines := json.NewEncoder(to)
	lines.SetEscapeHTML(false)

	starts := []int64{0}
	for step := range s.Steps {
		written := study.WrittenGroups{}
		for j, err := range s.Jobs(step) {
			if err != nil {
				return err
			}
			edit(step, j)
			if err := lines.Encode(asLine(*j, written)); err != nil {
				return err
			}
		}

		end, err := to.Seek(0, io.SeekCurrent)
		if err != nil {
			return err
		}
		starts = append(starts, end)
	}

	s.useLines(to, starts)
	return nil
}

// asLine removes from a record what the lines before it have.
func asLine(j userapi.JobRecord, written study.WrittenGroups) *userapi.JobRecord {
	j.Inputs = slices.Clone(j.Inputs)
	for i, in := range j.Inputs {
		if in.Again {
			j.Inputs[i] = userapi.RecordInput{Name: in.Name, Again: true}
		}
	}

	groups := j.FileGroups()
	for i := range groups {
		groups[i] = written.Next(groups[i])
	}
	return &j
}
