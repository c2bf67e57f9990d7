package worldtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// archiveLinks is the answer of an archive's DataLink service. The placeholder is a descriptor of Consort.
const archiveLinks = `<?xml version="1.0"?>
<VOTABLE version="1.4" xmlns="http://www.ivoa.net/xml/VOTable/v1.3"><RESOURCE type="results">
<INFO name="QUERY_STATUS" value="OK"/><TABLE>
<FIELD name="ID" ID="ID" datatype="char" arraysize="*" ucd="meta.id;meta.main"/>
<FIELD name="access_url" datatype="char" arraysize="*" ucd="meta.ref.url"/>
<FIELD name="service_def" datatype="char" arraysize="*" ucd="meta.ref"/>
<FIELD name="error_message" datatype="char" arraysize="*" ucd="meta.code.error"/>
<FIELD name="description" datatype="char" arraysize="*" ucd="meta.note"/>
<FIELD name="semantics" datatype="char" arraysize="*" ucd="meta.code"/>
<FIELD name="content_type" datatype="char" arraysize="*" ucd="meta.code.mime"/>
<FIELD name="content_length" datatype="long" unit="byte" ucd="phys.size;meta.file"/>
<DATA><TABLEDATA><TR><TD>ivo://archive.example/obs?17</TD><TD/><TD>consort-cutout</TD><TD/><TD>Cutout</TD><TD>#proc</TD>
<TD>text/html</TD><TD/></TR></TABLEDATA></DATA></TABLE></RESOURCE>
<RESOURCE type="meta"%s`

// TestDataLink follows descriptors with pyvo to the filled form, and checks them with STILTS.
func TestDataLink(t *testing.T) {
	t.Parallel()
	testenv.Python(t)
	testenv.Need(t, "stilts")
	w := coordtest.NewWorld(t, coordtest.WithCutout)
	job := runOneRow(w)
	read := func(path string) string { return w.Want(http.StatusOK, w.GetAs(coordtest.Alice, path)).Text() }
	_, descriptor, _ := strings.Cut(read("/descriptor/cutout?image=ID"), `<RESOURCE type="meta"`)

	browser := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	for name, c := range map[string]struct {
		table string
		lint  []string
		forms map[string][]string // by the code and first column of a descriptor: what the form has
	}{
		"archive": {fmt.Sprintf(archiveLinks, descriptor), []string{"datalinklint", "report=EWF"}, map[string][]string{
			"cutout:ID": {`name="image.id" value="ivo://archive.example/obs?17"`, `name="title" value="untitled"`,
				`name="radius" value="1.5"`, `name="number" value="1"`},
		}},
		"files": {read("/rest/trial/" + job + "/results/files"), []string{"votlint"}, map[string][]string{
			"strict:url": {`value="consort:` + job + `/files/out/a b.dat"`},
		}},
		"sweep": {read("/api/v1/sweeps/scan/table?format=vot"), []string{"votlint"}, map[string][]string{
			"trial:job":         {`name="number" value="7"`, `name="text" value="fixed"`},
			"cutout:answer_url": {`name="notes.ref" value="consort:` + job + `/answer"`, `name="number" value="7"`},
		}},
	} {
		file := filepath.Join(t.TempDir(), name+".vot")
		writeFile(t, file, c.table)
		out, err := stiltsCommand(t, append(c.lint, "votable="+file)...).CombinedOutput()
		if found := strings.TrimSpace(string(out)); err != nil || found != "" && !strings.HasSuffix(found, noProblems) {
			t.Errorf("%s of %s: %v; want no findings:\n%s", c.lint[0], name, err, out)
		}

		args := []string{"testdata/datalink.py", file}
		for service := range c.forms {
			args = append(args, service)
		}
		addresses := strings.Fields(runPython(t, args...))
		for i, service := range args[2:] {
			coordtest.CheckHas(t, browser.Open(http.StatusOK, addresses[i]), c.forms[service]...)
		}
	}

	var list userapi.JobList
	if w.JSON(coordtest.Alice, "/jobs?definition=cutout", &list); len(list.Jobs) != 0 {
		t.Errorf("opening the forms has made %d jobs, want none", len(list.Jobs))
	}
}

// noProblems is the last line of datalinklint.
const noProblems = "Totals: Errors: 0; Warnings: 0; Failures: 0"

// runOneRow completes the sweep scan of alice, and returns the job of its only row.
func runOneRow(w *coordtest.World) (job string) {
	body, _ := json.Marshal(userapi.SubmitSweep{
		Name: "scan", Definition: "trial", Values: map[string][]string{"text": {"fixed"}},
		Each: []userapi.Each{{Name: "number", Text: "7"}},
	})
	w.Want(http.StatusCreated, w.Do(coordtest.Request{
		Method: "POST", Path: "/api/v1/sweeps", Token: coordtest.Alice, Type: "application/json",
		Body: strings.NewReader(string(body)),
	}))
	a := w.Site.TakeLease()
	a.Commit(siteapi.Facts{}, coordtest.MainOutput("42"), coordtest.Output{Output: "files", Path: "out/a b.dat"})
	return a.Job
}
