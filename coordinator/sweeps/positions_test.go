package sweeps

import (
	"slices"
	"testing"
)

func TestPositions(t *testing.T) {
	for text, rows := range map[string][]int{"at:1": {0}, "at:7_1-3": {6, 0, 1, 2}, "at:3_2_4-5": {2, 1, 3, 4}} {
		if got, err := parsePositions(text, 7); err != nil || !slices.Equal(got, rows) || formatPositions(rows) != text {
			t.Errorf("%s: got %v, %v and %s; want %v", text, got, err, formatPositions(rows), rows)
		}
	}
	for _, text := range []string{"1", "at:", "at:0", "at:8", "at:3-2", "at:1-3_2", "at:x", "at:1-"} {
		if rows, err := parsePositions(text, 7); err == nil {
			t.Errorf("%s: got %v, want an error", text, rows)
		}
	}
}
