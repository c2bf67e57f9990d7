package script

import (
	"math/rand/v2"
	"testing"
)

func TestLongReadsOnlyBecomeUncertain(t *testing.T) {
	const limit = 1000
	random := rand.New(rand.NewPCG(1, 1))
	reads := make(Reads, 10_000)
	reads[0] = Read
	for i := 100; i < len(reads); i++ {
		reads[i] = Read * Access(random.IntN(2))
	}

	encoded, isExact := reads.EncodeWithin(limit)
	got, ok := make(Index, len(reads)).Reads(encoded)
	if !ok || isExact || len(encoded) > limit {
		t.Fatalf("got %d bytes, valid %v, exact %v; want a valid, inexact report within %d", len(encoded), ok, isExact, limit)
	}
	for i := range reads {
		if got[i] != reads[i] && (got[i] != MaybeRead || i == 0) {
			t.Fatalf("file %d has the access %d, want %d", i, got[i], reads[i])
		}
	}
}
