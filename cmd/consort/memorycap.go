//go:build linux

package main

import (
	"math"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"golang.org/x/sys/unix"
)

// keepBelowMemoryCap makes the garbage collector work harder before the process reaches the cap of its cgroup, or of
// ulimit -d. Go does not look at these, and lets garbage grow as large as the memory in use. GOMEMLIMIT overrides it.
func keepBelowMemoryCap() {
	const share = 0.6 // the rest is for the pages of Badger's files, and for gaps between large blocks
	lowest := uint64(math.MaxInt64)
	if ofGroup, err := memlimit.FromCgroup(); err == nil {
		lowest = min(lowest, ofGroup)
	}
	var data unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_DATA, &data) == nil {
		lowest = min(lowest, data.Cur)
	}
	if os.Getenv("GOMEMLIMIT") == "" && lowest < math.MaxInt64 {
		debug.SetMemoryLimit(int64(share * float64(lowest)))
	}
}
