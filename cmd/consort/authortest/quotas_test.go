package authortest

import (
	"bytes"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func TestGroupWithPublicResults(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	isPublic := func(name string) bool {
		for _, g := range decode[[]userapi.Group](t, w.operator.ok("group ls -o json")) {
			if g.Name == name {
				return g.PublicResults
			}
		}
		return false
	}
	w.operator.ok("group add hess --public-results --max-duration 3h --max-core-hours 2.5")
	w.operator.ok("group set users --public-results")
	w.operator.ok("group set hess --share 2")
	if !isPublic("hess") || !isPublic("users") {
		t.Errorf("want public results for hess and users:\n%s", w.operator.ok("group ls"))
	}
	w.operator.want(0, "allowed", "group ls")
	w.operator.want(1, "cannot have public results", "group set anonymous --public-results")
	w.alice.want(6, "no right", "group set hess --public-results=false")

	w.operator.ok("group set hess --public-results=false")
	if isPublic("hess") {
		t.Error("hess has public results after --public-results=false")
	}
	for _, entry := range []string{"public results: true", "public results: false", "max duration: 3 h", "max core hours: 2.5"} {
		w.operator.want(0, entry, "audit -o json")
	}
}

func TestCommandsWithALongestRunLimit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.operator.ok("user set bob --max-jobs 1")
	w.bob.ok("sweep submit trial --name early --each number=1,2 --duration 2h")
	w.operator.ok("group set users --max-duration 10m --max-core-hours 100")
	first := w.Site.TakeLease()
	first.Commit(siteapi.Facts{}, coordtest.MainOutput("1"))
	second := w.Site.TakeLease()
	if second.RunLimitSeconds != 600 {
		t.Errorf("a later row of an older sweep has %d s, want 600 s", second.RunLimitSeconds)
	}
	second.Commit(siteapi.Facts{}, coordtest.MainOutput("2"))

	for _, line := range []string{
		"job submit trial --duration 11m", "job submit trial --duration 11m --dry-run",
		"sweep submit trial --name late --each number=1,2 --duration 11m",
	} {
		w.bob.want(1, "must be at most 10 m, the longest time limit for your account", line)
	}
	w.bob.want(0, "Time limit: 10 m; you may ask for at most 10 m.", "job submit trial --dry-run")
	w.bob.want(0, "10m, at most 10m for you (the code allows 2h)", "definition show trial")
	w.bob.want(0, "100 core hours for this month are left", "usage")

	lowered := w.bob.ok("job submit trial --draft")
	w.operator.ok("user set bob --max-duration none")
	again := decode[userapi.Job](t, w.bob.ok("job get -o json", w.bob.ok("job submit --like", lowered)))
	if again.RunLimitSeconds != 3600 {
		t.Errorf("without the limit, a job with a lowered default is repeated with %d s, want the default", again.RunLimitSeconds)
	}
}

func TestUsageOfACode(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.operator.ok("user set alice --role author:trial")
	facts := siteapi.Facts{Usage: &siteapi.Usage{WallSeconds: 3600}}
	w.bob.ok("job submit trial")
	w.Site.TakeLease().Fail("user", "wrong", facts)

	const method = "Energy is estimated"
	var messages bytes.Buffer
	_, table := w.alice.run(t.Context(), &messages, "usage --code trial")
	const want = "CODE JOBS ATTEMPTS FAILURES USERS CORE HOURS USED GPU HOURS ENERGY CO2E trial 1 1 1 1 1 unknown"
	if got := strings.Join(strings.Fields(table), " "); !strings.HasPrefix(got, want) || strings.Contains(messages.String(), method) {
		t.Errorf("got\n%s\n%s\nwant %q, and nothing about energy", table, &messages, want)
	}
	w.alice.want(0, "only by month", "usage --code trial --by site")

	w.Site.Energy = &siteapi.Energy{WattsPerCore: 10, PUE: 1.5, GramsPerKWh: 200}
	w.bob.ok("job submit trial")
	w.Site.TakeLease().Commit(facts, coordtest.MainOutput("42"))
	w.alice.want(0, method, "usage --code trial")
}
