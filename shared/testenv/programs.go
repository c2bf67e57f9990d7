package testenv

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Version is the version of the programs of a Build that names none.
const Version = "test"

// Build is a way to build consort and consort-agent. The zero value builds them as users get them. Each further Build
// costs time, so use one that other tests have.
type Build struct {
	Version       string
	PreviousLevel bool // the coordinator knows only the feature level of the last release
	Failpoints    bool // see package failpoint
	Race          bool
	MovableClock  bool // Hosts can move the clock; all packages are compiled again for that
}

// Programs are the paths of both programs, which are in the same folder. All tests share these files, so a test that
// changes them, or runs them as another account, uses CopyTo.
type Programs struct{ Consort, Agent string }

// Programs builds the programs, unless the last build of any test process is still up to date.
func (b Build) Programs(t testing.TB) Programs {
	t.Helper()
	b.Version = cmp.Or(b.Version, Version)
	name := fmt.Sprintf("%s-previous-%t-failpoints-%t-race-%t-clock-%t-soak-%t",
		b.Version, b.PreviousLevel, b.Failpoints, b.Race, b.MovableClock, SoakTier())

	return buildOnce(t, filepath.Join(repository, name), b.build)
}

// raceFlagsVariable holds the compiler flags with which scripts/test-slow keeps the race detector out of libraries that
// only compute. Without these flags, a coordinator needs about a minute to draw a large PNG picture.
const raceFlagsVariable = "CONSORT_RACE_FLAGS"

var mainPackages = []string{"consort/cmd/consort", "consort/cmd/consort-agent"}

func (b Build) build(dir string) error {
	if err := dependOnPackages(mainPackages...); err != nil {
		return err
	}

	linker := "-s -w -X consort/shared/telemetry.version=" + b.Version
	if b.Failpoints {
		linker += " -X consort/shared/failpoint.enabled=true"
	}
	if b.PreviousLevel {
		linker += " -X consort/coordinator/command.previousLevel=true"
	}
	cmd := exec.Command("go", "build", "-o", dir+"/", "-ldflags", linker)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if b.Race {
		cmd.Args, cmd.Env = append(cmd.Args, "-race"), append(cmd.Env, "CGO_ENABLED=1")
		cmd.Args = append(cmd.Args, strings.Fields(os.Getenv(raceFlagsVariable))...)
	} else {
		cmd.Env = append(cmd.Env, "GOEXPERIMENT=") // scripts/test-slow sets it for the detector
	}
	if b.MovableClock {
		cmd.Path, cmd.Env = RepositoryPath("scripts/faults/goclock"), append(cmd.Env, "GOCLOCK_DIR="+dir)
		cmd.Args = append(cmd.Args, "-gcflags", "all=-dwarf=false") // faster
	}
	cmd.Args = append(cmd.Args, mainPackages...)
	return run(cmd)
}

// CopyTo copies the programs into a folder, and returns the copies.
func (p Programs) CopyTo(t testing.TB, dir string) Programs {
	t.Helper()
	// If this process wrote them, a child that another test starts meanwhile could keep them open and so unusable.
	if err := run(exec.Command("install", "-D", "-t", dir, p.Consort, p.Agent)); err != nil {
		t.Fatal(err)
	}
	return programsIn(dir)
}

func programsIn(dir string) Programs {
	return Programs{Consort: filepath.Join(dir, "consort"), Agent: filepath.Join(dir, "consort-agent")}
}

// BuiltVariable is set for a test process that takes the programs which its parent has built.
const BuiltVariable = "CONSORT_TEST_BUILT"

// builds has a func() error for each folder that this process has asked for.
var builds sync.Map

// userCache holds the built programs. Inside the repository, each build would look like an edit to Go's test cache. It is
// found before a test can change HOME.
var userCache, errUserCache = os.UserCacheDir()

// buildOnce lets build fill a folder of the user's cache, once in each process and in one process at a time.
func buildOnce(t testing.TB, name string, build func(dir string) error) Programs {
	t.Helper()
	if errUserCache != nil {
		t.Fatalf("find a folder for the programs: %v", errUserCache)
	}
	dir := filepath.Join(userCache, "consort", "test-programs", name)
	if os.Getenv(BuiltVariable) != "" {
		return programsIn(dir)
	}
	once, _ := builds.LoadOrStore(dir, sync.OnceValue(func() error { return withLock(dir, build) }))
	if err := once.(func() error)(); err != nil {
		t.Fatalf("build the programs: %v", err)
	}
	return programsIn(dir)
}

func withLock(dir string, action func(dir string) error) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer lock.Close()

	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", dir, err)
	}
	return action(dir)
}

// run runs a command. Its error contains the output.
func run(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return nil
}
