package history

import (
	"path"
	"path/filepath"
	"slices"

	"consort/shared/userapi"
)

// Deliveries says where the results of jobs were delivered. The files can have changed since.
type Deliveries map[delivered][]string

// delivered names a result. Where an Output has no Result, the last part of its path stands in.
type delivered struct{ job, sha256, result, base string }

// Deliveries returns those of all steps.
func (r *Record) Deliveries() Deliveries {
	all := Deliveries{}
	for _, s := range slices.Backward(r.Steps()) {
		for local, out := range s.Outputs {
			key := delivered{job: out.Job, sha256: out.SHA256, result: out.Result}
			if out.Result == "" {
				key.base = filepath.Base(local)
			}
			if !slices.Contains(all[key], local) {
				all[key] = append(all[key], local)
			}
		}
	}
	return all
}

// Of returns the paths of one result of a job.
func (d Deliveries) Of(job string, f userapi.RecordFile) []string {
	return slices.Concat(
		d[delivered{job: job, sha256: f.SHA256, result: f.Output + "/" + f.Path}],
		d[delivered{job: job, sha256: f.SHA256, result: f.Output}],
		d[delivered{job: job, sha256: f.SHA256, base: path.Base(f.Path)}])
}
