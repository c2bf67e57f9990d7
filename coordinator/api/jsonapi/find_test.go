package jsonapi_test

import (
	"path"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// TestShortID: the beginning of an id finds also shared jobs and, for operators, those of all users.
func TestShortID(t *testing.T) {
	w := coordtest.NewWorld(t)
	job := path.Base(w.CreateAs(coordtest.Alice, "trial"))
	find := func(token, prefix string) string {
		t.Helper()
		c, err := userapi.New(userapi.Config{Server: w.URL, Token: token, HTTPClient: w.Client})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		id, err := c.FindID(t.Context(), prefix)
		if err != nil && !userapi.IsNotFound(err) {
			t.Fatal(err)
		}
		return id
	}
	check := func(bob string) {
		t.Helper()
		for _, prefix := range []string{job[:userapi.MinPrefix], job[:12]} {
			for token, want := range map[string]string{coordtest.Alice: job, coordtest.Operator: job, coordtest.Bob: bob} {
				if got := find(token, prefix); got != want {
					t.Errorf("%s finds %q for %s, want %q", token, got, prefix, want)
				}
			}
		}
	}
	check("")
	w.Want(204, w.Do(coordtest.Request{
		Method: "PATCH", Path: "/api/v1/jobs/" + job + "/sharing", Token: coordtest.Alice, Type: "application/json",
		Body: strings.NewReader(`{"addUsers":["bob"]}`),
	}))
	check(job)
}
