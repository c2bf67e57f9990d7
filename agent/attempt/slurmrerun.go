package attempt

import (
	"os"
	"slices"
	"strings"

	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/shared/definition"
)

// rerunFiles returns the files with which a job script can run without the attempt's folder, or nil if it cannot.
func (a *Attempt) rerunFiles(d *definition.Definition, argv, env []string) (files []batch.RerunFile) {
	hasSecrets := slices.Contains(env, "CONSORT_SECRETS="+a.Dir.MetaFile(jobdir.SecretsFile))
	needsFolder := hasSecrets || d.Packages != nil || len(a.Lease.Inputs) > 0
	if d.OwnSite().InPlace == nil || needsFolder {
		return nil
	}

	for _, path := range slices.Concat(argv, []string{a.Dir.MetaFile(jobdir.ParamsFile)}) {
		if !strings.HasPrefix(path, string(a.Dir)+"/") {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return nil // the wrapper says that it cannot start the script again
		}
		files = append(files, batch.RerunFile{Path: path, Text: string(text)})
	}
	return files
}

// allowRerun is called at the end of a job script.
func (a *Attempt) allowRerun() {
	if a.data.Start == nil { // not in place
		return
	}
	if err := batch.AllowRerun(a.Dir.Meta()); err != nil {
		a.Notes.Add("you will not be able to restart this job with scontrol requeue: %v", err)
	}
}
