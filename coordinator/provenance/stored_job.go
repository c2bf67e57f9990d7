package provenance

import (
	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/prov"
	"consort/shared/siteapi"
)

// storedJob is what the state contains about a job. The provenance of the job is made from it.
type storedJob struct {
	job      *jobs.Job
	attempts []*state.Attempt
	caller   auth.Principal
	project  *Project // empty unless it was read for a document

	withoutRows bool
}

// readStoredJob reads a job. The caller must have checked that p may read it.
func (s *Service) readStoredJob(v *state.View, p auth.Principal, id string) (*storedJob, error) {
	job, err := s.cfg.Jobs.GetInView(v, p, id)
	if err != nil {
		return nil, err
	}
	attempts, err := v.Attempts(id)
	for i, a := range attempts {
		attempts[i] = job.SharedAttempt(a)
	}
	return &storedJob{job: job.Described(), attempts: attempts, caller: p, project: new(Project)}, err
}

// projectFileBytes is what a file of a project counts in storedBytes.
const projectFileBytes = 400

// storedBytes returns the size of the job in the state.
func (j *storedJob) storedBytes() int64 {
	size := proto.Size(j.job.Job) + proto.Size(j.job.Spec) + projectFileBytes*len(j.project.Inputs)
	for _, a := range j.attempts {
		size += proto.Size(a)
	}
	return int64(size)
}

// gathered returns how many results of rows the inputs of a job have. The job may be nil.
func (j *storedJob) gathered() int64 {
	if j == nil || j.withoutRows {
		return 0
	}
	return jobs.CountGathered(j.job.Spec.GetInputs())
}

// estimateMemory returns how many bytes the graph of the job needs, without the provenance that its code wrote. The
// graph does not list collections of more than maxMembers files.
func (j *storedJob) estimateMemory(maxMembers int64) int64 {
	size := jobMemory + textFactor*j.storedBytes() + 2*fileMemory*j.gathered() // each file, and its use
	size += 2 * fileMemory * int64(len(j.project.Inputs))
	if j.job.Results == nil {
		return size
	}
	for _, o := range j.job.Results.Recorded() {
		if files := o.Files + o.GoneFiles; o.Collection && files <= maxMembers {
			size += fileMemory * files
		}
	}
	return size
}

// internalSize returns the size of the provenance that the code of the job wrote, and false if it wrote none.
func (j *storedJob) internalSize() (size int64, exists bool) {
	if l := j.job.FormerLog(siteapi.LogProvenance); l != nil {
		return l.Size, true
	}
	for _, a := range j.attempts {
		for _, l := range a.GetFacts().GetLogs() {
			if a.Epoch == j.job.Epoch && l.Name == siteapi.LogProvenance {
				return l.Size, true
			}
		}
	}
	return 0, false
}

// Gathered is an input of a job that comes from the rows of a sweep.
type Gathered struct {
	Entity     prov.QName
	Job, Sweep string
}

// GatheredBy returns those of a job.
func GatheredBy(j *jobs.Job) (all []Gathered) {
	for _, in := range j.Spec.Inputs {
		if in.Gathering != nil && !in.IsAwaited() {
			all = append(all, Gathered{node{fileNode, inputEntity(in, in.Sha256)}.qname(), j.Id, in.Gathering.Sweep})
		}
	}
	return all
}

// leaveOutRows does that for the graph of a job, which may be nil.
func (j *storedJob) leaveOutRows() []Gathered {
	if j == nil {
		return nil
	}
	j.withoutRows = true
	return append(GatheredBy(j.job), j.project.Gathered()...)
}
