package attempt

import (
	"errors"
	"testing"
)

func TestErrorsLackKeysThatServersRepeat(t *testing.T) {
	err := redactedError{
		error:   errors.New("404 (after a redirect to https://a.example/k%2Fey123/k/ey123/spectrum)"),
		address: "https://a.example/get?id=spectrum&token=k%2Fey123",
	}
	if want := "404 (after a redirect to https://a.example/…/…/spectrum)"; err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
}
