package nodestest

import (
	"net/http"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestSearchWithoutMarks: results count as clean only if the state has all marks that the site has made.
func TestSearchWithoutMarks(t *testing.T) {
	text := wordedCode + `parameter = [{ name = "pw", type = "string", secret = true }]`
	code := noError(definition.Load(fstest.MapFS{"definition.toml": {Data: []byte(text)}}, "."))
	clean := &siteapi.SecretSearch{Searched: []string{"pw"}}
	for name, c := range map[string]struct {
		search     *siteapi.SecretSearch
		isSearched bool
	}{
		"clean":     {clean, true},
		"no search": {nil, false},
		"lost mark": {&siteapi.SecretSearch{Searched: []string{"pw"}, Marked: 1}, false},
	} {
		t.Run(name, func(t *testing.T) {
			coordtest.FakeTime(t, func(t *testing.T) {
				w := &coordtest.World{T: t, Node: startWith(t, coordtest.NewConfig(t, simulated))}
				w.Site = w.AddSite("paris")
				noError(w.API().Publish(t.Context(), code, false))
				job := w.CreateAs(coordtest.Alice, "worded", "pw", "long enough", "PHASE", "RUN")
				w.TakeLeaseOf(job).Commit(siteapi.Facts{Secrets: c.search}, coordtest.MainOutput("x"))

				path := "/api/v1/provenance/study/jobs?secrets=true&id=" + coordtest.JobID(job)
				lines := w.Want(http.StatusOK, w.GetAs(coordtest.Alice, path)).Text()
				if got := strings.Contains(lines, `"searched":["pw"]`); got != c.isSearched {
					t.Errorf("the job counts as searched: %v, want %v:\n%s", got, c.isSearched, lines)
				}
			})
		})
	}
}
