package worldtest

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"consort/cmd/consort/cli/move"
	"consort/shared/opus/opustest"
	"consort/shared/testenv"
)

// upgradeImportOfLists repairs what the release has imported from OPUS 1.0.1: one file of each input.
func upgradeImportOfLists(t *testing.T, release testenv.Release) {
	o := newObservatory(t, release)
	sample := opustest.NewListSample(t, t.TempDir(), "https://opus.example.org")
	runImport := func() (report move.Summary) {
		text := o.asOperator("opus", "import", sample.Folder, "--settings", sample.Settings, "--zone", "UTC", "-o", "json")
		o.must(json.Unmarshal([]byte(text), &report))
		return report
	}
	want := func(status int, path, text string) {
		t.Helper()
		got, body := opustest.Get(t, opustest.Ann, o.url+"/opus"+path)
		if got != status || !strings.Contains(body, text) {
			t.Errorf("%s: %d %.300q; want %d with %q", path, got, body, status, text)
		}
	}
	runImport()
	want(http.StatusNotFound, "/store?ID=a00002", "")

	o.coordinator.stop()
	o.programs, o.client = o.today, o.today.Consort
	o.startCoordinator(t, "")
	eventually(o, "the feature level is raised", func() error {
		_, err := o.run(operatorToken, "", "cluster", "upgrade")
		return err
	})
	if got, want := runImport().Jobs, (move.Counts{Replaced: 7, Kept: 2}); got != want {
		t.Errorf("the import after the upgrade has the jobs %+v; want %+v", got, want)
	}
	want(http.StatusOK, "/store?ID=a00002", "a.txt")
	want(http.StatusOK, "/uws/stack/b00004/parameters/frames", "f00002 f00001")
	want(http.StatusOK, "/uws/frame/b00005/stdout", "output of b00005")
	want(http.StatusOK, "/provsap?ID=b00007&DEPTH=ALL&RESPONSEFORMAT=PROV-N", `formerId="b00005"`)
	if got, want := runImport().Jobs, (move.Counts{Kept: 9}); got != want {
		t.Errorf("a further import has the jobs %+v; want %+v", got, want)
	}
}
