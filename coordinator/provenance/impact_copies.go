package provenance

import (
	"consort/coordinator/state"
)

// followCopies continues from a file or a collection to the scripts that would get a warning for its content if it were
// retracted, although their inputs are other entities. Their impact counts as uncertain.
func (t *traversal) followCopies(s step, f *seenFile) error {
	retracted := t.service.cfg.Jobs.NoRetractions(t.view, t.caller)
	if err := retracted.AddContent(&state.Retraction{Entity: s.name, Sha256: f.info.SHA256}); err != nil {
		return err
	}

	for use, err := range t.scripts.usesOfContent(retracted.Contents()) {
		if err != nil || t.isFull || !t.hasRoomForEdge() {
			return err
		}
		if !use.isReadable || retracted.OfContent(use.File) == nil {
			continue
		}
		j, err := t.addJob(use.job.Id, s.depth+1, byIndex)
		if err != nil {
			return err
		}
		if j == nil {
			continue
		}

		user := node{jobNode, use.job.Id}
		t.addEdge(user, s.node, SameContent, "")
		t.isDoubt[edge{user, s.node, SameContent, ""}] = true
		t.enqueue(step{user, Forth, s.depth + 1})
	}
	return nil
}
