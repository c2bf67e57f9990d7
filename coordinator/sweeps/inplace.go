package sweeps

import (
	"fmt"

	"consort/coordinator/command"
)

// checkInPlace refuses new jobs that the site would not start, because it had their rows in the same round.
func (n *saving) checkInPlace() error {
	place := n.published.Definition.OwnSite().InPlace
	if place == nil || n.old == nil {
		return nil
	}

	for _, i := range n.rows {
		if i >= n.old.Len() {
			continue
		}
		row, had := n.old.Row(i), n.old.DefinitionOf(i).OwnSite().InPlace
		wasAtSite := row.Site != "" || row.stored.GetGone()
		isNew := had == nil || had.Number != place.Number || place.IsNextRoundOf(had)
		if wasAtSite && !isNew {
			return fmt.Errorf("%w: nothing was changed. %s", command.ErrInvalid, inPlaceAdvice(n.name))
		}
	}
	return nil
}

// inPlaceAdvice says how to retry the rows of a sweep that runs in place.
func inPlaceAdvice(name string) string {
	return "Rows that run in place can only be restarted with your signing key. On the machine that submitted " +
		"them, run: consort sweep retry " + name
}

// isNextRound reports whether the new version is only there to let failed rows start again in place.
func (n *saving) isNextRound() bool {
	return n.published.Definition.OwnSite().InPlace.IsNextRoundOf(n.old.Definition.OwnSite().InPlace)
}
