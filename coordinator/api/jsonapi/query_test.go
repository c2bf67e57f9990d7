package jsonapi_test

import (
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(testenv.MainInMemory(m), coordtest.KnownLeaks()...)
}

// TestQueries checks that wrong requests are refused, and that the message has the reason.
func TestQueries(t *testing.T) {
	n := coordtest.New(t)
	url := n.Create("probe")
	id := url[strings.LastIndexByte(url, '/')+1:]
	job := "/api/v1/jobs/" + id
	for _, c := range []struct {
		path   string
		status int
		text   string
	}{
		{"/api/v1/jobs?phase=PENDING&phase=ERROR&limit=1", 200, ""},
		{"/api/v1/jobs?cursor=zzz", 400, "cursor"},
		{"/api/v1/jobs?cursor=", 200, ""},
		{"/api/v1/jobs?limit=1&limit=2", 400, "limit is given more than once"},
		{"/api/v1/jobs?cursor=a&cursor=a", 400, "cursor is given more than once"},
		{"/api/v1/jobs?definition=probe&definition=many", 400, "definition is given more than once"},
		{"/api/v1/jobs?after=2020-01-01T00:00:00Z&after=2021-01-01T00:00:00Z", 400, "after is given more than once"},
		{"/api/v1/jobs?limit=0", 400, "limit"},
		{job + "/logs/stdout", 200, ""},
		{job + "/logs/stdin", 404, "the logs are stdout and stderr"},
		{job + "/logs/stdout?offset=0&offset=1", 400, "offset is given more than once"},
		{job + "/logs/stdout?offset=-1", 400, "offset"},
		{job + "/logs/stdout?wait=x", 400, "wait"},
		{job + "/provenance?format=n&format=json", 400, "format is given more than once"},
		{job + "/provenance?format=pdf", 400, "jsonld"},
		{"/api/v1/jobs/j" + strings.Repeat("0", 26), 404, "there is no such job"},
		{"/api/v1/jobs/nonsense", 404, "there is no such job"},
	} {
		a := n.Get(c.path)
		if a.Status != c.status || !strings.Contains(a.Text(), c.text) {
			t.Errorf("%s: %d %s, want %d %q", c.path, a.Status, a.Text(), c.status, c.text)
		}
	}
	// The answers for a deleted job, an unknown job and an invalid id are the same.
	if a := n.Do(coordtest.Request{Method: "DELETE", Path: url}); a.Status != 303 {
		t.Fatalf("delete: %d %s", a.Status, a.Text())
	}
	for _, surface := range []string{"/rest/probe/", "/api/v1/jobs/"} {
		want := n.Get(surface + "j" + strings.Repeat("0", 26))
		for _, other := range []string{id, "nonsense"} {
			a := n.Get(surface + other)
			if a.Status != 404 || !strings.Contains(a.Text(), "there is no such job") ||
				!strings.Contains(want.Text(), "there is no such job") {
				t.Errorf("%s%s: %d %s, want %s", surface, other, a.Status, a.Text(), want.Text())
			}
		}
	}
}

// TestJobFilters checks who finds which jobs by the filters of the list.
func TestJobFilters(t *testing.T) {
	w := coordtest.NewWorld(t)
	alice := coordtest.JobID(w.CreateAs(coordtest.Alice, "probe", "RUNID", "Crab nebula"))
	bob := coordtest.JobID(w.CreateAs(coordtest.Bob, "probe", "RUNID", "crab pulsar", "PHASE", "RUN"))
	w.TakeLeaseOf(bob)
	for _, c := range []struct {
		token, query string
		want         []string
	}{
		{coordtest.Alice, "search=crab", []string{alice}},
		{coordtest.Alice, "search=" + bob, nil},
		{coordtest.Alice, "owner=alice", []string{alice}},
		{coordtest.Alice, "owner=bob", nil},
		{coordtest.Alice, "owner=", []string{alice}},
		{coordtest.Operator, "search=CRAB", []string{bob, alice}},
		{coordtest.Operator, "search=crab&owner=alice", []string{alice}},
		{coordtest.Operator, "search=" + bob[:15], []string{bob}},
		{coordtest.Operator, "site=paris", []string{bob}},
		{coordtest.Operator, "site=lyon", nil},
		{"", "search=crab", nil},
	} {
		var list userapi.JobList
		w.JSON(c.token, "/jobs?"+c.query, &list)
		var got []string
		for _, j := range list.Jobs {
			got = append(got, j.ID)
		}
		slices.Sort(got)
		slices.Sort(c.want)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s %s: %v, want %v", c.token, c.query, got, c.want)
		}
	}
	w.Want(400, w.GetAs(coordtest.Alice, "/api/v1/jobs?search="+strings.Repeat("x", 300)))
}
