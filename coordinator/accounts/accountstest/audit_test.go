package accountstest

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// TestAuditLog changes accounts and jobs over HTTP, and reads the log.
func TestAuditLog(t *testing.T) {
	w := coordtest.NewWorld(t)
	w.Want(201, send(w.Node, coordtest.Operator, "POST", "/users", userapi.SaveUser{Name: "carol"}))
	job := w.CreateAs(coordtest.Alice, "trial", "RUNID", "canary")
	w.Want(303, w.Do(coordtest.Request{Method: "DELETE", Path: job, Token: coordtest.Operator}))
	job = path.Base(job)

	var log userapi.AuditList
	w.JSON(coordtest.Operator, "/audit?limit=2", &log)
	var lines []string
	for _, e := range log.Entries {
		lines = append(lines, fmt.Sprint(e.By, " ", e.Action, " ", e.Kind, " ", e.Name, " ", e.User, " ", e.Client))
	}
	want := "operator delete job " + job + " alice 127.0.0.1\noperator create user carol carol 127.0.0.1"
	if got := strings.Join(lines, "\n"); got != want || log.Next == "" {
		t.Errorf("got %s\nwant %s", got, want)
	}
	w.JSON(coordtest.Operator, "/audit?cursor="+log.Next, &log)
	if len(log.Entries) == 0 || log.Entries[0].Name == "carol" {
		t.Errorf("second page: %+v", log)
	}

	for _, c := range []struct {
		token, query string
		status       int
	}{
		{coordtest.Alice, "", 403}, {coordtest.Alice, "?user=alice", 403}, {coordtest.Alice, "?logins=true", 200},
		{coordtest.Alice, "?logins=true&user=bob", 403}, {"", "?logins=true", 401}, {"", "", 401},
		{coordtest.Operator, "?cursor=x", 400}, {coordtest.Operator, "?limit=0", 400}, {coordtest.Operator, "?since=x", 400},
		{coordtest.Operator, "?logins=x", 400}, {coordtest.Operator, "?user=bob&logins=true&since=2026-01-01", 200},
	} {
		w.Want(c.status, w.Do(coordtest.Request{Path: "/api/v1/audit" + c.query, Token: c.token}))
	}
}
