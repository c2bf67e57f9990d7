package attentiontest

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func withMetrics(c *coordinator.Config) { c.Metrics = "127.0.0.1:0" }

// What can be the matter with a simulated site.
const (
	healthy   = ""
	diskFull  = "disk full"
	noBatch   = "the batch system does not answer"
	drained   = "drained"
	badModule = "bad module"
	badNodes  = "bad nodes"
	slow      = "slow" // its jobs do not end
)

// site polls and runs jobs as an agent does.
type site struct {
	*coordtest.Site
	t     *testing.T
	wait  int // seconds for which a poll is held
	fault atomic.Value
	kept  []siteapi.AttemptInfo
	// kill returns when the site is silent. The test must call it before it ends.
	kill func()
}

func startSite(t *testing.T, n *coordtest.Node, name string, wait int, fault string) *site {
	s := &site{Site: n.AddSite(name), t: t, wait: wait}
	s.fault.Store(fault)
	s.start()
	return s
}

func (s *site) start() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	s.kill = func() { cancel(); <-done }
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			s.poll(ctx)
		}
	}()
}

func (s *site) poll(ctx context.Context) {
	r := s.PollRequest(2, s.wait, s.kept...)
	if problem := map[any]string{
		diskFull: siteapi.ProblemDiskFull, noBatch: noBatch, drained: siteapi.ProblemDrained + ": new disks",
	}[s.fault.Load()]; problem != "" {
		r.Drain, r.Problem = true, problem
	}
	var answer siteapi.PollResponse
	if status, e := s.Call(siteapi.PollPath, r, &answer); e != nil {
		s.t.Errorf("poll of %s: %d %s", s.Site.Site, status, e.Message)
	}
	for _, lease := range answer.Leases {
		if ctx.Err() != nil {
			return
		}
		s.Confirm(siteapi.AttemptRef{Job: lease.Job, Epoch: lease.Epoch})
		a := &coordtest.Attempt{Site: s.Site, Lease: lease}
		switch s.fault.Load() {
		case badModule:
			a.Fail(definition.ClassSiteTransient,
				siteapi.SoftwareFailure(s.Site.Site)+": the module <b>gcc/12</b>\ncannot be loaded", siteapi.Facts{})
		case badNodes:
			a.Fail(definition.ClassSiteTransient, "the machine that ran the job failed", siteapi.Facts{})
		case slow:
			a.Report("running")
			s.kept = append(s.kept, siteapi.AttemptInfo{Job: lease.Job, Epoch: lease.Epoch, Watching: true})
		default:
			a.Report("running")
			a.Commit(siteapi.Facts{}, coordtest.MainOutput("done"))
		}
	}
}

// send sends JSON as a user, and checks the status of the answer.
func send(t *testing.T, n *coordtest.Node, token, request string, status int, body any) string {
	t.Helper()
	data, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	method, path, _ := strings.Cut(request, " ")
	a := n.Do(coordtest.Request{
		Method: method, Path: "/api/v1" + path, Token: token, Type: "application/json", Body: bytes.NewReader(data),
	})
	if a.Status != status {
		t.Fatalf("%s: status %d, want %d: %s", request, a.Status, status, a.Text())
	}
	return a.Text()
}

func get(n *coordtest.Node, token, path string) *coordtest.Answer {
	return n.Do(coordtest.Request{Method: http.MethodGet, Path: path, Token: token})
}

// lines returns kind and site of what a user sees.
func lines(n *coordtest.Node, token string) string {
	var list userapi.AttentionList
	n.JSON(token, "/attention", &list)
	return summary(list.Attention)
}

func summary(lines []userapi.Attention) string {
	var all []string
	for _, line := range lines {
		all = append(all, strings.TrimSpace(line.Kind+" "+line.Site))
	}
	return strings.Join(all, ", ")
}

// scrape returns the values of Consort's metrics by their series.
func scrape(t *testing.T, n *coordtest.Node) map[string]float64 {
	t.Helper()
	values := map[string]float64{}
	for line := range strings.Lines(n.Get("http://" + n.Addresses().Metrics + "/metrics").Text()) {
		if i := strings.LastIndexByte(line, ' '); strings.HasPrefix(line, "consort_") {
			value, err := strconv.ParseFloat(strings.TrimSpace(line[i:]), 64)
			if err != nil {
				t.Fatal(err)
			}
			values[line[:i]] = value
		}
	}
	return values
}

// record is a list of texts for several goroutines. As a writer, it takes a log.
type record struct {
	mu    sync.Mutex
	texts []string
}

func (r *record) Write(text []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.texts = append(r.texts, string(text))
	return len(text), nil
}

// with returns the texts that contain a part.
func (r *record) with(part string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.texts), func(text string) bool { return !strings.Contains(text, part) })
}

func (r *record) asLog(c *coordinator.Config) { c.Logger = slog.New(slog.NewTextHandler(r, nil)) }
