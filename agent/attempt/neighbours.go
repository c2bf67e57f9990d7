package attempt

import (
	"encoding/json"
	"iter"
	"slices"

	"consort/agent/attempt/workspace"
	"consort/agent/journal"
	"consort/shared/siteapi"
)

// neighbours implements workspace.Neighbours.
type neighbours struct{ journal *journal.Journal }

func (n neighbours) MayStillRun(other siteapi.AttemptRef) bool {
	entry, isKnown := n.journal.Get(other.Job, other.Epoch)
	return isKnown && !slices.Contains([]journal.Stage{journal.Failed, journal.Committed, journal.Closed}, entry.Stage)
}

func (n neighbours) Waiting() iter.Seq2[string, workspace.Prepared] {
	return func(yield func(string, workspace.Prepared) bool) {
		for _, entry := range n.journal.All() {
			var other entryData
			isWaiting := entry.Stage == journal.Submitting || entry.Stage == journal.Submitted
			if isWaiting && json.Unmarshal(entry.Data, &other) == nil && !yield(entry.Job, other.Prepared) {
				return
			}
		}
	}
}
