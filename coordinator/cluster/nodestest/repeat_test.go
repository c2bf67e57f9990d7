package nodestest

import (
	"net/http"
	"testing"

	"consort/coordinator/coordtest"
)

func TestRequestRepeatedAtOtherNodes(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, c *coordtest.Node) {
		jobs := map[string]bool{}
		for _, n := range []*coordtest.Node{a, b, c} {
			n.Lead()
			r := coordtest.Form("/rest/trial")
			r.Token, r.Header = coordtest.Alice, http.Header{"Idempotency-Key": {"the same"}}
			answer := n.Do(r)
			if answer.Status != http.StatusSeeOther {
				t.Fatalf("%d %s", answer.Status, answer.Text())
			}
			jobs[coordtest.JobID(answer.Header.Get("Location"))] = true
		}
		if len(jobs) != 1 {
			t.Errorf("one request has made %d jobs", len(jobs))
		}
	})
}
