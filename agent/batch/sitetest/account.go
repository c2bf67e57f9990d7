package sitetest

import (
	"encoding/json"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"consort/shared/testenv"
)

// Account is an ordinary account, which need_account in scripts/sites/lib.sh creates. HTCondor and OAR refuse the jobs
// of root.
const Account = "consorttest"

// childVariable is set for the process that runs a test as Account.
const childVariable = "CONSORT_SITETEST"

// EnterAsAccount is like Enter, but the rest of the command line runs as Account.
func (s *Site) EnterAsAccount() []string {
	return append(s.Enter(), "setpriv", "--reuid="+Account, "--regid="+Account, "--init-groups",
		"env", "--chdir=/", "--unset=TMPDIR", "HOME=/home/"+Account, "USER="+Account, "LOGNAME="+Account)
}

// AsAccount starts a batch system and runs test as Account, with the network and variables of the site. Run, Freeze,
// Thaw, Kill and Repair still act as root.
//
// It runs the test program again for this, so it must be all that a top-level test does. test cannot read testdata.
func AsAccount(t *testing.T, system System, o Options, test func(*testing.T, *Site)) {
	t.Helper()
	if os.Getenv(childVariable) != "" {
		test(t, parentSite(t))
		return
	}

	s := Start(t, system, o)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(s.Dir, "test") // Account cannot enter the folder of the original
	s.Run("install", "-m", "755", self, program)

	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	ours, theirs := os.NewFile(uintptr(pair[0]), "child"), os.NewFile(uintptr(pair[1]), "parent")
	var server sync.WaitGroup
	server.Go(func() { s.serve(ours) })
	defer server.Wait()
	defer theirs.Close()

	repository := testenv.RepositoryVariable + "=" + testenv.RepositoryPath(".")
	words := slices.Concat(s.EnterAsAccount(), []string{childVariable + "=1", repository, program}, childFlags(t))
	child := exec.Command(words[0], words[1:]...)
	child.ExtraFiles = []*os.File{theirs}
	runChild(t, child, "as "+Account)
}

// runChild runs the test program again, and fails the test unless it has passed there.
func runChild(t *testing.T, child *exec.Cmd, how string) {
	t.Helper()
	out, err := child.CombinedOutput()
	t.Log(strings.ReplaceAll("\n"+string(out), "\n", "\n| ")) // so that go test does not count these lines
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()+" ") {
		t.Errorf("the test did not pass %s: %v", how, err)
	}
}

// childFlags selects the same test and subtests, and passes the package's own flags, such as -soak.
func childFlags(t *testing.T) []string {
	_, subtests, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	flags := []string{"-test.v", "-test.parallel=32", "-test.timeout=50m", "-test.run=^" + t.Name() + "$/" + subtests}
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			flags = append(flags, "-"+f.Name+"="+f.Value.String())
		}
	})
	return flags
}

// The messages to the child: first a greeting, then an answer to each command line.
type (
	greeting struct {
		Dir string
		Up  []string
	}
	answer struct{ Output, Error string }
)

// serve runs the commands of the child until it has ended.
func (s *Site) serve(child *os.File) {
	defer child.Close()
	in, out := json.NewDecoder(child), json.NewEncoder(child)
	var message any = greeting{s.Dir, s.up}
	var words []string
	for out.Encode(message) == nil && in.Decode(&words) == nil {
		output, err := s.execute(words)
		message = answer{Output: output}
		if err != nil {
			message = answer{output, err.Error()}
		}
	}
}

// parentSite returns the site that the parent process has started.
func parentSite(t *testing.T) *Site {
	const firstExtraFile = 3
	syscall.CloseOnExec(firstExtraFile)
	parent := os.NewFile(firstExtraFile, "parent")
	in, out := json.NewDecoder(parent), json.NewEncoder(parent)
	var g greeting
	if err := in.Decode(&g); err != nil {
		t.Fatal(err)
	}

	var mu sync.Mutex
	return &Site{Dir: g.Dir, t: t, up: g.Up, admin: func(words []string) (string, error) {
		mu.Lock()
		defer mu.Unlock()
		var a answer
		if err := errors.Join(out.Encode(words), in.Decode(&a)); err != nil || a.Error == "" {
			return a.Output, err
		}
		return a.Output, errors.New(a.Error)
	}}
}
