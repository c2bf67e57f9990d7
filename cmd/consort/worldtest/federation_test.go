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
	"time"

	"consort/agent/batch/sitetest"
	"consort/agent/policy"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// federation is a coordinator and sites with different batch systems, each on a simulated host of its own.
type federation struct {
	*standalone // without its agent
	hosts       *testenv.Hosts
	sites       []*batchSite
}

// batchSite is a batch system and its agent. Its host refuses connections from other hosts.
type batchSite struct {
	name     string
	system   sitetest.System
	settings []string
	queue    []string // command that prints nothing if there are no batch jobs
	daemons  string   // names of the processes that it has without jobs; Linux keeps 15 letters

	host    int
	cluster *sitetest.Site
	dir     string // of the agent
	work    string // its work folder
	agent   *process
	crashed time.Time // when its controller was killed
}

// batchSites returns the sites of the federation, with some cores each. Slurm has accounting only in the full test,
// and not in the guest with NFS, where its database does not run.
func batchSites(cores int, hasAccounting bool) []*batchSite {
	return []*batchSite{{
		name: "nancay", system: sitetest.GridEngine, settings: []string{fmt.Sprint("CPUS=", cores)},
		queue: []string{"qstat", "-u", "*"}, daemons: "sge_qmaster sge_execd",
	}, {
		name: "meudon", system: sitetest.Slurm,
		settings: []string{fmt.Sprint("CPUS=", cores/2), map[bool]string{true: "ACCT=1", false: "ACCT=0"}[hasAccounting]},
		queue:    []string{"squeue", "--noheader"}, daemons: "munged mariadbd slurmdbd slurmctld slurmscriptd slurmd",
	}, {
		name: "paris", system: sitetest.HTCondor, settings: []string{fmt.Sprint("CPUS=", cores)},
		queue:   []string{"condor_q", "-allusers", "-af", "JobBatchName", "JobStatus"},
		daemons: "condor_collecto condor_negotiat condor_schedd condor_startd condor_procd",
	}}
}

// coordinatorHost is the number of the coordinator's host. Those of the sites follow.
const coordinatorHost = 1

// newFederation starts everything. Agents and jobs run as an ordinary account.
func newFederation(t *testing.T, tr trial) *federation {
	t.Helper()
	sites := batchSites(tr.cores, testenv.SoakTier() && tr.fs == nil)
	hosts := testenv.NewHosts(t, coordinatorHost+len(sites))
	address := hosts.Address(coordinatorHost) + ":0"
	s := &federation{hosts: hosts, sites: sites, standalone: &standalone{
		world: newWorld(t), http: address, sftp: address, enter: hosts.Enter(coordinatorHost),
	}}
	s.token = aliceToken
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return hosts.Dial(ctx, coordinatorHost, network, address)
	}
	s.world.http.Transport.(*http.Transport).DialContext = dial
	s.world.readLogs = func() string { return logsOf(s.earlier) }
	s.share(t)
	s.addDefinitions(t, "testdata/federation")
	s.startCoordinator(t, "")

	for i, site := range sites {
		site.host, site.dir = coordinatorHost+1+i, filepath.Join(s.dir, site.name)
		options := sitetest.Options{Settings: site.settings, Enter: hosts.Enter(site.host)}
		if tr.fs == nil {
			site.work = filepath.Join(site.dir, "work")
			s.refuseConnections(t, site) // the guest's kernel lacks a module for this
		} else {
			site.work = tr.fs.For(t).Folder(fmt.Sprint(site.name, tr.pack), sitetest.Account)
			options.Daemons = tr.fs.Enter(sitetest.Node)
		}
		site.cluster = sitetest.Start(t, site.system, options)
		s.enrolSite(t, site, tr.pack)
		s.startSiteAgent(t, site)
	}
	return s
}

// share lets the account of the sites run the agent and write to the folder of the world.
func (s *standalone) share(t *testing.T) {
	t.Helper()
	s.programs = programs(t).CopyTo(t, s.dir)
	err := errors.Join(os.Chmod(filepath.Dir(s.dir), 0o755), os.Chmod(s.dir, 0o777|os.ModeSticky))
	if err != nil {
		t.Fatal(err)
	}
}

// refuseConnections closes the host of a site to connections from other hosts, and checks this.
func (s *federation) refuseConnections(t *testing.T, site *batchSite) {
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

// enrolSite enrols a site that takes more jobs than its cluster can run at the same time.
func (s *federation) enrolSite(t *testing.T, site *batchSite, pack bool) {
	t.Helper()
	invitation, err := s.operator(t).AddSite(t.Context(), userapi.AddSite{Name: site.name})
	if err != nil {
		t.Fatalf("add the site: %v", err)
	}

	words := append(site.cluster.EnterAsAccount(), s.programs.Agent, "enroll", "--server", s.url, "--token-file", "-",
		"--batch", site.system.Name, "--slots", "24", "--dir", site.dir, "--work", site.work)
	cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
	cmd.Stdin = strings.NewReader(invitation.Token + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("enroll: %v\n%s", err, out)
	}

	p := &policy.Policy{Format: policy.Format}
	for _, name := range trialDefinitions {
		p.Allow = append(p.Allow, policy.Rule{Definition: name, Versions: []string{policy.AnyVersion}})
	}
	writePolicy(t, filepath.Join(site.dir, "policy.toml"), p)
	site.cluster.Run("chown", "-R", sitetest.Account, site.dir)

	text, err := os.ReadFile(site.configFile())
	if err != nil {
		t.Fatal(err)
	}
	more := "slots = 24\ncores = 24\nmemory = '64 GiB'\nquery_gap = '1s'\n"
	change := strings.NewReplacer("slots = 24\n", more, "pack = true", fmt.Sprint("pack = ", pack))
	writeFile(t, site.configFile(), change.Replace(string(text)))
}

func (site *batchSite) configFile() string { return filepath.Join(site.dir, "agent.toml") }

func (s *federation) startSiteAgent(t testing.TB, site *batchSite) {
	t.Helper()
	site.agent = launch(t, "", slices.Concat(site.cluster.EnterAsAccount(), []string{
		s.programs.Agent, "run", "--config", site.configFile(), "--log-level", "debug",
	})...)
	site.agent.name = "agent of " + site.name
	s.earlier = append(s.earlier, site.agent)
}

// killController kills the daemon that has the queue. Slurm saves its state up to five seconds late. It would forget
// the newest jobs, end those of them that run, and use their ids again. No agent can hide that, so Slurm first takes no
// jobs for longer than this. The next start opens the partition again.
func (site *batchSite) killController() {
	if site.system == sitetest.Slurm {
		site.cluster.Run("sh", "-c", "scontrol update PartitionName=main State=INACTIVE && sleep 10")
	}
	site.cluster.Kill(site.system.Controller)
	site.crashed = time.Now()
}

// endedByCrash reports whether HTCondor has ended an attempt because its schedd was killed. A shadow that notices
// this evicts its job. The job must get another attempt then.
func (site *batchSite) endedByCrash(a userapi.Attempt) bool {
	isOwnFailure := a.ExitCode != nil && (*a.ExitCode == 75 || *a.ExitCode == 99)
	return site.system == sitetest.HTCondor && a.Site == site.name && a.State == "failed" && !isOwnFailure &&
		a.Leased.Before(site.crashed) && a.Closed.After(site.crashed)
}

// isOrphanedShadow reports whether a process is HTCondor's own remnant of a killed schedd. It runs no code of a job, and
// the test's pool has no condor_master that would end it.
func isOrphanedShadow(pid string) bool {
	stat, _ := os.ReadFile(filepath.Join("/proc", pid, "stat"))
	fields := strings.Fields(string(stat))
	if len(fields) < 4 || fields[1] != "(condor_shadow)" {
		return false
	}
	parent, _ := os.ReadFile(filepath.Join("/proc", fields[3], "comm"))
	return string(parent) != "condor_schedd\n"
}

// checkNothingLeft returns an error if a site has open attempts, batch jobs, files of attempts, or processes of jobs.
func (s *federation) checkNothingLeft(t *testing.T, site *batchSite) error {
	t.Helper()
	list, err := s.operator(t).Sites(t.Context())
	if err != nil {
		return err
	}
	i := slices.IndexFunc(list.Sites, func(o userapi.Site) bool { return o.Name == site.name })
	if n := *list.Sites[i].Running; n > 0 {
		return fmt.Errorf("%d open attempts at %s", n, site.name)
	}

	if queue := site.cluster.Run(site.queue...); queue != "" {
		return fmt.Errorf("batch jobs at %s:\n%s", site.name, queue)
	}
	find := append(site.cluster.EnterAsAccount(), "find", site.work, "-maxdepth", "2", "-name", "meta")
	if left, err := exec.Command(find[0], find[1:]...).CombinedOutput(); err != nil || len(left) > 0 {
		return fmt.Errorf("folders of attempts at %s: %q %w", site.name, left, err)
	}
	daemons := strings.Fields("consort-agent " + site.daemons)
	for pid := range strings.FieldsSeq(s.hosts.Run("pids", fmt.Sprint(site.host))) {
		name, err := os.ReadFile(filepath.Join("/proc", pid, "comm"))
		if err == nil && !slices.Contains(daemons, strings.TrimSpace(string(name))) && !isOrphanedShadow(pid) {
			return fmt.Errorf("process %s at %s: %s", pid, site.name, name)
		}
	}
	return nil
}
