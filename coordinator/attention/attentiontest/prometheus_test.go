package attentiontest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"consort/agent"
	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// scenarios cause faults in federations of their own, and repair them.
var scenarios = map[string]struct {
	alarms []string
	run    func(*testing.T, *prometheus)
}{
	"sites": {[]string{"SiteDiskFull", "SiteRefusesJobs", "SiteFailsJobs", "MailFails"}, breakSites},
	"agent": {[]string{"AgentOutOfContact", "SiteOffline", "SiteSoftwareBroken"}, breakAgent},
	"nodes": {
		[]string{"NeedsAttention", "DiskFull", "CoordinatorDown", "NoLeader", "NodeUnfit", "FilesInDanger"}, breakNodes,
	},
	"upkeep": {[]string{"CertificateEnds", "BackupOld"}, neglectUpkeep},
}

// TestPrometheus sees each alarm of the packages fire and clear in a real Prometheus, and runs the queries of the
// dashboard. The rules are changed in one way: an alarm does not wait a minute.
func TestPrometheus(t *testing.T) {
	testenv.Need(t, "prometheus", "openssl", "/bin/bash")
	rules, err := os.ReadFile(rulesFile)
	check(t, err)
	var tested, all []string
	for name, scenario := range scenarios {
		tested = append(tested, scenario.alarms...)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := &prometheus{t: t, rules: strings.ReplaceAll(string(rules), "for: 1m", "for: 0s")}
			scenario.run(t, p)
			if !slices.Equal(slices.Sorted(slices.Values(p.cleared)), slices.Sorted(slices.Values(scenario.alarms))) {
				t.Errorf("these alarms fired and cleared: %v, want %v", p.cleared, scenario.alarms)
			}
		})
	}
	for _, found := range regexp.MustCompile(`alert: Consort(\w+)`).FindAllStringSubmatch(string(rules), -1) {
		all = append(all, found[1])
	}
	if slices.Sort(all); !slices.Equal(all, slices.Sorted(slices.Values(tested))) {
		t.Errorf("the file has the alarms %v, and the scenarios %v", all, tested)
	}
}

func breakSites(t *testing.T, p *prometheus) {
	mailAddress, repairMail := brokenMailServer(t)
	n := coordtest.New(t, coordtest.WithTestDefinitions, withMetrics, withMail(mailAddress))
	sites := map[string]*site{}
	for _, name := range []string{"valley", "plain", "ridge"} {
		sites[name] = startSite(t, n, name, 1, healthy)
		defer sites[name].kill()
	}
	_, err := n.API().Backup(t.Context(), io.Discard)
	check(t, err)
	p.start(n.Addresses().Metrics)
	p.wantQuiet()

	sites["valley"].fault.Store(diskFull)
	sites["plain"].fault.Store(noBatch)
	sites["ridge"].fault.Store(badNodes)
	send(t, n, coordtest.Operator, "PATCH /users/alice", http.StatusNoContent, map[string]any{"email": "alice@example.org"})
	noticed := coordtest.Form("/rest/strict", "PHASE", "RUN", userapi.SiteField, "ridge", "NOTIFY", "mail")
	noticed.Token = coordtest.Alice
	n.Do(noticed)
	n.Create("strict", "PHASE", "RUN", userapi.SiteField, "ridge")
	n.Create("strict", "PHASE", "RUN", userapi.SiteField, "ridge")
	p.fires("SiteDiskFull", `site="valley"`)
	p.fires("SiteRefusesJobs", `site="plain"`)
	p.fires("SiteFailsJobs", `site="ridge"`)
	p.fires("MailFails", "")
	p.runDashboard()

	repairMail()
	for _, s := range sites {
		s.fault.Store(healthy)
	}
	n.Create("strict", "PHASE", "RUN", userapi.SiteField, "ridge")
	p.allClear()
}

// brokenMailServer returns an address at which connections end at once, until the server is repaired.
func brokenMailServer(t *testing.T) (address string, repair func()) {
	server := testenv.NewMailServer(t, 0)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	var works atomic.Bool
	var relays sync.WaitGroup
	t.Cleanup(func() { l.Close(); relays.Wait() })
	relays.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			if works.Load() {
				if back, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", server.Port)); err == nil {
					relays.Go(func() { io.Copy(back, client); back.Close() })
					io.Copy(client, back)
				}
			}
			client.Close()
		}
	})
	return l.Addr().String(), func() { works.Store(true) }
}

const moduleCode = `format = 1
name = "fit"
version = "1"
title = "Fit"
retry = { max = 0 }
software = [{ name = "gcc" }]
[run]
command = ["/bin/sh", "-c", "echo 1 >answer.txt"]
[[output]]
name = "answer"
main = true
file = "answer.txt"
`

// breakAgent runs a real agent. Its module is a real one, too.
func breakAgent(t *testing.T, p *prometheus) {
	if _, err := os.Stat("/etc/profile.d/modules.sh"); err != nil {
		testenv.Skip(t, "needs the package environment-modules")
	}
	n := coordtest.New(t, withMetrics, func(c *coordinator.Config) {
		c.OfflineAfter = 2 * time.Second
		c.Definitions = []definitions.Folder{{
			Name: "test", FS: fstest.MapFS{"fit/definition.toml": {Data: []byte(moduleCode)}},
		}}
	})
	var invitation userapi.Invitation
	check(t, json.Unmarshal([]byte(send(t, n, coordtest.Operator, "POST /sites", http.StatusCreated,
		userapi.AddSite{Name: "island"})), &invitation))
	modules, exported := t.TempDir(), t.TempDir()
	enrolled, err := agent.Enrol(t.Context(), agent.EnrolConfig{
		Server: n.URL, Token: invitation.Token, Dir: t.TempDir(), Batch: agent.Batch{Sandbox: agent.SandboxNone},
	})
	check(t, err)
	check(t, os.WriteFile(enrolled.PolicyFile, fmt.Appendf(nil, `format = 1
modules_init = "/etc/profile.d/modules.sh"
software.gcc = { modules = ["gcc"], environment = { MODULEPATH = %q } }
allow = [{ definition = "fit", version = ["1"] }]
`, modules), 0o600))
	settings, err := os.ReadFile(enrolled.ConfigFile)
	check(t, err)
	check(t, os.WriteFile(enrolled.ConfigFile,
		fmt.Appendf(nil, "metrics_file = %q\n%s", filepath.Join(exported, "consort.prom"), settings), 0o600))
	run := func(server string) (stop func()) {
		cfg, err := agent.LoadConfig(enrolled.ConfigFile)
		check(t, err)
		cfg.Servers, cfg.Batch.Sandbox, cfg.MinFree = []string{server}, agent.SandboxNone, 1
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() {
			if err := agent.Run(ctx, cfg); err != nil && ctx.Err() == nil {
				t.Errorf("the agent has ended: %v", err)
			}
		})
		return func() { cancel(); running.Wait() }
	}
	p.start(n.Addresses().Metrics, serve(t, func(w http.ResponseWriter, _ *http.Request) {
		text, _ := os.ReadFile(filepath.Join(exported, "consort.prom")) // as the node exporter passes it on
		w.Write(text)
	}))

	stop := run("http://" + serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer func() { stop() }()
	p.fires("AgentOutOfContact", `site="island"`)
	p.fires("SiteOffline", `site="island"`)
	stop()
	stop = run(n.URL)
	n.Create("fit", "PHASE", "RUN")
	p.fires("SiteSoftwareBroken", `site="island"`)
	p.waitFor(`consort_agent_accepts_jobs == 1 and on (site) consort_agent_disk_free_bytes{folder="work"} > 0`, true)

	check(t, os.WriteFile(filepath.Join(modules, "gcc"), []byte("#%Module\n"), 0o600))
	job := n.Create("fit", "PHASE", "RUN")
	testenv.WaitFor(t, "the job completes", func() bool { return n.View(job).Phase == "COMPLETED" })
	p.allClear()
}

func serve(t *testing.T, handler http.HandlerFunc) (address string) {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func breakNodes(t *testing.T, p *prometheus) {
	var full atomic.Bool
	first := coordtest.New(t, coordtest.WithPeers, withMetrics)
	second := first.AddNode(withMetrics, func(c *coordinator.Config) {
		c.SpaceLimits.Statfs = func(string) (free, total int64, err error) {
			if full.Load() {
				return 2 << 30, 1 << 40, nil
			}
			return 1 << 40, 1 << 40, nil
		}
	})
	var current atomic.Pointer[coordtest.Node] // it has other ports after a restart
	current.Store(second)
	var stopped atomic.Bool
	p.start(first.Addresses().Metrics, serve(t, func(w http.ResponseWriter, _ *http.Request) {
		if !stopped.Load() {
			if answer, err := http.Get("http://" + current.Load().Addresses().Metrics + "/metrics"); err == nil {
				defer answer.Body.Close()
				io.Copy(w, answer.Body)
				return
			}
		}
		w.WriteHeader(http.StatusBadGateway)
	}))
	node := fmt.Sprintf("node=%q", second.Cluster().SeenBy)
	p.fires("NeedsAttention", `kind="voters"`)
	full.Store(true)
	p.fires("DiskFull", node)
	full.Store(false)

	stopped.Store(true)
	check(t, second.Stop(t.Context()))
	p.fires("CoordinatorDown", "")
	p.fires("NoLeader", "")
	p.fires("NodeUnfit", node)
	countFiles := func(safe bool) { // at once, and not within ten minutes
		testenv.WaitFor(t, "the files are counted", func() bool {
			files := first.Cluster().Files
			return files != nil && (files.Unsafe+files.Away+files.Lost == 0) == safe
		})
	}
	countFiles(false)
	p.fires("FilesInDanger", "")

	current.Store(coordtest.New(t, func(c *coordinator.Config) { *c = second.Config }))
	stopped.Store(false)
	first.AddNode()
	countFiles(true)
	p.allClear()
}

func neglectUpkeep(t *testing.T, p *prometheus) {
	dir, roots := t.TempDir(), x509.NewCertPool()
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	certify := func(days string) {
		out, err := exec.Command("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
			"-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1", "-days", days, "-out", cert, "-keyout", key,
		).CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		text, err := os.ReadFile(cert)
		check(t, err)
		roots.AppendCertsFromPEM(text)
	}
	certify("2")
	var ahead atomic.Int64
	n := coordtest.New(t, withMetrics, func(c *coordinator.Config) {
		c.TLSCert, c.TLSKey = cert, key
		c.WallClock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	n.URL = "https://" + n.Addresses().HTTP
	n.Client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: roots}
	backUp := func() {
		_, err := n.API().Backup(t.Context(), io.Discard)
		check(t, err)
	}
	p.start(n.Addresses().Metrics)
	p.fires("CertificateEnds", "")
	certify("90")

	backUp()
	for range 3 { // a jump by more than a day would need attention itself
		ahead.Add(int64(20 * time.Hour))
		n.Create("probe")
	}
	p.fires("BackupOld", "")
	backUp()
	p.allClear()
}

// prometheus is a real Prometheus with the rules of the packages.
type prometheus struct {
	t              *testing.T
	rules, url     string
	fired, cleared []string
}

// start starts it, and lets it scrape some addresses.
func (p *prometheus) start(targets ...string) {
	t, dir := p.t, p.t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "rules.yml"), []byte(p.rules), 0o600))
	check(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), fmt.Appendf(nil, `
global: {scrape_interval: 1s, evaluation_interval: 500ms}
rule_files: [rules.yml]
scrape_configs: [{job_name: consort, static_configs: [{targets: ["%s"]}]}]
`, strings.Join(targets, `", "`)), 0o600))
	log := new(record)
	cmd := exec.Command(testenv.Need(t, "prometheus")[0], "--config.file=prometheus.yml", "--storage.tsdb.path=data",
		"--web.listen-address=127.0.0.1:0")
	cmd.Dir, cmd.Stderr = dir, log
	check(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		if t.Failed() {
			t.Log(log.with(""))
		}
	})
	listening := regexp.MustCompile(`Listening on"? address=(\S+)\s(?s:.*)|$`)
	testenv.WaitFor(t, "Prometheus is ready", func() bool {
		text := strings.Join(log.with(""), "")
		p.url = "http://" + listening.FindStringSubmatch(text)[1]
		return p.url != "http://" && strings.Contains(text, "ready to receive web requests")
	})
}

// query returns the labels of the series that a query finds.
func (p *prometheus) query(expression string) (found []map[string]string) {
	p.t.Helper()
	response, err := http.PostForm(p.url+"/api/v1/query", url.Values{"query": {expression}})
	check(p.t, err)
	defer response.Body.Close()
	var answer struct {
		Error string
		Data  struct {
			Result []struct{ Metric map[string]string }
		}
	}
	check(p.t, json.NewDecoder(response.Body).Decode(&answer))
	if answer.Error != "" {
		p.t.Fatalf("%s: %s", expression, answer.Error)
	}
	for _, series := range answer.Data.Result {
		found = append(found, series.Metric)
	}
	return found
}

// waitFor waits until a query finds something, or nothing.
func (p *prometheus) waitFor(expression string, something bool) {
	p.t.Helper()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(2 * time.Minute); len(p.query(expression)) > 0 != something; <-tick.C {
		if time.Now().After(deadline) {
			p.t.Fatalf("%s: want results: %t; the alarms are %v", expression, something, p.query("ALERTS"))
		}
	}
}

func (p *prometheus) fires(alarm, labels string) {
	p.t.Helper()
	p.waitFor(fmt.Sprintf(`ALERTS{alertname="Consort%s",alertstate="firing",%s}`, alarm, labels), true)
	p.fired = append(p.fired, alarm)
}

// wantQuiet waits until all targets are scraped and no alarm fires. A failed scrape would also end the alarms.
func (p *prometheus) wantQuiet() {
	p.t.Helper()
	p.waitFor("absent(ALERTS) and on () absent(consort_attention) and on () min(up) == 1", true)
}

func (p *prometheus) allClear() {
	p.t.Helper()
	p.wantQuiet()
	p.cleared = p.fired
}

// runDashboard checks that each query of the dashboard finds something.
func (p *prometheus) runDashboard() {
	text, err := os.ReadFile("../../../scripts/packaging/grafana-dashboard.json")
	check(p.t, err)
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	check(p.t, json.Unmarshal(text, &dashboard))
	variables := strings.NewReplacer("$job", "consort", "$__rate_interval", "1m")
	queries := 0
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			p.waitFor(variables.Replace(target.Expr), true)
			queries++
		}
	}
	if want := strings.Count(string(text), `"expr"`); queries != want || want == 0 {
		p.t.Errorf("%d of %d queries were run", queries, want)
	}
	p.waitFor(string(regexp.MustCompile(`label_values\((\w+), job\)`).FindSubmatch(text)[1]), true)
}
