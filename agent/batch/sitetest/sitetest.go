// Package sitetest starts real batch systems for tests, by scripts/sites, and causes faults in them.
package sitetest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"consort/shared/testenv"
)

// System is a batch system with the scripts NAME-up and NAME-down. The first one writes the file env, with lines of the
// form "export NAME=value".
type System struct {
	Name       string
	Program    string // without it, the test is skipped
	Controller string // the daemon that has the queue
	NeedsRoot  bool
	OwnNetwork bool // its daemons listen on all addresses, so they run in a network namespace
}

// The batch systems.
var (
	Slurm      = System{Name: "slurm", Program: "slurmctld", Controller: "slurmctld"}
	HTCondor   = System{Name: "htcondor", Program: "/opt/htcondor/usr/bin/condor_q", Controller: "schedd", NeedsRoot: true}
	GridEngine = System{
		Name: "gridengine", Program: "sge_qmaster", Controller: "qmaster", NeedsRoot: true, OwnNetwork: true,
	}
	OAR = System{Name: "oar", Program: "oarsub", Controller: "almighty", NeedsRoot: true, OwnNetwork: true}
)

// Options are the settings of a Site. The zero value is usable.
type Options struct {
	Settings []string // of the script, such as "CPUS=16"
	Enter    []string // beginning of a command line that runs the rest in another network, such as Hosts.Enter
	Daemons  []string // beginning of the command line that starts the daemons, such as SharedFS.Enter
}

// Site is a running batch system. Its methods fail the test if something goes wrong.
type Site struct {
	Dir string // has the files of the batch system; every user can read it

	t     testing.TB
	up    []string // command line that starts it
	enter []string
	admin func(words []string) (output string, err error)
}

// Start starts a batch system, and ends it with the test.
func Start(t testing.TB, system System, o Options) *Site {
	t.Helper()
	testenv.Need(t, system.Program)
	if system.NeedsRoot {
		testenv.NeedRoot(t, "to start "+system.Name)
	}
	dir, err := os.MkdirTemp("", system.Name) // t.TempDir is too long for the name of a socket
	if err != nil {
		t.Fatal(err)
	}

	port := fmt.Sprint(reservePorts(t))
	s := &Site{Dir: dir, t: t}
	s.up = slices.Concat(o.Daemons, []string{"env"}, o.Settings,
		[]string{script(system.Name + "-up"), dir, "t" + port, port})
	s.admin = s.execute
	if len(o.Enter) == 0 && system.OwnNetwork {
		o.Enter = newNetwork(t)
	}
	if len(o.Enter) > 0 { // the daemons must find the name of their host on 127.0.0.1
		s.enter = append(slices.Clone(o.Enter), "unshare", "--uts", "sh", "-c", `hostname localhost; exec "$@"`, "sh")
	}

	t.Cleanup(func() {
		s.Run(script(system.Name+"-down"), dir)
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	s.Repair()
	return s
}

// newNetwork creates a network that has only the loopback interface, and returns the command line that enters it.
func newNetwork(t testing.TB) []string {
	t.Helper()
	holder := exec.Command("sleep", "86400")
	holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = holder.Process.Kill()
		_ = holder.Wait()
	})

	network := fmt.Sprintf("--net=/proc/%d/ns/net", holder.Process.Pid)
	out, err := exec.Command("nsenter", network, testenv.Need(t, "ip")[0], "link", "set", "lo", "up").CombinedOutput()
	if err != nil {
		t.Fatalf("start the loopback interface: %v: %s", err, out)
	}
	return []string{"nsenter", network}
}

func script(name string) string { return testenv.RepositoryPath("scripts/sites/" + name) }

// portsOfSite is how many ports a script may use.
const portsOfSite = 40

// reservePorts returns the first of 40 free ports. A lock keeps other tests from using them. The ports are below those
// that Linux gives to clients.
func reservePorts(t testing.TB) int {
	t.Helper()
	for port := 20000; port < 32000; port += portsOfSite {
		lock, err := os.OpenFile(fmt.Sprintf("/tmp/sitetest-%d-%d", os.Getuid(), port), // each run has its own TMPDIR
			os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		if syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil && areFree(port) {
			t.Cleanup(func() { lock.Close() })
			return port
		}
		lock.Close()
	}
	t.Fatal("no 40 free ports for a batch system")
	return 0
}

func areFree(first int) bool {
	for port := first; port < first+portsOfSite; port++ {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			return false
		}
		l.Close()
	}
	return true
}

// For returns the site for a subtest. Its methods fail the subtest if something goes wrong.
func (s *Site) For(t testing.TB) *Site {
	other := *s
	other.t = t
	return &other
}

// Enter returns the beginning of a command line. It runs the rest with the network and the variables of the site.
func (s *Site) Enter() []string {
	return append(slices.Clone(s.enter), "sh", "-c", `[ ! -e "$0" ] || . "$0"; exec "$@"`, filepath.Join(s.Dir, "env"))
}

// Run runs a command, such as scontrol, as an administrator, and returns its output.
func (s *Site) Run(words ...string) string {
	s.t.Helper()
	out, err := s.admin(words)
	if err != nil {
		s.t.Fatalf("%s: %v: %s", strings.Join(words, " "), err, out)
	}
	return strings.TrimSpace(out)
}

func (s *Site) execute(words []string) (string, error) {
	words = append(s.Enter(), words...)
	out, err := exec.Command(words[0], words[1:]...).CombinedOutput()
	return string(out), err
}

// Freeze stops a daemon, so that it does not answer, until Thaw.
func (s *Site) Freeze(daemon string) { s.t.Helper(); s.Run(script("signal"), s.Dir, "STOP", daemon) }

// Thaw lets a daemon continue after Freeze.
func (s *Site) Thaw(daemon string) { s.t.Helper(); s.Run(script("signal"), s.Dir, "CONT", daemon) }

// Kill kills a daemon. The jobs of a node continue without it. See Repair.
func (s *Site) Kill(daemon string) { s.t.Helper(); s.Run(script("signal"), s.Dir, "KILL", daemon) }

// Repair starts all daemons that do not run, and waits until a job can run.
func (s *Site) Repair() { s.t.Helper(); s.Run(s.up...) }
