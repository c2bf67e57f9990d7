package client

import (
	"bytes"
	"crypto/rand"
	"net/http"
	"sync/atomic"
	"testing"
)

func TestContentInRanges(t *testing.T) {
	content := make([]byte, 3*largestRange+17)
	_, _ = rand.Read(content)
	for name, c := range map[string]struct {
		offset, cutRequest int64
		hasRanges          bool
	}{
		"whole": {0, 0, true}, "from the middle": {1001, 0, true}, "a range is cut": {0, 3, true}, "no ranges": {7, 0, false},
	} {
		var requests atomic.Int64
		client, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
			step := len(content) + 1
			if requests.Add(1) == c.cutRequest {
				step = 1000
			}
			cutting(content, step, c.hasRanges)(w, r)
		})
		got := bytes.NewBuffer(bytes.Clone(content[:c.offset]))
		err := client.ContentInRanges(t.Context(), ref, "ab", got, c.offset, int64(len(content)))
		if err != nil || !bytes.Equal(got.Bytes(), content) || requests.Load() < 2 {
			t.Errorf("%s: got %d bytes in %d requests, %v; want the content in several", name, got.Len(), requests.Load(), err)
		}
		if !client.ranges.TryAcquire(maxRanges) {
			t.Errorf("%s: the memory of some ranges was not released", name)
		}
	}
}
