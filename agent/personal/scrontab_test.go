package personal

import (
	"strings"
	"testing"
)

func TestShortestTime(t *testing.T) {
	for limits, want := range map[string]string{
		"": "24:00:00", "infinite 90-00:00:00": "24:00:00", "12:00:00 2:00:00": "02:00:00", "1:00:00 5:00 30:00": "00:05:00",
	} {
		if got := shortestTime(strings.Fields(limits)); got != want {
			t.Errorf("%q: got %s, want %s", limits, got, want)
		}
	}
}
