package coordinator

import (
	"os"
	"runtime"
)

// minThreads is how many threads run Go code at least, also on a machine with fewer cores.
const minThreads = 4

// SetThreads prepares the process for a coordinator, unless the environment has GOMAXPROCS.
//
// Badger writes and merges tables in several goroutines, and Go lets each run for 10 ms before the next one. With two
// threads, a request waits that long at each of its steps. With more threads the kernel decides instead, and it
// runs a request first that has just woken up.
func SetThreads() {
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) < minThreads {
		runtime.GOMAXPROCS(minThreads)
	}
}
