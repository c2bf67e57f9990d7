package reproduce

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/definition"
	"consort/shared/sbatch"
	"consort/shared/userapi"
)

// A reproduction can run at any site, so it does not call the sbatch of the original. This file keeps what that sbatch
// has given to the script.

// slurmOptions returns the values that count, by the names of their options.
func slurmOptions(request *definition.ScriptSlurm) map[string]string {
	header, _ := sbatch.Parse(strings.Join(request.Header, "\n")) // sbatch has accepted both
	arguments, _, _ := sbatch.ParseArguments(request.Arguments, nil)

	values := map[string]string{"output": "slurm-%j.out"}
	for _, o := range slices.Concat(sbatch.FirstComponent(header.Options), sbatch.FirstComponent(arguments)) {
		values[o.Name] = o.Value
	}
	return values
}

// batchOf returns the job name and the log files of a job script, or nil.
func batchOf(d *definition.Definition) *definition.ScriptBatch {
	request := d.OwnSite().Slurm
	if request == nil || d.JobScript() == nil {
		return d.JobScript()
	}

	options := slurmOptions(request)
	b := *d.JobScript()
	if filepath.IsLocal(options["output"]) {
		b.Output = options["output"]
	}
	if filepath.IsLocal(options["error"]) {
		b.Error = options["error"]
	}
	return &b
}

// addExports adds the values of --export to the document of a definition.
func addExports(doc table, d *definition.Definition) {
	run, isTable := doc["run"].(table)
	if d.OwnSite().Slurm == nil || !isTable {
		return
	}

	variables := map[string]string{}
	maps.Copy(variables, d.Run.Environment)
	for _, item := range sbatch.ExportItems(slurmOptions(d.OwnSite().Slurm)["export"]) {
		name, value, hasValue := strings.Cut(item, "=")
		if hasValue && definition.CheckVariableName(name) == nil {
			variables[name] = strings.ReplaceAll(value, "{", "{{")
		}
	}
	run["environment"] = variables
}

// runLimitOf returns the limit of a job in seconds. If Slurm has chosen it, that is twice the time that the job took,
// rounded up to whole hours.
func runLimitOf(j *userapi.JobRecord) int64 {
	if j.RunLimit < ownscript.LongestRun || j.Started.IsZero() {
		return j.RunLimit
	}
	limit := (2 * max(0, j.Ended.Sub(j.Started))).Truncate(time.Hour) + time.Hour
	return min(int64(limit.Seconds()), j.RunLimit)
}
