package sitetest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// Side is a machine in the guest of scripts/sites/sharedfs-up. All have the same processes, network and files, except
// for the shared folder.
type Side string

// The sides. The two clients have caches of their own.
const (
	Login  Side = "login"  // a client; the test runs here
	Node   Side = "node"   // the other client
	Server Side = "server" // has the shared folder on its own disk
)

// guestVariable is set for the process that runs a test in the guest.
const guestVariable = "CONSORT_SITETEST_GUEST"

// SharedFS is a real NFS server with two clients. Its methods fail the test if something goes wrong.
type SharedFS struct{ t testing.TB }

// OnSharedFS starts a guest with NFS, and runs test there, as root on the side Login. settings are those of
// sharedfs-up. The guest has one CPU, and starts processes slowly.
//
// It runs the test program again for this, so it must be the end of a top-level test. The guest does not build
// programs: call testenv.Build.Programs before.
func OnSharedFS(t *testing.T, settings []string, test func(*testing.T, *SharedFS)) {
	t.Helper()
	if os.Getenv(guestVariable) != "" {
		test(t, &SharedFS{t})
		return
	}

	testenv.Need(t, "linux.uml", "rpc.nfsd", "setquota")
	testenv.NeedRoot(t, "to start a guest with NFS")
	self := withoutRace(t)
	dir, err := os.MkdirTemp("", "nfs") // t.TempDir is too long for the name of a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { mustRun(t, script("sharedfs-down"), dir, "--wipe") })
	mustRun(t, slices.Concat([]string{"env"}, settings, []string{script("sharedfs-up"), dir})...)

	words := slices.Concat([]string{script("sharedfs-on"), dir, string(Login), "env"}, os.Environ(),
		[]string{guestVariable + "=1", testenv.BuiltVariable + "=1", "TMPDIR=/mnt/local", self}, childFlags(t))
	runChild(t, exec.Command(words[0], words[1:]...), "in the guest")
}

// withoutRace returns the path of this test program, or builds it without the race detector, for which the guest has too
// few addresses.
func withoutRace(t *testing.T) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if testenv.HasRaceDetector() {
		self = filepath.Join(t.TempDir(), "test")
		mustRun(t, "env", "CGO_ENABLED=0", "go", "test", "-c", "-vet=off", "-o", self, ".")
	}
	return self
}

func mustRun(t testing.TB, words ...string) string {
	t.Helper()
	out, err := exec.Command(words[0], words[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", strings.Join(words, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// For returns the file system for a subtest.
func (*SharedFS) For(t testing.TB) *SharedFS { return &SharedFS{t} }

// Enter returns the beginning of a command line. It runs the rest on a side, and needs root.
func (*SharedFS) Enter(side Side) []string { return []string{"/run/sharedfs", "on", string(side)} }

// Run runs a command as root on a side, and returns its output.
func (fs *SharedFS) Run(side Side, words ...string) string {
	fs.t.Helper()
	return mustRun(fs.t, append(fs.Enter(side), words...)...)
}

// Folder creates a folder of an account in the shared folder, and returns its path. On the clients, root counts as the
// account "nobody".
func (fs *SharedFS) Folder(name, account string) string {
	fs.t.Helper()
	path := filepath.Join("/mnt/shared", name)
	fs.Run(Server, "install", "--directory", "--owner", account, path)
	return path
}

// SetQuota limits the space of Account, in KiB. 0: no limit.
func (fs *SharedFS) SetQuota(kib int) {
	fs.t.Helper()
	mustRun(fs.t, "/run/sharedfs", "quota", Account, fmt.Sprint(kib))
}

// Silence drops all requests to the server, until Answer. The clients wait.
func (fs *SharedFS) Silence() { fs.t.Helper(); mustRun(fs.t, "/run/sharedfs", "silence") }

// Answer lets the server answer again.
func (fs *SharedFS) Answer() { fs.t.Helper(); mustRun(fs.t, "/run/sharedfs", "answer") }
