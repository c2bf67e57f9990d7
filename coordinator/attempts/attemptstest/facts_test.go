package attemptstest

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// list returns a list with n equal elements.
func list[T any](n int, one T) []T {
	all := make([]T, n)
	for i := range all {
		all[i] = one
	}
	return all
}

// TestLongFacts: a job can end although its site has reported facts that are too long.
func TestLongFacts(t *testing.T) {
	n := coordtest.New(t)
	site := n.AddSite("paris")
	long := strings.Repeat("n", 50_000)
	short := long[:1000]
	for _, end := range []string{"abort", "delete", "archive"} {
		job := n.Create("probe", "PHASE", "RUN")
		a := site.TakeLease()
		for _, f := range []siteapi.Facts{
			{Node: long}, {BatchID: long}, {BatchSystem: long}, {Reason: long}, {Signal: long}, {Image: long}, {AgentVersion: long},
			{Software: list(60, siteapi.Software{Name: short, Version: short})},
			{Configs: list(60, siteapi.Config{Name: short, SHA256: short})},
			{Transfers: list(40, siteapi.Transfer{Name: short, Protocol: short, SHA256: short})},
			{Transfers: list(1000, siteapi.Transfer{})},
		} {
			if status, e := site.Call(a.Path()+"/report", siteapi.Report{State: "running", Facts: f}, nil); e != nil {
				t.Fatalf("%s: report: %d %+v", end, status, e)
			}
		}
		if end == "archive" {
			a.Fail("user", "no", siteapi.Facts{})
			n.Expire(job)
			testenv.WaitFor(t, "the job is archived", func() bool { return n.Get(job+"/phase").Text() == "ARCHIVED" })
			continue
		}
		r := coordtest.Form(job+"/phase", "PHASE", "ABORT")
		if end == "delete" {
			r = coordtest.Request{Method: http.MethodDelete, Path: job}
		}
		if answer := n.Do(r); answer.Status != http.StatusSeeOther {
			t.Errorf("%s: %d %s", end, answer.Status, answer.Text())
		}
	}
}

// TestImpossibleTimes: the provenance of a job can be read whatever times its site reports.
func TestImpossibleTimes(t *testing.T) {
	n := coordtest.New(t)
	site := n.AddSite("paris")
	future := time.Date(9999, 12, 31, 23, 0, 0, 0, time.FixedZone("", -23*3600)) // 10000 in UTC
	past := time.Date(1, 1, 1, 0, 0, 0, 0, time.FixedZone("", 23*3600))          // 0 in UTC
	for _, when := range []time.Time{future, past} {
		job := n.Create("probe", "PHASE", "RUN")
		a := site.TakeLease()
		a.Fail("user", "no", siteapi.Facts{
			Staged: when, Submitted: when, Started: when, Ended: when, Transfers: []siteapi.Transfer{{Name: "x", Start: when, End: when}},
		})
		for _, form := range []string{"provjson", "provxml", "provvot", "provsvg", "rocrate"} {
			if answer := n.Get(job + "/results/" + form); answer.Status != http.StatusOK {
				t.Errorf("%s: %s: %d %s", when, form, answer.Status, answer.Text())
			}
		}
	}
}
