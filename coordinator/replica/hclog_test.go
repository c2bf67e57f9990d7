package replica

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func TestEarlySnapshotIsNoError(t *testing.T) {
	for text, want := range map[string]bool{
		"cannot take snapshot now, wait until the configuration entry at 9 has been applied (have applied 7)": false,
		"failed to create snapshot: no space left on device":                                                  true,
	} {
		var out strings.Builder
		newHCLog(slog.New(slog.NewTextHandler(&out, nil))).Error("failed to take snapshot", "error", errors.New(text))
		if logged := out.Len() > 0; logged != want {
			t.Errorf("%s: logged: %v", text, logged)
		}
	}
}
