package provenance

import (
	"slices"
	"testing"

	"consort/shared/meter"
)

func TestLargeSearchTakesTheTurn(t *testing.T) {
	for bytes, want := range map[int][]bool{1 << 20: {false}, 1 << 30: {false, true}} {
		ctx, counted := meter.NewQueue().Begin(t.Context(), func() bool { return false })
		memory := newSearchMemory(ctx)

		var hadTurn []bool
		err := memory.run(func() error {
			hadTurn = append(hadTurn, counted.HasTurn())
			return memory.growTo(bytes)
		})
		if err != nil || !slices.Equal(hadTurn, want) {
			t.Errorf("a search of %d bytes: %v; its tries had the turn: %v, want %v", bytes, err, hadTurn, want)
		}

		memory.release()
		if counted.Holds(1) {
			t.Errorf("a search of %d bytes holds memory after its release, want none", bytes)
		}
	}
}
