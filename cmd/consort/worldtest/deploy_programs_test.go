package worldtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/auth"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// dev is a world that runs as "consort dev".
type dev struct {
	*world
	http, sftp string
	more       []string
	server     *process
	earlier    []*process
	enter      []string // beginning of its command line
}

// newDev starts "consort dev". If failpoint is not empty, the program kills itself there. more are further folders of
// job definitions.
func newDev(t *testing.T, failpoint string, more ...string) *dev {
	t.Helper()
	d := &dev{world: newWorld(t), http: testenv.ReserveAddress(t), sftp: testenv.ReserveAddress(t), more: more}
	d.world.start = func(t testing.TB) { d.launch(t, "") }
	d.world.stop = func(t testing.TB) { d.server.stop() }
	d.world.readLogs = func() string { return logsOf(d.earlier) }
	if i := slices.Index(more, pipeline); i >= 0 { // it gets a lock
		d.enter, d.more[i] = append([]string{"env"}, testenv.NeedChannel(t)...), t.TempDir()
		err := os.CopyFS(d.more[i], os.DirFS(pipeline))
		if err := errors.Join(err, os.RemoveAll(d.more[i]+"/source-catalogue/packages.lock")); err != nil {
			t.Fatal(err)
		}
	}
	d.launch(t, failpoint)
	return d
}

func (d *dev) launch(t testing.TB, failpoint string) {
	t.Helper()
	argv := []string{programs(t).Consort, "dev", "--data", filepath.Join(d.dir, "data"), "--http", d.http,
		"--sftp", d.sftp, "--log-level", "debug", "--publish",
		"--open"} // parallel tests run relays in this process, which makes it a guest
	for _, folder := range append([]string{d.definitions}, d.more...) {
		argv = append(argv, "--definitions", folder)
	}
	d.server = launch(t, failpoint, slices.Concat(d.enter, argv)...)
	d.earlier = append(d.earlier, d.server)
	ready := d.server.waitReady()
	d.url, d.http, d.sftp = ready["http"], strings.TrimPrefix(ready["http"], "http://"), ready["sftp"]
}

func logsOf(all []*process) string {
	var text strings.Builder
	for _, p := range all {
		text.WriteString(p.out.String() + p.log.String())
	}
	return text.String()
}

// Tokens of the standalone coordinator.
const (
	aliceToken    = "alice-token"
	bobToken      = "bob-token"
	operatorToken = "operator-token"
)

// standalone is a world that runs as two programs: "consort coordinator" and "consort-agent".
type standalone struct {
	*world
	programs           testenv.Programs
	http, sftp         string
	config             string   // more lines for coordinator.toml
	enter              []string // beginning of the coordinator's command line, to run it in another network
	coordinator, agent *process
	earlier            []*process
}

// newStandalone starts both programs. If a failpoint is not empty, the program kills itself there. config are more lines
// for coordinator.toml.
func newStandalone(t *testing.T, coordinatorPoint, agentPoint string, config ...string) *standalone {
	t.Helper()
	s := &standalone{
		world: newWorld(t), programs: programs(t), http: testenv.ReserveAddress(t), sftp: testenv.ReserveAddress(t),
		config: strings.Join(config, "\n"),
	}
	s.token = aliceToken
	s.world.start = func(t testing.TB) {
		s.startCoordinator(t, "")
		s.startAgent(t, "")
	}
	s.world.stop = func(testing.TB) {
		s.agent.stop()
		s.coordinator.stop()
	}
	s.world.readLogs = func() string { return logsOf(s.earlier) }
	s.startCoordinator(t, coordinatorPoint)
	s.enrol(t)
	s.startAgent(t, agentPoint)
	return s
}

func (s *standalone) startCoordinator(t testing.TB, failpoint string, flags ...string) {
	t.Helper()
	s.launchCoordinator(t, failpoint, flags...)
	ready := s.coordinator.waitReady()
	s.url, s.http, s.sftp = ready["http"], strings.TrimPrefix(ready["http"], "http://"), ready["sftp"]
}

// launchCoordinator does not wait until the coordinator is ready.
func (s *standalone) launchCoordinator(t testing.TB, failpoint string, flags ...string) {
	t.Helper()
	config := filepath.Join(s.dir, "coordinator.toml")
	writeFile(t, config, fmt.Sprintf(`data = "coordinator"
http = %q
sftp = %q
examples = true
definitions = ["definitions"]
%s
[[token]]
name = "alice"
sha256 = %q

[[token]]
name = "bob"
sha256 = %q

[[token]]
name = "operator"
sha256 = %q
operator = true
`, s.http, s.sftp, s.config, auth.HashToken(aliceToken), auth.HashToken(bobToken), auth.HashToken(operatorToken)))
	argv := []string{s.programs.Consort, "coordinator", "--config", config, "--log-level", "debug"}
	s.coordinator = launch(t, failpoint, slices.Concat(s.enter, argv, flags)...)
	s.coordinator.name = "coordinator"
	s.earlier = append(s.earlier, s.coordinator)
}

func (s *standalone) agentDir() string { return filepath.Join(s.dir, "agent") }

// operator returns a client with the rights of an operator.
func (s *standalone) operator(t testing.TB) *userapi.Client {
	t.Helper()
	client, err := userapi.New(userapi.Config{Server: s.url, Token: operatorToken, HTTPClient: s.world.http})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func (s *standalone) enrol(t testing.TB) {
	t.Helper()
	invitation, err := s.operator(t).AddSite(t.Context(), userapi.AddSite{Name: "observatory"})
	if err != nil {
		t.Fatalf("add the site: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, s.programs.Agent, "enroll", "--server", s.url, "--token-file", "-",
		"--batch", "local", "--dir", s.agentDir(), "--slots", fmt.Sprint(slots))
	cmd.Stdin = strings.NewReader(invitation.Token + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("enroll: %v\n%s", err, out)
	}
	writePolicy(t, filepath.Join(s.agentDir(), "policy.toml"), allowAll())
	config := filepath.Join(s.agentDir(), "agent.toml")
	text, err := os.ReadFile(config)
	if err != nil {
		t.Fatal(err)
	}
	line := fmt.Sprintf("slots = %d\n", slots)
	if !strings.Contains(string(text), line) {
		t.Fatalf("agent.toml has no line %q:\n%s", line, text)
	}
	writeFile(t, config, strings.Replace(string(text), line, line+fmt.Sprintf("cores = %d\n", slots), 1))
}

func (s *standalone) startAgent(t testing.TB, failpoint string) {
	t.Helper()
	s.agent = launch(t, failpoint, s.programs.Agent, "run", "--config", filepath.Join(s.agentDir(), "agent.toml"),
		"--log-level", "debug")
	s.earlier = append(s.earlier, s.agent)
}
