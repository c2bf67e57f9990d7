package testenv

import (
	"runtime"
	"testing"
)

// CheckAllocations calls work, and fails the test if more than limit bytes were allocated meanwhile, freed or not. It
// counts the whole process, so the test must not be parallel. A fuzz target gives a limit that grows with its input.
func CheckAllocations(t testing.TB, limit int, work func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > uint64(limit) {
		t.Errorf("allocated %d bytes, want at most %d", got, limit)
	}
}
