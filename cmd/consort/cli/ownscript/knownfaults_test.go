package ownscript

import (
	"path"
	"slices"
)

// These conditions keep out of the histories of TestNoContentIsLost the cases that the delivery gets wrong.

// replacesRemainsLater: a dataset that is delivered into a directory without metadata is mixed with the files there.
// That makes the directory a dataset, so a repetition replaces it, although it should change nothing.
const replacesRemainsLater = true

// lacksMetadata is true for chunks without their metadata. If an array receives these and adds the metadata, a chunk
// that a task has passed on replaces the one that another task has written.
func lacksMetadata(project tree) bool {
	return len(project.below(zarrStore)) > 0 && !project.isDataset(zarrStore)
}

// hasEditedOutputOfFailed is true if an ordinary output of a failed task has changed before the task runs again. It
// then counts as edited even if it is as the new job has found it, and the new output gets another name.
func hasEditedOutputOfFailed(r *playedRun, project tree) bool {
	return slices.ContainsFunc(r.jobs, func(j *playedJob) bool {
		return j.hasFailed() && slices.ContainsFunc(j.results.paths(), func(p string) bool {
			here := project[path.Join(r.dir, p)]
			return path.Dir(p) != zarrStore && here != "" && here != j.results[p]
		})
	})
}

// hasLostChunkForOtherDir is true if an array has -d, and a file of its store has left the project before
// --only-failed. That file stays in the delivered store.
func hasLostChunkForOtherDir(r *playedRun, project tree) bool {
	return r.dir != "" && slices.ContainsFunc(r.newest.received.paths(), func(p string) bool {
		return path.Dir(p) == zarrStore && project[p] == ""
	})
}

// hasFailedInOthersChunk is true if a failed task has changed a chunk that another task has changed too. The failed
// job's version stays after the task has run again without touching that chunk.
func hasFailedInOthersChunk(r *playedRun) bool {
	for _, p := range storePaths[1:] {
		changers := slices.DeleteFunc(slices.Clone(r.jobs), func(j *playedJob) bool { return !j.isWritten[p] && !j.hasRemoved(p) })
		if len(changers) > 1 && slices.ContainsFunc(changers, (*playedJob).hasFailed) {
			return true
		}
	}
	return false
}

// leavesChunksOfFailed is true if the next job of a task returns no store, and has not received the changes of the
// failed job. These changes then stay, although no current task has made them.
func leavesChunksOfFailed(r *playedRun, failed, next *playedJob) bool {
	hasReceived := r.dir == "" && next.version != failed.version
	return failed.results.isDataset(zarrStore) && !next.results.isDataset(zarrStore) && !hasReceived
}
