// Package startheap delays the first garbage collection of a program that imports it, from 4 MB of heap to 16 MB. The
// initialisation of packages allocates about 4 MB, so most commands then end without any collection. After the first
// collection, the collector works as usual. GOGC overrides this package.
//
// Go initialises a package as soon as its imports allow. So that this happens early, the package has few imports.
package startheap

import (
	"os"
	"runtime"
	"runtime/debug"
)

// startPercent scales the runtime's smallest heap, which is 4 MB at 100.
const startPercent = 400

func init() {
	if os.Getenv("GOGC") != "" {
		return
	}
	usual := debug.SetGCPercent(startPercent)
	garbage := new(*byte) // with a pointer, so that it does not share its memory with other small objects
	runtime.AddCleanup(garbage, func(percent int) { debug.SetGCPercent(percent) }, usual)
}
