package testenv

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
)

// Main prepares the process for a package's tests, and returns m. Packages that simulate time must call Main or
// MainInMemory:
//
//	func TestMain(m *testing.M) { testenv.Main(m).Run() }
func Main(m *testing.M) *testing.M {
	// When two threads fire timers of one simulation at the same moment, the race detector crashes (golang/go#78156).
	if HasRaceDetector() && SimulatesTime(".") {
		runtime.GOMAXPROCS(1)
	}
	return m
}

// MainInMemory is Main for packages that start many coordinators in their own process. These tests collect garbage less
// often. Under scripts/testrun, their temporary folders are in memory, so that they do not wait for a disk to sync.
func MainInMemory(m *testing.M) *testing.M {
	debug.SetGCPercent(400)
	if dir := os.Getenv("CONSORT_MEMORY_TMPDIR"); dir != "" {
		os.Setenv("TMPDIR", dir)
	}
	return Main(m)
}

// HasRaceDetector reports whether this test program was built with -race.
func HasRaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// SimulatesTime reports whether a test in a folder uses simulated time.
func SimulatesTime(dir string) bool {
	use := regexp.MustCompile(`"testing/synctest"|coordtest\.FakeTime|\bFakeTime\(`)
	files, _ := filepath.Glob(filepath.Join(dir, "*_test.go"))
	return slices.ContainsFunc(files, func(file string) bool {
		source, _ := os.ReadFile(file)
		return use.Match(source)
	})
}
