package backup

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator/content"
	"consort/shared/backupfile"
)

// TestFileThatIsAway: the backup waits for a while, and is not silent meanwhile.
func TestFileThatIsAway(t *testing.T) {
	for away, want := range map[time.Duration]error{30 * time.Second: nil, time.Hour: content.ErrAway} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			s := New(Config{Open: func(string) (io.ReadCloser, error) {
				if time.Since(begun) < away {
					return nil, content.ErrAway
				}
				return io.NopCloser(strings.NewReader("")), nil
			}})
			var sent bytes.Buffer
			w, _ := backupfile.NewWriter(&sent, backupfile.Header{}, strings.NewReader("state"))
			sent.Reset()
			_, failure, err := s.openKeepingAlive(t.Context(), w, "sum", awayTries)
			if !errors.Is(failure, want) || err != nil || sent.Len() == 0 {
				t.Errorf("away for %v: %v, %v; %d bytes were sent", away, failure, err, sent.Len())
			}
		})
	}
}
