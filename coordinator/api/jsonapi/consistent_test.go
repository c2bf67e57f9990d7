package jsonapi_test

import (
	"encoding/json"
	"sync"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// TestJobAndAttemptsAgree reads jobs while they get their lease. The first version of a job has no attempt.
func TestJobAndAttemptsAgree(t *testing.T) {
	testenv.Slow(t)
	n := coordtest.New(t, coordtest.WithTestDefinitions)
	site := n.AddSite("brest")
	for i := 0; i < 100 && !t.Failed(); i++ {
		path := "/api/v1/jobs/" + coordtest.JobID(n.Create("trial", "PHASE", "RUN"))
		var readers sync.WaitGroup
		for range 8 {
			readers.Go(func() {
				var j userapi.Job
				for len(j.Attempts) == 0 && !t.Failed() {
					err := json.Unmarshal([]byte(n.Get(path).Text()), &j)
					if err != nil || (j.Version == 1) != (len(j.Attempts) == 0) {
						t.Errorf("version %d has %d attempts; %v", j.Version, len(j.Attempts), err)
					}
				}
			})
		}
		site.TakeLease().Commit(siteapi.Facts{}, coordtest.MainOutput("x"))
		readers.Wait()
	}
}
