package coordinator_test

import (
	"net/http"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

// TestMemoryCapHasEveryRoute fails for each route that TestMemoryCap neither covers nor excuses.
func TestMemoryCapHasEveryRoute(t *testing.T) {
	routes, err := coordtest.New(t).RouteList()
	if err != nil {
		t.Fatal(err)
	}

	exists := map[string]bool{}
	for _, r := range routes {
		if r.Method == http.MethodHead { // it has the handler of GET
			r.Method = http.MethodGet
		}
		exists[r.Method+" "+r.Path] = true
	}

	listed := testenv.MemoryCapRoutes(t)
	for route := range exists {
		if _, isListed := listed[route]; !isListed {
			t.Errorf("%s is missing in %s; cover it in TestMemoryCap, or say what limits its memory", route, testenv.MemoryCapFile)
		}
	}
	for route := range listed {
		if !exists[route] {
			t.Errorf("%s lists %s, which is not a route", testenv.MemoryCapFile, route)
		}
	}
}
