package jsonapi_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

func TestDeleteJobs(t *testing.T) {
	w := coordtest.NewWorld(t)
	send := func(token, method, path string, body any) *coordtest.Answer {
		text, _ := json.Marshal(body)
		return w.Do(coordtest.Request{Method: method, Path: "/api/v1/jobs/" + path, Token: token,
			Type: "application/json", Body: strings.NewReader(string(text))})
	}
	create := func(token string) string { return coordtest.JobID(w.CreateAs(token, "probe")) }
	own, private, shared := create(coordtest.Alice), create(coordtest.Bob), create(coordtest.Bob)
	send(coordtest.Bob, http.MethodPatch, shared+"/sharing", userapi.ChangeSharing{AddUsers: []string{"alice"}})

	for _, step := range []struct {
		name   string
		jobs   []string
		status int
		answer string
	}{
		{"none", nil, http.StatusBadRequest, "1 to 1000"},
		{"too many", slices.Repeat([]string{own}, userapi.MaxDeletedJobs+1), http.StatusBadRequest, "1 to 1000"},
		{"one is only shared", []string{own, shared}, http.StatusForbidden, shared},
		{"twice, private and unknown", []string{own, own, private, "../x"}, http.StatusOK, `{"jobs":["` + own + `"]}`},
		{"repeated", []string{own}, http.StatusOK, `{"jobs":[]}`},
	} {
		a := send(coordtest.Alice, http.MethodPost, "delete", userapi.JobIDs{Jobs: step.jobs})
		if a.Status != step.status || !strings.Contains(a.Text(), step.answer) {
			t.Errorf("%s: %d %s", step.name, a.Status, a.Text())
		}
	}
	for job, status := range map[string]int{own: http.StatusNotFound, private: http.StatusOK, shared: http.StatusOK} {
		w.Want(status, w.GetAs(coordtest.Operator, "/api/v1/jobs/"+job))
	}
}
