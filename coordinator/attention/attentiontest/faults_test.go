package attentiontest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/notify"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

const (
	rulesFile   = "../../../scripts/packaging/prometheus-rules.yml"
	scrapeEvery = 15 * time.Second
)

func newSimulated(t *testing.T, change ...func(*coordinator.Config)) *coordtest.Node {
	return coordtest.New(t, append(change, coordtest.InMemory, coordtest.WithTestDefinitions, withMetrics)...)
}

func wantLines(t *testing.T, n *coordtest.Node, token, want string) {
	t.Helper()
	if got := lines(n, token); got != want {
		t.Errorf("needs attention: %q, want %q", got, want)
	}
}

func makeSiteAdmin(t *testing.T, n *coordtest.Node, user, site string) {
	send(t, n, coordtest.Operator, "PATCH /users/"+user, http.StatusNoContent,
		map[string]any{"roles": []string{"site-admin:" + site}, "email": user + "@example.org"})
}

// TestThreeBadSites kills a site, fills the disk of another, and breaks a module at a third.
func TestThreeBadSites(t *testing.T) {
	var scrapes []map[string]float64 // of the five minutes after the faults
	coordtest.FakeTime(t, func(t *testing.T) {
		log := new(record)
		n := newSimulated(t, log.asLog)
		island := startSite(t, n, "island", 50, slow)
		stranded := n.Create("trial", "PHASE", "RUN")
		testenv.WaitFor(t, "a job runs at island", func() bool { return n.View(stranded).Phase == "EXECUTING" })
		valley, ridge := startSite(t, n, "valley", 50, healthy), startSite(t, n, "ridge", 50, healthy)
		defer func() { island.kill(); valley.kill(); ridge.kill() }()
		makeSiteAdmin(t, n, "bob", "valley")
		time.Sleep(2 * time.Minute)
		wantLines(t, n, coordtest.Operator, "")
		coordtest.CheckHas(t, get(n, coordtest.Operator, "/admin").Text(), "Everything works, but", "Online: 3",
			"No backup yet", "Checked, and no problem found: leader, nodes, disks", "certificates, sites")

		go island.kill() // its open poll still counts as a sign of life
		valley.fault.Store(diskFull)
		ridge.fault.Store(badModule)
		var jobs []string
		for i := range 5*time.Minute/scrapeEvery + 1 {
			scrapes = append(scrapes, scrape(t, n))
			switch i * scrapeEvery {
			case time.Minute:
				jobs = append(jobs, n.Create("trial", "PHASE", "RUN"), n.Create("trial", "PHASE", "RUN"))
			case time.Minute + scrapeEvery:
				defer startSite(t, n, "plateau", 50, healthy).kill()
				jobs = append(jobs, n.Create("trial", "PHASE", "RUN"), n.Create("trial", "PHASE", "RUN"))
			case 5 * time.Minute:
				continue
			}
			time.Sleep(scrapeEvery)
		}

		const all = "site-offline island, site-disk valley, site-software ridge"
		wantLines(t, n, coordtest.Operator, all)
		if status := n.Cluster(); summary(status.Attention) != all || len(status.Problems) > 0 {
			t.Errorf("the status has %+v and the problems of nodes %q", status.Attention, status.Problems)
		}
		coordtest.CheckHas(t, get(n, coordtest.Operator, "/admin").Text(), "3 things need your attention",
			"Site island has not answered for", "1 job was at the site", `href="/site/island"`,
			"The disk of site valley is full",
			"The software of trial is broken at site ridge", "the module &lt;b&gt;gcc/12&lt;/b&gt; cannot be loaded")
		for _, title := range []string{"site island has not", "the disk of site valley", "the software of trial"} {
			if got := log.with(`WARN msg="needs attention: ` + title); len(got) != 1 {
				t.Errorf("want one warning %q in the log, got %q", title, got)
			}
		}
		for _, job := range jobs {
			if j := n.View(job); j.Phase != "COMPLETED" || j.Attempts[len(j.Attempts)-1].Site != "plateau" {
				t.Errorf("a new job is %s after %+v, want COMPLETED at plateau", j.Phase, j.Attempts)
			}
		}
		if phase := n.View(stranded).Phase; phase != "EXECUTING" {
			t.Errorf("the job of the dead site is %s; it must wait for its site", phase)
		}
		metrics := scrape(t, n)
		for series, want := range map[string]float64{
			`consort_jobs{phase="COMPLETED"}`: 4, `consort_jobs{phase="EXECUTING"}`: 1, `consort_jobs{phase="QUEUED"}`: 0,
			`consort_sites{state="online"}`: 2, `consort_sites{state="offline"}`: 1, `consort_sites{state="blocked"}`: 1,
			`consort_attempts_total{outcome="committed"}`: 4, `consort_attention_lines{urgency="now"}`: 3,
			`consort_attempt_stage_seconds_count{stage="running"}`: 4,
		} {
			if got, found := metrics[series]; got != want || !found {
				t.Errorf("%s is %v, want %v", series, got, want)
			}
		}
		if got := metrics[`consort_attempt_failures_total{class="site-transient"}`]; got < 2 {
			t.Errorf("%v failures are counted, want at least 2", got)
		}

		wantLines(t, n, coordtest.Bob, "site-disk valley")
		if page := get(n, coordtest.Bob, "/admin").Text(); !strings.Contains(page, "valley") ||
			strings.Contains(page, "island") || strings.Contains(page, "Coordinators") {
			t.Errorf("the administrator of valley must see only that site:\n%s", page)
		}
		for _, path := range []string{"/admin", "/admin/live", "/api/v1/attention"} {
			if status := get(n, coordtest.Alice, path).Status; status != http.StatusForbidden {
				t.Errorf("an ordinary user gets %d for %s, want 403", status, path)
			}
		}

		island.start()
		valley.fault.Store(healthy)
		ridge.fault.Store(healthy)
		n.Create("trial", "PHASE", "RUN", userapi.SiteField, "ridge")
		time.Sleep(time.Minute)
		wantLines(t, n, coordtest.Operator, "")
	})
	t.Run("alarms", func(t *testing.T) {
		replay(t, scrapes, map[string]string{
			"ConsortSiteOffline": "island", "ConsortSiteDiskFull": "valley", "ConsortSiteSoftwareBroken": "ridge",
		})
	})
}

// replay lets Prometheus apply the unchanged rules to scrapes, and checks for which sites alarms fire at the last one.
func replay(t *testing.T, scrapes []map[string]float64, alarms map[string]string) {
	promtool := testenv.Need(t, "promtool")[0]
	type object = map[string]any
	var inputs, firing []object
	for series := range scrapes[len(scrapes)-1] {
		var values []string
		for _, scrape := range scrapes {
			text := "_"
			if value, found := scrape[series]; found {
				text = fmt.Sprintf("%f", value)
			}
			values = append(values, text)
		}
		inputs = append(inputs, object{"series": series, "values": strings.Join(values, " ")})
	}
	for alarm, site := range alarms {
		firing = append(firing, object{"labels": fmt.Sprintf("{alertname=%q, site=%q}", alarm, site), "value": 1})
	}
	rules, err := filepath.Abs(rulesFile)
	check(t, err)
	test, err := json.Marshal(object{ // JSON is YAML
		"rule_files": []string{rules}, "evaluation_interval": scrapeEvery.String(),
		"tests": []object{{"interval": scrapeEvery.String(), "input_series": inputs, "promql_expr_test": []object{{
			"expr":      `count by (alertname, site) (ALERTS{alertstate="firing"})`,
			"eval_time": (time.Duration(len(scrapes)-1) * scrapeEvery).String(), "exp_samples": firing,
		}}}},
	})
	check(t, err)
	file := filepath.Join(t.TempDir(), "test.yml")
	check(t, os.WriteFile(file, test, 0o600))
	if out, err := exec.Command(promtool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestQuietSites checks that sites need no attention if they are off on purpose, and that followers agree.
func TestQuietSites(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		nodes := coordtest.NewCluster(t, 3, coordtest.InMemory)
		n := nodes[0]
		for name, fault := range map[string]string{"maintained": drained, "closed": healthy, "revoked": healthy} {
			s := startSite(t, n, name, 1, fault)
			time.Sleep(time.Second)
			s.kill()
		}
		send(t, n, coordtest.Operator, "PUT /closed", http.StatusNoContent,
			userapi.Closed{Kind: "site", Name: "closed", Closed: true})
		send(t, n, coordtest.Operator, "DELETE /sites/revoked", http.StatusNoContent, nil)
		send(t, n, coordtest.Operator, "POST /sites", http.StatusCreated, userapi.AddSite{Name: "invited"})
		n.AddSite("never-started")
		wantLines(t, n, coordtest.Operator, "")
		time.Sleep(100 * time.Second)
		for _, n := range nodes {
			wantLines(t, n, coordtest.Operator, "site-offline never-started")
		}
	})
}

// TestManySites checks that neither the series nor the page grow with the number of dead sites.
func TestManySites(t *testing.T) {
	testenv.Slow(t)
	coordtest.FakeTime(t, func(t *testing.T) {
		n := newSimulated(t, new(record).asLog)
		const sites, named = 2000, 20
		series := map[int]int{}
		for i := 1; i <= sites; i++ {
			if n.AddSite(fmt.Sprint("site-", i)); i == 2*named || i == sites {
				time.Sleep(2 * time.Minute)
				for name := range scrape(t, n) {
					if !strings.HasPrefix(name, "consort_http_") { // these have a series for each route that was used
						series[i]++
					}
				}
			}
		}
		if series[sites] != series[2*named] || series[sites] > 300 {
			t.Errorf("series by the number of sites: %v; want the same, and at most 300", series)
		}
		metrics := scrape(t, n)
		others := metrics[`consort_attention{kind="site-offline",node="",site="(others)",urgency="now"}`]
		if offline := metrics[`consort_sites{state="offline"}`]; offline != sites || others != sites-named {
			t.Errorf("%v sites are offline, and %v of them are not named; want %d and %d", offline, others, sites, sites-named)
		}
		for path, want := range map[string]int{"/admin": 5, "/admin?all=1": sites} {
			if got := strings.Count(get(n, coordtest.Operator, path).Text(), "<h3>Site site-"); got != want {
				t.Errorf("%s has %d lines, want %d", path, got, want)
			}
		}
	})
}

// TestAlertsByWebhook checks who gets which lines, and how often.
func TestAlertsByWebhook(t *testing.T) {
	got, refusals := new(record), 1
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var event notify.AlertEvent
		body, _ := io.ReadAll(r.Body)
		if err := json.Unmarshal(body, &event); err != nil || event.Type != "attention.changed" ||
			r.Header.Get("Webhook-Signature") == "" {
			t.Errorf("not a signed alert: %s", body)
			return
		}
		if r.URL.Path == "/bob" && refusals > 0 {
			refusals--
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		fmt.Fprintf(got, "%s new: %s; over: %s", r.URL.Path, summary(event.Data.New), summary(event.Data.Over))
	}))
	defer receiver.Close()

	coordtest.FakeTime(t, func(t *testing.T) {
		n := newSimulated(t, func(c *coordinator.Config) { c.Webhooks.Local = true })
		valley, ridge := startSite(t, n, "valley", 20, diskFull), startSite(t, n, "ridge", 20, noBatch)
		defer func() { valley.kill(); ridge.kill() }()
		makeSiteAdmin(t, n, "bob", "valley")
		setAlerts := func(token, alerts string, status int) string {
			t.Helper()
			return send(t, n, token, "PUT /account/alerts", status, userapi.Alerts{Alerts: alerts})
		}
		for alerts, reason := range map[string]string{
			"": "missing", "pigeon": "mail, webhook or none", "mail": "no mail server", "webhook": "set-webhook",
		} {
			coordtest.CheckHas(t, setAlerts(coordtest.Operator, alerts, http.StatusBadRequest), reason)
		}
		for user, token := range map[string]string{"operator": coordtest.Operator, "bob": coordtest.Bob, "alice": coordtest.Alice} {
			send(t, n, token, "PUT /account/webhook", http.StatusOK, userapi.Webhook{URL: receiver.URL + "/" + user})
		}
		setAlerts(coordtest.Alice, "webhook", http.StatusForbidden)
		setAlerts(coordtest.Operator, "webhook", http.StatusNoContent)
		coordtest.NewBrowser(t, n).Login(coordtest.Bob).Submit("/admin/alerts", "alerts", "webhook", "was.alerts", "none")
		coordtest.CheckHas(t, get(n, coordtest.Bob, "/admin").Text(), `value="webhook" checked`)

		for range 15 { // a problem that comes and goes
			time.Sleep(2 * time.Minute)
			valley.fault.Store(healthy)
			time.Sleep(2 * time.Minute)
			valley.fault.Store(diskFull)
		}
		valley.fault.Store(healthy)
		time.Sleep(10 * time.Minute)
		setAlerts(coordtest.Operator, "none", http.StatusNoContent)
		ridge.fault.Store(healthy)
		time.Sleep(10 * time.Minute)
	})
	for user, want := range map[string]string{
		"/operator": "[/operator new: site-disk valley, site-blocked ridge; over:  /operator new: ; over: site-disk valley]",
		"/bob":      "[/bob new: site-disk valley; over:  /bob new: ; over: site-disk valley]",
		"/alice":    "[]",
	} {
		if got := fmt.Sprint(got.with(user)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func withMail(address string) func(*coordinator.Config) {
	return func(c *coordinator.Config) {
		c.Mail = &notify.Mail{Server: address, From: "consort@example.org", TLS: notify.TLSNone}
	}
}

func TestAlertsByMail(t *testing.T) {
	server := testenv.NewMailServer(t, 0)
	coordtest.FakeTime(t, func(t *testing.T) {
		n := newSimulated(t, withMail(fmt.Sprint("127.0.0.1:", server.Port)))
		valley := startSite(t, n, "valley", 20, diskFull)
		defer valley.kill()
		n.AddSite("island")
		makeSiteAdmin(t, n, "bob", "valley")
		send(t, n, coordtest.Bob, "PUT /account/alerts", http.StatusNoContent, userapi.Alerts{Alerts: "mail"})
		time.Sleep(20 * time.Minute)
		valley.fault.Store(healthy)
		time.Sleep(10 * time.Minute)
	})
	server.Stop()
	if len(server.Mails) != 2 {
		t.Fatalf("%d mails, want one at the start of the problem and one at its end", len(server.Mails))
	}
	for _, want := range [][2]string{
		{"Consort: the disk of site valley is full", "Do this now: At the site, free some space"},
		{"Consort: resolved: the disk of site valley is full", "Resolved:"},
	} {
		if m := <-server.Mails; m.Headers["Subject"] != want[0] || !strings.Contains(m.Body, want[1]) ||
			m.To[0] != "bob@example.org" || strings.Contains(m.Body, "island") {
			t.Errorf("mail %+v, want %q, and nothing about other sites", m, want)
		}
	}
}

// TestLinksOfLines checks that the pages and sections of the manual exist to which lines link.
func TestLinksOfLines(t *testing.T) {
	n := coordtest.New(t)
	files, err := filepath.Glob("../*.go")
	check(t, err)
	link := regexp.MustCompile(`help ?\+ ?"([^"]+)"|Link: +"(/help/[^"]+)"`)
	links := 0
	for _, file := range append(files, "../../attention.go", "../../cluster/problems.go", "../../notify/health.go") {
		source, err := os.ReadFile(file)
		check(t, err)
		for _, found := range link.FindAllStringSubmatch(string(source), -1) {
			path, section, _ := strings.Cut(cmp.Or(found[2], "/help/operators/troubleshooting#"+found[1]), "#")
			if a := n.Get(path); a.Status != http.StatusOK || section != "" && !strings.Contains(a.Text(), `id="`+section+`"`) {
				t.Errorf("%s links to %s#%s, which does not exist", file, path, section)
			}
			links++
		}
	}
	if links < 20 {
		t.Errorf("only %d links were found", links)
	}
}
