// Package schemas checks documents against the schemas of the standards that Consort writes, without a network. Only
// tests import it.
//
// Other people wrote these schemas, so they are not in the repository. CONSORT_SCHEMAS names their directory, and
// docs/developers/testing.md lists their sources.
package schemas

import (
	"os"
	"path/filepath"
	"testing"

	"consort/shared/testenv"
)

// Variable names the directory of the schemas. A relative path starts at the top of the repository.
const Variable = "CONSORT_SCHEMAS"

// XML schemas for Validate.
const (
	UWS     = "UWS-v1.1.xsd"
	VOTable = "VOTable.xsd"
	ProvXML = "prov.xsd"
)

// Files are the files that the directory must contain.
var Files = []string{
	UWS, VOTable, ProvXML,
	"prov-core.xsd", "prov-dictionary.xsd", "prov-links.xsd", "xml.xsd",
	"prov-json.schema.json", "prov-jsonld.schema.json", "prov-jsonld-context.jsonld",
	"Provenance-v1.0.vo-dml.xml",
	"ro-crate-1.1-context.jsonld",
}

// Dir returns the directory of the schemas. The test fails if one of Files is missing there. If Variable is not set,
// Dir logs that and returns "": the caller leaves out the validation, and continues.
func Dir(t testing.TB) string {
	t.Helper()
	dir := os.Getenv(Variable)
	if dir == "" {
		t.Logf("validation against schemas is skipped: %s is not set; see docs/developers/testing.md", Variable)
		return ""
	}
	if !filepath.IsAbs(dir) {
		dir = testenv.RepositoryPath(dir)
	}

	requireFiles(t, dir, Files...)
	return dir
}

// Need is Dir for a test that does nothing but validate. If Variable is not set, the test is skipped, even with
// CONSORT_REQUIRE_ALL.
func Need(t testing.TB) string {
	t.Helper()
	dir := Dir(t)
	if dir == "" {
		t.SkipNow()
	}
	return dir
}

// requireFiles also tells Go's test cache about files that only other programs read.
func requireFiles(t testing.TB, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Fatalf("a file for validation is missing: %v; see %s in docs/developers/testing.md", err, Variable)
		}
	}
}
