package jobs

import (
	"slices"
	"strings"
	"testing"

	"consort/shared/definition"
)

func TestErrorNamesOnlyTheFirstProblems(t *testing.T) {
	err := &InvalidError{slices.Repeat([]definition.Problem{{Name: "p", Why: "wrong"}}, 5000)}
	if got := err.Error(); strings.Count(got, "wrong") != 100 || !strings.HasSuffix(got, "and 4900 more problems") {
		t.Errorf("got %.2000s, want 100 problems and the number of the others", got)
	}
}
