package schemas_test

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/schemas"
	"consort/shared/testenv"
)

func TestValidateAcceptsMinimalDocuments(t *testing.T) {
	schemas.Validate(t, schemas.UWS, []byte(`<jobs xmlns="http://www.ivoa.net/xml/UWS/v1.0" version="1.1"/>`))
	schemas.Validate(t, schemas.VOTable,
		[]byte(`<VOTABLE xmlns="http://www.ivoa.net/xml/VOTable/v1.3" version="1.4"><RESOURCE/></VOTABLE>`))
	schemas.Validate(t, schemas.ProvXML, []byte(`<prov:document xmlns:prov="http://www.w3.org/ns/prov#"/>`))
}

// recorder records a failure without failing the test.
type recorder struct {
	testing.TB
	failed  bool
	message string
}

func (r *recorder) Errorf(format string, args ...any) {
	r.failed, r.message = true, fmt.Sprintf(format, args...)
}

func (r *recorder) Fatalf(format string, args ...any) { r.Errorf(format, args...) }

func (r *recorder) Logf(format string, args ...any) { r.message = fmt.Sprintf(format, args...) }

func TestSchemasAreOptional(t *testing.T) {
	t.Setenv(schemas.Variable, "")
	t.Setenv("CONSORT_REQUIRE_ALL", "1")

	rec := &recorder{TB: t}
	dir := schemas.Dir(rec)
	if dir != "" || rec.failed || !strings.Contains(rec.message, schemas.Variable) {
		t.Errorf("got the directory %q, failure %v and %q; want only a message about the variable", dir, rec.failed, rec.message)
	}
}

func TestIncompleteDirectoryFails(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(schemas.Variable, dir)
	if err := os.WriteFile(filepath.Join(dir, schemas.UWS), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	rec := &recorder{TB: t}
	schemas.Dir(rec)
	if !rec.failed || !strings.Contains(rec.message, dir) {
		t.Errorf("got failure %v and %q; want a failure that names a missing file", rec.failed, rec.message)
	}
}

func TestManualListsEveryFile(t *testing.T) {
	page, err := os.ReadFile(testenv.RepositoryPath("docs/developers/testing.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range schemas.Files {
		if !strings.Contains(string(page), path.Base(name)+"`") {
			t.Errorf("testing.md does not list %s; want its source and version", name)
		}
	}
}

func TestValidateRefusesInvalidDocuments(t *testing.T) {
	schemas.Need(t)
	rec := &recorder{TB: t}
	schemas.Validate(rec, schemas.UWS, []byte(`<jobs xmlns="http://www.ivoa.net/xml/UWS/v1.0"><job/></jobs>`))
	if !rec.failed {
		t.Error("an invalid document passed")
	}
}

func TestLintRefusesWrongCell(t *testing.T) {
	rec := &recorder{TB: t}
	schemas.LintVOTables(rec, []byte(`<VOTABLE xmlns="http://www.ivoa.net/xml/VOTable/v1.3" version="1.4"><RESOURCE><TABLE>
		<FIELD name="n" datatype="int"/><DATA><TABLEDATA><TR><TD>one</TD></TR></TABLEDATA></DATA></TABLE></RESOURCE></VOTABLE>`))
	if !strings.Contains(rec.message, "ERROR") || !strings.Contains(rec.message, "one") {
		t.Errorf("the failure is %q, want votlint's error about the cell", rec.message)
	}
}
