package jobpage

import (
	"fmt"

	"consort/coordinator/api/page"
	"consort/coordinator/state"
)

// partFacts returns where an attempt of a job with checkpoints began, and what it has saved.
func partFacts(a *state.Attempt) []fact {
	if a.Part == 0 {
		return nil
	}
	from := "from the start"
	if a.Continues > 0 {
		from = fmt.Sprint("from the checkpoint of attempt ", a.Continues)
	}
	facts := []fact{{Name: "Part", Value: fmt.Sprintf("%d, %s", a.Part, from)}}
	if a.Checkpoint != nil {
		facts = append(facts, fact{Name: "Checkpoint", Value: page.Bytes(a.Checkpoint.Size)})
	}
	return facts
}
