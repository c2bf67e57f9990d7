package content_test

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator/content"
	"consort/shared/testenv"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func want(t testing.TB, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("got error %v, want %v", err, target)
	}
}

func digest(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(testenv.MainInMemory(m)) }

func remove(t testing.TB, s *content.Store, sum string) {
	t.Helper()
	_, err := s.RemoveUnused(t.Context(), sum, time.Time{})
	check(t, err)
}
