package coordinator_test

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/openid"
	"consort/coordinator/openid/openidtest"
)

// TestPostRoutesOfPages keeps the list from which the browser test of forms takes its routes.
func TestPostRoutesOfPages(t *testing.T) {
	provider := openidtest.New(t)
	routes, err := coordtest.New(t, func(c *coordinator.Config) {
		c.OpenID = []openid.Config{{Issuer: provider.URL, ClientID: "consort"}}
	}).PageRoutes()
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, r := range routes {
		if r.Method == http.MethodPost {
			paths = append(paths, r.Path+"\n")
		}
	}
	slices.Sort(paths)

	const file = "../scripts/browser/post-routes.txt"
	got, err := os.ReadFile(file)
	if want := strings.Join(paths, ""); err != nil || string(got) != want {
		t.Errorf("%s is out of date (%v). Each route needs a sample in formsamples.mjs. Want:\n%s", file, err, want)
	}
}
