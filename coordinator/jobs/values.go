package jobs

import "consort/shared/userapi"

// Returned returns the values that the code has returned. They stay when the job is archived.
func (j *Job) Returned() []userapi.Value {
	var values []userapi.Value
	for _, v := range j.Results.GetValues() {
		values = append(values, userapi.NewValue(j.Definition, v.Returned()))
	}
	return values
}
