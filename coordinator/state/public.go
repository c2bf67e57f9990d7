package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/shared/ids"
)

// IsPublic reports whether there is a result, and it is not withdrawn.
func (r *PublicResult) IsPublic() bool { return r != nil && r.WithdrawnUs == 0 }

// Mark returns what the jobs of the result's history have in Job.history_of.
func (r *PublicResult) Mark() string { return r.GetJob() + r.GetList() }

func jobOfMark(mark string) string { return mark[:ids.JobLen] }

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

// AllPublicResults returns the results that are public now, the newest first.
func (a *Accounts) AllPublicResults() []*PublicResult {
	a.mu.RLock()
	defer a.mu.RUnlock()
	all := slices.SortedFunc(maps.Values(a.public), func(x, y *PublicResult) int {
		return cmp.Compare(y.PublishedUs, x.PublishedUs)
	})
	return slices.DeleteFunc(all, func(r *PublicResult) bool { return !r.IsPublic() })
}

// MarkedResults returns the results of a Job.history_of, also the withdrawn ones.
func (a *Accounts) MarkedResults(marks []string) []*PublicResult {
	return markedResults(marks, a.PublicResult)
}

// PublicResults returns those of them that are public now.
func (a *Accounts) PublicResults(marks []string) []*PublicResult {
	return publicAmong(marks, a.PublicResult)
}

func markedResults(marks []string, find func(job string) *PublicResult) (results []*PublicResult) {
	for _, mark := range marks {
		if r := find(jobOfMark(mark)); r.Mark() == mark {
			results = append(results, r)
		}
	}
	return results
}

func publicAmong(marks []string, find func(job string) *PublicResult) []*PublicResult {
	return slices.DeleteFunc(markedResults(marks, find), func(r *PublicResult) bool { return !r.IsPublic() })
}
