package web_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
)

func TestPlanAndAnnounce(t *testing.T) {
	w := coordtest.NewWorld(t)
	w.Site.Poll(4, 0)
	operator := coordtest.NewBrowser(t, w.Node).Login(coordtest.Operator)
	alice, visitor := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice), coordtest.NewBrowser(t, w.Node)
	alice.Open(http.StatusForbidden, "/site/paris")
	alice.Open(http.StatusForbidden, "/announcement")
	operator.Open(http.StatusNotFound, "/site/nowhere")

	wrong := manageWorld{w, operator}.tab("/site/paris").send(
		"do", "plan", "start", "2100-01-05T06:00", "end", "2100-01-04T06:00", "reason", "<new> disks")
	coordtest.CheckHas(t, w.Want(http.StatusBadRequest, wrong).Text(), `id="refusal-end"`, `value="&lt;new&gt; disks"`)
	operator.Submit("/site/paris", "do", "plan", "start", "2100-01-05T06:00", "end", "2100-01-05T18:00", "reason", "<new> disks")
	coordtest.CheckHas(t, alice.Open(200, "/sites"), "1 of 1 site takes jobs", "2100-01-05T06:00:00Z", "&lt;new&gt; disks")
	coordtest.CheckHas(t, alice.Open(200, "/codes/trial"), "the job would end before its planned downtime")

	manageWorld{w, operator}.save("/site/paris", "do", "cancel", "downtime", "2100-01-05T06:00:00")
	operator.Submit("/site/paris", "do", "drain", "message", "until Friday")
	coordtest.CheckHas(t, alice.Open(200, "/sites"), "0 of 1 site take", "Takes no jobs", "until Friday")
	manageWorld{w, operator}.save("/site/paris", "do", "resume")
	operator.Submit("/site/paris", "do", "plan", "end", "2100-01-05T18:00", "reason", "fire")
	coordtest.CheckHas(t, alice.Open(200, "/sites"), "0 of 1 site take", "In downtime", "Now, until")

	operator.Submit("/announcement", "text", "<b>Slow</b> today")
	for path, status := range map[string]int{"/": 200, "/login": 200, "/help": 200, "/codes/trial": 200, "/nothing": 404} {
		coordtest.CheckHas(t, visitor.Open(status, path), "&lt;b&gt;Slow&lt;/b&gt; today")
	}
	manageWorld{w, operator}.save("/announcement", "text", "")
	if strings.Contains(visitor.Open(200, "/"), "Slow") {
		t.Error("the announcement is shown after its removal")
	}
}

func TestManySites(t *testing.T) {
	w := coordtest.NewWorld(t)
	for i := range 13 {
		w.AddSite(fmt.Sprintf("site-%02d", i))
	}
	b := coordtest.NewBrowser(t, w.Node)
	for path, rows := range map[string]int{"/sites": 12, "/sites?from=site-11": 2, "/sites?q=SITE-0": 10, "/sites?q=rome": 0} {
		page := b.Open(200, path)
		coordtest.CheckHas(t, page, "0 of 14 sites take jobs")
		if got := strings.Count(page, ">Offline<"); got != rows {
			t.Errorf("%s has %d sites, want %d", path, got, rows)
		}
	}
	coordtest.CheckHas(t, b.Open(200, "/sites"), `href="/sites?from=site-11&amp;q=" rel="next"`)
}

// BenchmarkPages compares the page of the sites, with 2,000 of them, and the page of 50 jobs.
func BenchmarkPages(b *testing.B) {
	n := coordtest.New(b, func(c *coordinator.Config) { c.OfflineAfter = time.Hour })
	for i := range 2000 {
		n.AddSite(fmt.Sprintf("site-%04d", i)).Poll(4, 0)
	}
	for range 50 {
		n.Create("probe")
	}
	for name, r := range map[string]coordtest.Request{
		"jobs": {Path: "/jobs"}, "sites": {Path: "/sites"}, "sites for operators": {Path: "/sites", Token: coordtest.Operator},
	} {
		b.Run(name, func(b *testing.B) {
			for r.Method = http.MethodGet; b.Loop(); {
				if a := n.Do(r); a.Status != http.StatusOK {
					b.Fatalf("status %d, want 200", a.Status)
				}
			}
		})
	}
}
