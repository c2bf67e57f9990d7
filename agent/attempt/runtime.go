package attempt

import (
	"crypto/ed25519"
	"encoding/json"
	"iter"
	"slices"
	"sync/atomic"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/workspace"
	"consort/agent/audit"
	"consort/agent/batch"
	"consort/agent/disk"
	"consort/agent/journal"
	"consort/agent/kept"
	"consort/agent/policy"
	"consort/agent/slots"
	"consort/agent/suspect"
	"consort/shared/siteapi"
)

// Runtime is what all attempts of an agent share. Every field without a default is required.
type Runtime struct {
	job.Services

	WorkFolderID string             // id of the work folder, see EnsureWorkFolderID
	Key          ed25519.PrivateKey // signs fragments
	Version      string             // of the agent
	System       string             // name of the batch system: local, slurm, …
	Keep         bool               // do not remove the folders of ended attempts, to debug a code

	Journal   *journal.Journal
	Ballast   disk.Ballast // on the journal's disk
	Slots     *slots.Table
	Audit     *audit.Log
	Kept      *kept.Folders // nil at a shared site
	Fragments *FragmentChain
	Suspects  *suspect.Watch // nil: the site has only one machine

	// AccessHolds is policy.Policy.Holds for the present policy. It does not use the disk.
	AccessHolds func(policy.Access) bool

	// Submitted gets the answer to each submit: nil, or the error. It may be nil.
	Submitted func(lease *siteapi.Lease, where batch.Placement, err error)

	running atomic.Int64 // attempts in Run
	order   launch.Order
}

// makeRoomAfter frees what it can if a step has met a full disk, so that attempts can end.
func (rt *Runtime) makeRoomAfter(err error) {
	if !job.IsDiskFull(err) || job.IsShortage(err) {
		return
	}
	rt.ClearCacheAfter(err)
	rt.Ballast.Drop()
}

// siteAttempts implements workspace.Attempts.
type siteAttempts struct{ *Runtime }

func (s siteAttempts) PreparedOf(ref siteapi.AttemptRef) workspace.Prepared {
	entry, isKnown := s.Journal.Get(ref.Job, ref.Epoch)
	if !isKnown {
		entry, _ = readEntry(jobdir.Of(s.WorkFolder, ref), ref)
	}
	r, _ := recordOf(entry) // what cannot be read stays zero
	return r.Prepared
}

func (s siteAttempts) MayStillRun(other siteapi.AttemptRef) bool {
	entry, isKnown := s.Journal.Get(other.Job, other.Epoch)
	return isKnown && !slices.Contains([]journal.Stage{journal.Failed, journal.Committed, journal.Closed}, entry.Stage)
}

func (s siteAttempts) Waiting() iter.Seq2[string, workspace.Prepared] {
	return func(yield func(string, workspace.Prepared) bool) {
		for _, entry := range s.Journal.All() {
			var other record
			isWaiting := entry.Stage == journal.Submitting || entry.Stage == journal.Submitted
			if isWaiting && json.Unmarshal(entry.Data, &other) == nil && !yield(entry.Job, other.Prepared) {
				return
			}
		}
	}
}
