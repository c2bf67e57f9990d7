package worldtest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pelletier/go-toml/v2"

	"consort/agent"
	"consort/agent/batch/slurm"
	"consort/agent/batch/slurm/slurmtest"
	"consort/agent/policy"
	"consort/coordinator"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/examples"
	"consort/shared/atomicfile"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// slots is the number of jobs that the site runs at the same time.
const slots = 4

// inProcess is a world that runs in the process of the test.
type inProcess struct {
	*world
	log    output
	cfg    coordinator.Config
	server *coordinator.Server
	cancel context.CancelFunc
	ended  chan error
}

func newInProcess(t *testing.T) *world {
	t.Helper()
	return newSite(t, agent.EnrolConfig{Batch: agent.Batch{Slots: slots, Cores: slots}})
}

// newSite starts a coordinator and a site. The caller chooses the batch system of the site, and its work folder.
func newSite(t *testing.T, site agent.EnrolConfig) *world {
	t.Helper()
	p := &inProcess{world: newWorld(t)}
	p.cfg = coordinator.Config{
		Dir: filepath.Join(p.dir, "coordinator"), HTTP: testenv.ReserveAddress(t), SFTP: testenv.ReserveAddress(t),
		Definitions: []definitions.Folder{{Name: "examples", FS: examples.FS},
			{Name: p.definitions, FS: os.DirFS(p.definitions)}}, LocalOnly: true,
		Auth:    auth.Config{Anonymous: true, AnonymousOperator: true, AnonymousAuthor: true},
		Version: "test", ReportTime: time.Nanosecond,
		Logger: slog.New(slog.NewTextHandler(&p.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	p.world.start, p.world.stop, p.world.readLogs = p.start, p.stop, p.log.String
	t.Cleanup(func() {
		p.stop(t)
		if t.Failed() {
			t.Logf("log:\n%s", p.log.end())
		}
	})
	p.startCoordinator(t)
	p.enrol(t, site)
	p.startAgent(t)
	return p.world
}

func (p *inProcess) startCoordinator(t testing.TB) {
	t.Helper()
	server, err := coordinator.Start(t.Context(), p.cfg)
	if err != nil {
		t.Fatalf("start the coordinator: %v", err)
	}
	p.server = server
	a := server.Addresses()
	p.cfg.HTTP, p.cfg.SFTP, p.url = a.HTTP, a.SFTP, "http://"+a.HTTP
}

func (p *inProcess) enrol(t testing.TB, site agent.EnrolConfig) {
	t.Helper()
	client, err := userapi.New(userapi.Config{Server: p.url, HTTPClient: p.http})
	if err != nil {
		t.Fatal(err)
	}
	invitation, err := client.AddSite(t.Context(), userapi.AddSite{Name: "here"})
	if err != nil {
		t.Fatalf("add the site: %v", err)
	}
	site.Server, site.Token, site.Dir, site.Version = p.url, invitation.Token, filepath.Join(p.dir, "agent"), "test"
	all := allowAll()
	all.Energy = siteEnergy
	writePolicy(t, enrolAgent(t, site), all)
}

// slurmBatch returns the settings of an agent that uses a cluster.
func slurmBatch(cluster *slurmtest.Cluster) agent.Batch {
	environment := map[string]string{"SLURM_CONF": cluster.ConfFile}
	return agent.Batch{System: "slurm", Slurm: slurm.Settings{Environment: environment}}
}

// enrolAgent enrols a site, and adds the variables for Slurm's commands to its agent.toml.
func enrolAgent(t testing.TB, site agent.EnrolConfig) (policyFile string) {
	t.Helper()
	done, err := agent.Enrol(t.Context(), site)
	if err != nil {
		t.Fatalf("enrol: %v", err)
	}

	for name, value := range site.Batch.Slurm.Environment {
		addToTable(t, filepath.Join(site.Dir, "agent.toml"), "[batch]", fmt.Sprintf("environment.%s = %q", name, value))
	}
	return done.PolicyFile
}

// writePolicy replaces the policy of a site.
func writePolicy(t testing.TB, path string, p *policy.Policy) {
	t.Helper()
	text, err := toml.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.Write(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// allowAll returns a policy that allows all versions of all definitions of the tests.
func allowAll() *policy.Policy {
	p := &policy.Policy{Format: policy.Format}
	for _, name := range []string{
		"periodogram", "fold", "probe", "many", "work", "tree", "flaky", "secret", "gpu", "mpi", "files", "kinds",
		"versions", "hungry", "steps", "count",
	} {
		p.Allow = append(p.Allow, policy.Rule{Definition: name, Versions: []string{policy.AnyVersion}})
	}
	return p
}

func (p *inProcess) startAgent(t testing.TB) {
	t.Helper()
	cfg, err := agent.LoadConfig(filepath.Join(p.dir, "agent", "agent.toml"))
	if err != nil {
		t.Fatal(err)
	}
	cfg.Version, cfg.Logger = "test", p.cfg.Logger
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel, p.ended = cancel, make(chan error, 1)
	go func() { p.ended <- agent.Run(ctx, cfg) }()
}

func (p *inProcess) start(t testing.TB) {
	t.Helper()
	p.startCoordinator(t)
	p.startAgent(t)
}

func (p *inProcess) stop(t testing.TB) {
	t.Helper()
	var err error
	if p.cancel != nil {
		p.cancel()
		err = <-p.ended
		p.cancel = nil
	}
	if p.server != nil {
		ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
		defer cancel()
		err = errors.Join(err, p.server.Stop(ctx))
		p.server = nil
	}
	if err != nil {
		t.Errorf("stop: %v", err)
	}
}
