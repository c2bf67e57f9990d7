package usage

import (
	"fmt"
	"testing"

	"consort/coordinator/state"
	"consort/shared/usagetext"
)

func TestFailuresThatWereNotCountedAreNotZero(t *testing.T) {
	for want, use := range map[string]state.Sum{
		"0":          {state.SumAttempts: 2, state.SumOutcomes: 2},
		"unknown":    {state.SumAttempts: 2, state.SumOutcomes: 1},
		"at least 1": {state.SumAttempts: 2, state.SumOutcomes: 1, state.SumFailures: 1},
	} {
		view := (&Totals{Use: use}).View()
		if got := usagetext.Failures(&view, func(n int64) string { return fmt.Sprint(n) }); got != want {
			t.Errorf("failures of %v: got %q, want %q", use, got, want)
		}
	}
}
