package state

import (
	"fmt"
	"slices"
	"strings"
)

// IsPublic reports whether there is a result, and it is not withdrawn.
func (r *PublicResult) IsPublic() bool { return r != nil && r.WithdrawnUs == 0 }

// FilesOf returns the NAME or NAME/PATH of the files of one job that the owner has named.
func (r *PublicResult) FilesOf(job string) (names []string) {
	for _, file := range r.Files {
		if name, isOfJob := strings.CutPrefix(file, job+"/"); isOfJob {
			names = append(names, name)
		}
	}
	return names
}

// jobsWithFiles returns the jobs of which the result makes files public.
func (r *PublicResult) jobsWithFiles() []string {
	jobs := []string{r.Job}
	for _, file := range r.Files {
		job, _, _ := strings.Cut(file, "/")
		jobs = append(jobs, job)
	}
	return uniqueNames(jobs)
}

// WhyKept says that something cannot be deleted because of the result.
func (r *PublicResult) WhyKept(what string) string {
	return fmt.Sprintf("%s is part of a public result, so it cannot be deleted; first withdraw the result with: "+
		"consort job share %s --stop --public", what, r.Job)
}

// HasPublicFiles reports whether a job is kept without expiry, because a public result has files of it.
func (j *Job) HasPublicFiles() bool { return j.PrivateDestructionUs != nil }

// PublicResult returns the record of a job that was made public, also if it is withdrawn. Otherwise it returns nil.
func (a *Accounts) PublicResult(job string) *PublicResult {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.public[job]
}

// PublicResults returns those results of a Job.history_of that are public now.
func (a *Accounts) PublicResults(historyOf []string) []*PublicResult {
	return publicAmong(historyOf, a.PublicResult)
}

func publicAmong(jobs []string, find func(job string) *PublicResult) []*PublicResult {
	var results []*PublicResult
	for _, job := range jobs {
		results = append(results, find(job))
	}
	return slices.DeleteFunc(results, func(r *PublicResult) bool { return !r.IsPublic() })
}
