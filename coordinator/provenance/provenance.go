// Package provenance answers questions about the origin of results, for callers who may read only some of the jobs.
//
//   - job_graph.go: the provenance document of one job, made from the facts in the state when it is requested
//   - query.go: a document about several jobs, as ProvSAP defines it
//   - lineage.go: ancestors and descendants as a list
//   - traversal.go: how relations are followed from job to job, and the limits of that
//   - project.go: the files that a script has read, as its inputs; project_uses.go: the scripts that have read a file
//   - retract.go: retractions, and what they change in documents; impact.go: the jobs that used a retracted file
//   - dependents.go: the jobs that lose their history if other jobs are deleted
//   - verify.go: checks of files and hashes; verify_fragments.go: checks of what sites signed
//   - diff.go: comparison of two jobs
//   - find.go: searches for jobs and files
//   - rights.go: what a caller may read. All other nodes are shown as redacted, so that lineage has no gaps.
//
// Package prov defines the graphs and their formats.
package provenance

import (
	"context"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
)

// State is the state of the cluster.
type State interface {
	View(func(*state.View) error) error
}

// Files is the content store.
type Files interface {
	Open(sha256 string) (*content.Reader, error)
	Verify(ctx context.Context, sha256 string) error
}

// Definitions returns published definitions by name@version. The error is definitions.ErrNotFound.
type Definitions interface {
	Get(ref string) (*definitions.Published, error)
}

// Config has what a Service uses.
type Config struct {
	Jobs        *jobs.Service
	Definitions Definitions
	Log         command.Log
	State       State
	Files       Files
	Guard       *auth.Guard
	// Secret is the same on all nodes of a cluster, and secret. The ids of redacted nodes and cursors are made with it.
	Secret []byte
}

// Service answers questions about provenance.
type Service struct {
	cfg Config
	// verifying has an entry for each file whose content is being compared with its hash.
	verifying chan struct{}
}

// maxVerified is how many files are read again at the same time, so that this does not slow down everything else.
const maxVerified = 2

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg, make(chan struct{}, maxVerified)} }
