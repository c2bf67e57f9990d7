package worldtest

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"consort/agent/policy"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// serveToGuests starts a coordinator that allows guests, and a site that runs a code and may download from an archive.
func serveToGuests(t *testing.T, code, archive string, files map[string]string) *standalone {
	t.Helper()
	s := newStandalone(t, "", "", "anonymous = true")
	if err := os.Mkdir(filepath.Join(s.definitions, code), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		writeFile(t, filepath.Join(s.definitions, code, name), text)
	}

	allowed := allowAll()
	allowed.Allow = append(allowed.Allow, policy.Rule{Definition: code, Versions: []string{policy.AnyVersion}})
	allowed.Fetch.URLs = strings.Fields(archive)
	writePolicy(t, filepath.Join(s.agentDir(), "policy.toml"), allowed)
	s.coordinator.stop()
	s.startCoordinator(t, "")
	return s
}

// TestTaplint validates the service of a code. The validator is one for TAP, so it misses the field REQUEST in the job.
func TestTaplint(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "stilts")
	code := strings.NewReplacer(`"async"`, `"query"`, `"/bin/true"`, `"touch", "result.vot"`).Replace(query)
	s := serveToGuests(t, "query", "", map[string]string{"definition.toml": code})

	lint := stiltsCommand(t, "taplint", "tapurl="+s.url+"/vo/query", "stages=CPV AVV UWS", "report=EF")
	out, err := lint.CombinedOutput()
	if err != nil {
		t.Fatalf("taplint: %v: %s", err, out)
	}
	if !regexp.MustCompile(`(?s)Section CPV.*Section AVV.*Section UWS.*Totals:`).Match(out) {
		t.Errorf("got %s; want a report of three stages", out)
	}
	for _, finding := range regexp.MustCompile(`(?m)^[EF]-.*`).FindAllString(string(out), -1) {
		if !strings.HasPrefix(finding, "E-UWS-") || !strings.Contains(finding, "REQUEST") {
			t.Errorf("got %s; want no error but the one about REQUEST", finding)
		}
	}
}

// TestStiltsLogsIn runs jobs as Ada on a server that allows guests. STILTS sends her password only after a challenge.
func TestStiltsLogsIn(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "stilts")
	w := newClientWorld(t, true)
	read := func(path string, meanwhile func()) {
		t.Helper()
		var out strings.Builder
		stilts := stiltsCommand(t, "-Dstar.basicauth.user=ada", "-Dstar.basicauth.password="+adaPassword,
			"tpipe", "in="+w.URL+path, "ifmt=votable", "ofmt=csv")
		stilts.Stdout, stilts.Stderr = &out, &out
		if err := stilts.Start(); err != nil {
			t.Fatal(err)
		}
		meanwhile()
		if err := stilts.Wait(); err != nil || out.String() != "flux\n42\n" {
			t.Fatalf("%s: got %v and %q, want the table", path, err, out.String())
		}
	}
	jobs := func() []userapi.Summary {
		var list userapi.JobList
		w.JSON(coordtest.Operator, "/jobs", &list)
		return list.Jobs
	}
	complete := func(output coordtest.Output) func() {
		before := len(jobs())
		return func() {
			testenv.WaitFor(t, "STILTS has created a job", func() bool { return len(jobs()) > before })
			w.Site.TakeLease().Commit(siteapi.Facts{}, output)
		}
	}
	result := coordtest.Output{Output: "table", Path: "result.vot", Data: []byte(table)}

	read("/auth/sync/async", complete(result))
	read("/auth/vo/async/sync", complete(result))
	first := jobs()[0].ID
	read("/auth/sync/async/"+first+"?round=1", func() {})
	read("/auth/rest/async/"+first+"/results/result", func() {})

	// These requests name what only Ada may see, so they need no prefix.
	read("/sync/trial?data=consort:"+first+"/table", complete(coordtest.MainOutput(table)))
	w.Want(http.StatusNoContent, w.Do(coordtest.Request{
		Method: "PUT", Path: "/api/v1/access", Token: coordtest.Operator, Type: "application/json",
		Body: strings.NewReader(`{"kind":"definition","name":"async","users":["ada"]}`),
	}))
	w.Want(http.StatusNoContent, w.Do(coordtest.Request{
		Method: "PUT", Path: "/api/v1/definitions/async/sites/paris", Token: coordtest.Operator,
	}))
	read("/sync/async", complete(result))

	var owners []string
	for _, j := range jobs() {
		owners = append(owners, j.Owner)
	}
	if got := strings.Join(owners, ","); got != "ada,ada,ada,ada" {
		t.Errorf("the owners of the jobs are %q, want ada for each of 4", got)
	}
}

// TestCutoutWithPyvo runs the recipe of the manual at a real site, for a guest.
func TestCutoutWithPyvo(t *testing.T) {
	t.Parallel()
	python := testenv.Python(t)
	page, err := os.ReadFile(testenv.RepositoryPath("docs/authors/recipes.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, recipe, _ := strings.Cut(string(page), "## A cutout service")
	textAfter := func(command string) string {
		_, text, _ := strings.Cut(recipe, command+" <<'END'\n")
		text, _, _ = strings.Cut(text, "END\n")
		return text
	}

	image := filepath.Join(t.TempDir(), "field.fits")
	runPython(t, "-c", strings.Replace(textAfter("python3 -"), "field.fits", image, 1))
	archive := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id := r.FormValue("ID"); id != "ivo://archive.example/obs?17" {
			t.Errorf("the archive was asked for %q, want the identifier of the row", id)
		}
		http.ServeFile(w, r, image)
	}))
	t.Cleanup(archive.Close)

	here := strings.NewReplacer("https://archive.example", archive.URL, `"python3"`, `"`+python+`"`)
	s := serveToGuests(t, "cutout", archive.URL+"/", map[string]string{
		"definition.toml": here.Replace(textAfter("cutout/definition.toml")), "cutout.py": textAfter("cutout/cutout.py"),
	})
	if out := runPython(t, "testdata/soda.py", s.url, image, "fold", "periodogram", "probe"); out != "all is well\n" {
		t.Errorf("got %q, want that all is well", out)
	}
	if out := runPython(t, "testdata/soda_allsky.py", textAfter("cutout/cutout.py")); out != "all is well\n" {
		t.Errorf("unusual images: got %q, want that all is well", out)
	}
}
