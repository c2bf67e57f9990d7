package clustertest

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

// release is a version of the program.
type release struct {
	version       string
	previousLevel bool // it knows only the feature level of the last release
}

var (
	current  = release{version: "v2.0.0"}
	previous = release{version: "v1.0.0", previousLevel: true}
)

// program returns the path of a consort. Only with -soak can its clock be moved, because that compiles all packages
// again.
func (r release) program(t *testing.T) string {
	build := testenv.Build{Version: r.version, PreviousLevel: r.previousLevel, Failpoints: true, MovableClock: testenv.SoakTier()}
	return build.Programs(t).Consort
}

// programs runs each node as a program, on a host with its own network, disk and clock. A process has only one set of
// hosts at a time, so these tests cannot be parallel.
type programs struct {
	t         *testing.T
	hosts     *testenv.Hosts
	clients   int // the host of users and sites
	configDir string
	disks     map[int]string
	installed map[int]string // the program of a node's next start
	processes map[int]*os.Process
	failpoint string // of the next starts
}

func newPrograms(t *testing.T, size int) deployment { return newProgramsOf(t, size, current) }

func newProgramsOf(t *testing.T, size int, r release) *programs {
	d := &programs{
		t: t, hosts: testenv.NewHosts(t, size+1), clients: size + 1, configDir: t.TempDir(),
		disks: map[int]string{}, installed: map[int]string{}, processes: map[int]*os.Process{},
	}
	for node := 1; node <= size; node++ {
		d.disks[node], d.installed[node] = d.hosts.Disk(node, 320), r.program(t)
	}
	return d
}

func (d *programs) ip(node int) string      { return d.hosts.Address(node) }
func (d *programs) dataDir(node int) string { return filepath.Join(d.disks[node], "data") }

func (d *programs) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return d.hosts.Dial(ctx, d.clients, network, address)
}

func (d *programs) launch(node int, join string, log io.Writer) *process {
	cmd := d.hosts.Command("exec", fmt.Sprint(node), d.installed[node], "coordinator", "--config", d.writeConfig(node))
	if join != "" {
		cmd.Args = append(cmd.Args, "--join", join)
	}
	cmd.Env = append(os.Environ(), "CONSORT_FAILPOINT="+d.failpoint)
	cmd.Stdout, cmd.Stderr = log, log
	must(d.t, cmd.Start())
	d.processes[node] = cmd.Process

	p := &process{ended: make(chan struct{}), kill: func() { _ = cmd.Process.Kill() }}
	go func() {
		defer close(p.ended)
		p.err = cmd.Wait()
	}()
	return p
}

const configText = `data = %q
http = %q
sftp = %q
metrics = %q
definitions = [%q]
token = [
  { name = "alice", sha256 = %q },
  { name = "bob", sha256 = %q },
  { name = "operator", sha256 = %q, operator = true },
]

[cluster]
peer = %q
election_timeout = %q
log_entries = %d
snapshot_every = "%d KiB"
`

func (d *programs) writeConfig(node int) string {
	definitions, err := filepath.Abs("testdata")
	must(d.t, err)
	ip, path := d.ip(node), filepath.Join(d.configDir, fmt.Sprintf("node%d.toml", node))
	must(d.t, os.WriteFile(path, fmt.Appendf(nil, configText,
		d.dataDir(node), ip+httpPort, ip+sftpPort, ip+metricsPort, definitions,
		auth.HashToken(coordtest.Alice), auth.HashToken(coordtest.Bob), auth.HashToken(coordtest.Operator),
		ip+peerPort, electionTimeout, logEntries, snapshotEvery>>10), 0o600))
	return path
}

func (d *programs) signal(node int, s syscall.Signal) { must(d.t, d.processes[node].Signal(s)) }

func (d *programs) cut(from, to []int) {
	list := func(nodes []int) string { return strings.ReplaceAll(strings.Trim(fmt.Sprint(nodes), "[]"), " ", ",") }
	d.hosts.Run("cut", list(from)+">"+list(to), "tcp/"+peerPort[1:])
}

func (d *programs) heal() { d.hosts.Run("heal") }

func (d *programs) setClock(node int, offset time.Duration) {
	if !testenv.SoakTier() {
		d.t.Fatal("the clock of a program moves only with -soak")
	}
	d.hosts.Run("clock", fmt.Sprint(node), fmt.Sprint(offset.Seconds()))
}

func (d *programs) setDiskFull(node int, full bool) {
	action := "unfill"
	if full {
		action = "fill"
	}
	d.hosts.Run("disk", fmt.Sprint(node), action)
}
