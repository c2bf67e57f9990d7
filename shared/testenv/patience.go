package testenv

import (
	"testing"
	"time"
)

// WithPatience runs a check that gives the product a short time limit, and that a busy machine can therefore fail. After
// an error it tries again with a longer limit. The test fails only with a limit of a minute or more.
func WithPatience(t testing.TB, limit time.Duration, try func(limit time.Duration) error) {
	t.Helper()
	for ; ; limit = min(5*limit, time.Minute) {
		err := try(limit)
		if err == nil {
			return
		}
		if limit >= time.Minute {
			t.Errorf("with a limit of %v: %v", limit, err)
			return
		}
		t.Logf("with a limit of %v: %v", limit, err)
	}
}
