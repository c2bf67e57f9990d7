package worldtest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// slurmSites is a coordinator and sites with Slurm, each on a simulated host of its own.
type slurmSites struct {
	*standalone // without its agent
	hosts       *testenv.Hosts
	sites       []*slurmSite
}

// slurmSite is a Slurm cluster and its agent. Its host refuses connections from other hosts.
type slurmSite struct {
	name    string
	host    int
	cluster *slurmtest.Cluster
	dir     string // of the agent
	agent   *process
}

// coordinatorHost is the number of the coordinator's host. Those of the sites follow.
const coordinatorHost = 1

// newSlurmSites starts everything. The last site has no accounting.
func newSlurmSites(t *testing.T, names ...string) *slurmSites {
	t.Helper()
	hosts := testenv.NewHosts(t, coordinatorHost+len(names))
	address := hosts.Address(coordinatorHost) + ":0"
	s := &slurmSites{hosts: hosts, standalone: &standalone{
		world: newWorld(t), http: address, sftp: address, enter: hosts.Enter(coordinatorHost),
	}}
	s.token = aliceToken
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return hosts.Dial(ctx, coordinatorHost, network, address)
	}
	s.world.http.Transport.(*http.Transport).DialContext = dial
	s.world.readLogs = func() string { return logsOf(s.earlier) }
	s.startCoordinator(t, "")

	for i, name := range names {
		site := &slurmSite{name: name, host: coordinatorHost + 1 + i, dir: filepath.Join(s.dir, name)}
		s.sites = append(s.sites, site)
		s.refuseConnections(t, site)
		site.cluster = slurmtest.Start(t, slurmtest.Options{
			Cores: 8, NoAccounting: i == len(names)-1, Enter: hosts.Enter(site.host),
		})
		s.enrolSlurm(t, site)
		s.startSlurmAgent(t, site)
	}
	return s
}

// refuseConnections closes the host of a site to connections from other hosts, and checks this.
func (s *slurmSites) refuseConnections(t *testing.T, site *slurmSite) {
	t.Helper()
	listen := launch(t, "", append(s.hosts.Enter(site.host), "python3", "-m", "http.server", "8000")...)
	address := s.hosts.Address(site.host) + ":8000"
	connect := func() error {
		conn, err := s.hosts.Dial(t.Context(), coordinatorHost, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	eventually(t, "the port is open", connect)

	s.hosts.Run("exec", fmt.Sprint(site.host), "nft", `table inet site {
		chain input {
			type filter hook input priority 0
			iif lo accept
			ct state established,related accept
			reject
		}
	}`)
	if err := connect(); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Fatalf("a connection to %s from outside: %v; it must be refused", site.name, err)
	}
	listen.kill()
}

// enrolSlurm enrols a site that takes more jobs than its cluster can run at the same time.
func (s *slurmSites) enrolSlurm(t *testing.T, site *slurmSite) {
	t.Helper()
	invitation, err := s.operator(t).AddSite(t.Context(), userapi.AddSite{Name: site.name})
	if err != nil {
		t.Fatalf("add the site: %v", err)
	}

	_, program := programs(t)
	words := append(s.hosts.Enter(site.host), program, "enroll", "--server", s.url, "--token-file", "-",
		"--batch", "slurm", "--slots", "24", "--dir", site.dir)
	cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
	cmd.Stdin = strings.NewReader(invitation.Token + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("enroll: %v\n%s", err, out)
	}

	writePolicy(t, filepath.Join(site.dir, "policy.toml"), allowAll())
	text, err := os.ReadFile(site.configFile())
	if err != nil {
		t.Fatal(err)
	}
	more := "slots = 24\ncores = 24\nmemory = '64 GiB'\nquery_gap = '1s'\n"
	writeFile(t, site.configFile(), strings.Replace(string(text), "slots = 24\n", more, 1))
}

func (site *slurmSite) configFile() string { return filepath.Join(site.dir, "agent.toml") }

func (s *slurmSites) startSlurmAgent(t testing.TB, site *slurmSite) {
	t.Helper()
	_, program := programs(t)
	site.agent = launch(t, "", slices.Concat(s.hosts.Enter(site.host), []string{
		"env", "SLURM_CONF=" + site.cluster.ConfFile, program, "run", "--config", site.configFile(), "--log-level", "debug",
	})...)
	site.agent.name = "agent of " + site.name
	s.earlier = append(s.earlier, site.agent)
}

// daemons are the processes that a site without jobs has.
var daemons = []string{"consort-agent", "munged", "mariadbd", "slurmdbd", "slurmctld", "slurmscriptd", "slurmd"}

// checkNothingLeft returns an error if a site has open attempts, batch jobs, files of attempts, or processes of jobs.
func (s *slurmSites) checkNothingLeft(t *testing.T, site *slurmSite) error {
	t.Helper()
	list, err := s.operator(t).Sites(t.Context())
	if err != nil {
		return err
	}
	i := slices.IndexFunc(list.Sites, func(o userapi.Site) bool { return o.Name == site.name })
	if n := *list.Sites[i].Running; n > 0 {
		return fmt.Errorf("%d open attempts at %s", n, site.name)
	}

	if queue := site.cluster.Run("squeue", "--noheader"); queue != "" {
		return fmt.Errorf("batch jobs at %s:\n%s", site.name, queue)
	}
	left, err := filepath.Glob(filepath.Join(site.dir, "work", "*", "meta"))
	if err != nil || len(left) > 0 {
		return fmt.Errorf("folders of attempts at %s: %q %w", site.name, left, err)
	}
	for pid := range strings.FieldsSeq(s.hosts.Run("pids", fmt.Sprint(site.host))) {
		name, err := os.ReadFile(filepath.Join("/proc", pid, "comm"))
		if err == nil && !slices.Contains(daemons, strings.TrimSpace(string(name))) {
			return fmt.Errorf("process %s at %s: %s", pid, site.name, name)
		}
	}
	return nil
}
