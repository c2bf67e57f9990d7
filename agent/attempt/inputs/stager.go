// Package inputs puts a job's files into its working directory: uploads and results from the coordinators, downloads
// from archives, files in the site's data folders, and the project of a script. It also makes room for them in the cache
// and on the disk. A workspace decides when that happens, and where.
package inputs

import (
	"slices"
	"sync/atomic"

	"consort/agent/attempt/job"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// Stager places the inputs of one attempt, at each of its preparations.
type Stager struct {
	*job.Job

	claim        staging.Claim
	shortage     shortage
	placing      atomic.Int64 // see job.DiskNeed.Inputs
	waitsForDisk atomic.Bool
}

// Placing returns the size of the inputs that are being placed.
func (s *Stager) Placing() int64 { return s.placing.Load() }

// Begin begins a preparation. End or Release must follow.
func (s *Stager) Begin() { s.claim.Preparing() }

// End makes room for the scratch space of all jobs. It is called when this job needs nothing more from the cache.
func (s *Stager) End() {
	s.claim.Prepared()
	s.Cache.ClearIfShort()
	s.MakeRoomIn(s.WorkFolder, s.DiskNeed().Scratch)
}

// Release lets the cache remove the job's inputs.
func (s *Stager) Release() { s.claim.Release() }

// makeRoomForInput adds to the size of the inputs that the attempt is placing, and makes room for those of all attempts.
func (s *Stager) makeRoomForInput(bytes int64) {
	s.placing.Add(bytes)

	need := s.DiskNeed().Inputs
	if s.Cache.SharesDisk(s.WorkFolder) {
		need *= 2 // the cached file, and the job's copy
	}
	s.Cache.MakeRoom(need)
}

// claimInputs keeps the files that are known beforehand in the cache, and returns their size. shown is the
// total for the progress, in which inputs count only if no URL makes their size unknown.
func (s *Stager) claimInputs(bundle *definition.Bundle) (size, shown int64) {
	for _, in := range s.Lease.Inputs {
		s.Cache.Claim(&s.claim, in.SHA256)
		size += in.Size
		shown += in.Size + in.ListSize
	}
	if slices.ContainsFunc(s.Lease.Inputs, func(in siteapi.Input) bool { return in.URL != "" }) {
		shown = 0
	}
	folder, _ := FolderOf(s.Job, bundle) // other codes have none, and placeScript reports a malformed one
	for _, f := range folder {
		s.Cache.Claim(&s.claim, f.SHA256)
		size += f.Size
		shown += f.Size
	}
	return size, shown
}

// roomInCache returns how much of a folder may enter the cache.
func (s *Stager) roomInCache(in *input, list filelist.List) *staging.Room {
	if s.hasLackedRoom() {
		return &staging.Room{}
	}
	if !s.Cache.SharesDisk(s.WorkFolder) {
		return s.Cache.RoomForFolder(0, 0)
	}
	var size int64
	for _, e := range list { // only the list of a script has sizes
		size += e.Size
	}
	return s.Cache.RoomForFolder(max(size, in.Size), int64(len(list)))
}
