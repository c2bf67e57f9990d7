package jobs

import (
	"maps"
	"strings"

	"consort/coordinator/auth"
	"consort/shared/definition"
	"consort/shared/sbatch"
	"consort/shared/script"
)

// isOwnVariable reports whether the client sets a variable for its own purposes.
func isOwnVariable(name, _ string) bool {
	return name == script.RunnerVariable || name == sbatch.RoundVariable || strings.HasPrefix(name, "SLURM_ARRAY_")
}

// Variables returns the environment variables that the job of a script was given, without secrets. Any value can be a
// key, so the result is nil unless p owns the job.
func (s *Service) Variables(p auth.Principal, j *Job) map[string]string {
	d := j.Definition
	if d.Script == nil || !s.readsKeys(p, auth.Job(j.Job)) {
		return nil
	}

	given := definition.ArgvContext{Values: j.Values, Inputs: map[string][]string{}}
	for _, in := range j.Spec.Inputs {
		given.Inputs[in.Name] = []string{in.FileName}
	}
	entries, _ := d.Environment(given) // the definition is valid

	variables := map[string]string{}
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		variables[name] = value
	}
	if len(d.Script.PythonPath) > 0 {
		variables["PYTHONPATH"] = strings.Join(d.Script.PythonPath, ":")
	}
	maps.DeleteFunc(variables, isOwnVariable)
	return variables
}
