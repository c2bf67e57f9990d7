package userapi

import (
	"strings"

	"consort/shared/script"
)

// OwnCommand returns Command with the job's values and file names in place of {NAME}. What the reader may not see is
// not in a Job, so its {NAME} stays.
func (j *Job) OwnCommand() string {
	values := map[string]string{}
	for _, p := range j.Parameters {
		values[p.Name] = strings.Join(p.Values, " ")
	}
	for _, in := range j.Inputs {
		values[in.Name] = in.FileName
	}
	return script.FillCommand(j.Command, values)
}
