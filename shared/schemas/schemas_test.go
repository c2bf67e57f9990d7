package schemas_test

import (
	"fmt"
	"strings"
	"testing"

	"consort/shared/schemas"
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

func TestValidateRefusesInvalidDocuments(t *testing.T) {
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
