package opus_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// importJobs imports the job a1b2c3 with results, the failed job d4e5f6 that has used one of them, and the draft
// 0a0b0c. Their owner was alice in OPUS, but that name is in use here.
func (w *world) importJobs(public bool) (owner caller) {
	w.T.Helper()
	ctx, api := w.T.Context(), w.API()
	users, err := api.ImportUsers(ctx, w.base, []userapi.ImportedUser{{Name: "alice", TokenSHA256: auth.HashToken("old")}})
	if err != nil {
		w.T.Fatal(err)
	}
	var files []userapi.ImportFile
	file := func(name, fileName, entity, text string) userapi.ImportedFile {
		f := userapi.ImportedFile{Name: name, FileName: fileName, SHA256: auth.HashToken(text), FormerID: entity}
		if entity != "" {
			f.ContentType, f.FormerHash = "text/plain", "0ff"+entity
		}
		open := func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil }
		files = append(files, userapi.ImportFile{SHA256: f.SHA256, Size: int64(len(text)), Open: open})
		return f
	}
	jobs := []userapi.ImportedJob{{
		FormerID: "a1b2c3", Phase: "COMPLETED", BatchID: "1382",
		Values: []userapi.ImportedValue{{Name: "T", Value: "2.50"}, {Name: "comment", Value: "not declared"}},
		Inputs: []userapi.ImportedFile{file("table", "in.txt", "e00000", "old input")},
		Results: []userapi.ImportedFile{
			file("summary", "summary.txt", "e00001", "old summary"),
			file("parts", "part_00", "e00002", "old first"), file("parts", "part_01", "e00003", "old second"),
		},
		Logs: []userapi.ImportedFile{
			file("stdout", "", "", "old out"), file("stderr", "", "", "old err"), file("provenance.json", "", "", "{ }"),
			file("provenance.xml", "", "", "<old/>"), file("provenance.svg", "", "", "<svg/>"),
		},
	}, {
		FormerID: "d4e5f6", Phase: "ERROR", Message: "old error",
		Inputs: []userapi.ImportedFile{{Name: "table", FormerID: "e00003"}},
	}, {FormerID: "0a0b0c", Phase: "PENDING"}}
	for i := range jobs {
		j := &jobs[i]
		j.Definition, j.Owner, j.Public = "split-table@1", users[0].ID, public
		if j.Created = time.Date(2024, 5, 1+i, 12, 0, 0, 0, time.UTC); j.Phase != "PENDING" {
			j.Started, j.Ended = j.Created, j.Created.Add(time.Minute)
		}
	}
	if err := api.ImportFiles(ctx, files); err != nil {
		w.T.Fatal(err)
	}
	outcomes, err := api.ImportJobs(ctx, w.base, jobs)
	for _, o := range outcomes {
		if o.Outcome != userapi.ImportAdded {
			w.T.Fatalf("import: %+v", outcomes)
		}
	}
	if err != nil {
		w.T.Fatal(err)
	}
	return w.as("alice", "old")
}

// oldLinks has the text at each link of the imported jobs.
var oldLinks = map[string]string{
	"/store?ID=e00000": "old input", "/store?ID=e00001": "old summary", "/store/?ID=e00003": "old second",
	"//rest/Split_Table/a1b2c3/stdout": "old out", "/uws/Split_Table/a1b2c3/stderr": "old err",
	"/rest/Split_Table/a1b2c3/provjson": "{ }", "/rest/Split_Table/a1b2c3/provxml": "<old/>",
	"/rest/Split_Table/a1b2c3/provsvg": "<svg/>", "/rest/Split_Table/a1b2c3/parameters/comment": "not declared",
	"/rest/Split_Table/a1b2c3/owner": "alice", "/rest/Split_Table/d4e5f6/error": "old error\n",
}

func TestImportedJobs(t *testing.T) {
	w := newWorld(t)
	owner := w.importJobs(false)
	for path, want := range oldLinks {
		owner.wantText(w.base+path, want)
		w.alice().get(http.StatusForbidden, w.base+path)
		w.as("", "").get(http.StatusUnauthorized, w.base+path)
	}
	if got := owner.read(w.list).Jobs; ids(got) != "0a0b0c d4e5f6 a1b2c3" || got[2].Href != w.list+"/a1b2c3" {
		t.Errorf("the list has %+v, want the old ids, the newest first", got)
	}

	d := owner.read(w.list + "/a1b2c3")
	w.wantValues(d, "T", "2.50", "comment", "not declared")
	w.WantWords(d.text, "<uws:jobId>a1b2c3<", "<process_id>1382<", "<uws:creationTime>2024-05-01T12:00:00")
	want := entry{
		ID: "part_01", Href: w.base + "/store?ID=e00003", Type: "text/plain", Name: "e00003_part_01", Hash: "0ffe00003",
	}
	if got := find(d.Results, "part_01"); got != want || len(d.Results) != 8 {
		t.Errorf("the results are %+v, want eight, with %+v", d.Results, want)
	}
	for _, id := range []string{"d4e5f6", "e00003"} {
		w.WantWords(owner.get(http.StatusOK, w.base+"/provsap?RESPONSEFORMAT=PROV-JSON&DEPTH=ALL&ID="+id).Text(),
			id, "a1b2c3", "e00000")
	}

	// Old files are inputs of new jobs, and an old draft runs.
	for link, want := range map[string]string{"/store?ID=e00000": "old input", "/store?ID=e00003": "old second"} {
		owner.wantText(owner.post("/rest/split-table", "table", w.base+link)+"/parameters/table", want)
		w.PostAs(coordtest.Alice, w.list, http.StatusBadRequest, "table", w.base+link)
	}
	if got := owner.post(w.list+"/0a0b0c/phase", "PHASE", "RUN"); got != w.list+"/0a0b0c" {
		t.Errorf("the start leads to %s, want the old id", got)
	}
	w.Site.TakeLease().Commit(siteapi.Facts{}, outputs...)
	owner.wantText(owner.get(http.StatusOK, w.list+"/0a0b0c/results/summary").Text(), "two parts\n")
}

func TestJobsThatEverybodyCouldRead(t *testing.T) {
	w := newWorld(t)
	w.importJobs(true)
	for path, want := range oldLinks {
		w.bob().wantText(w.base+path, want)
		w.as("", "").wantText(w.base+path, want)
	}
	w.bob().wantText(w.bob().post(w.list, "table", w.base+"/store?ID=e00003")+"/parameters/table", "old second")
	w.bob().send(http.StatusForbidden, coordtest.Form(w.list+"/a1b2c3", "ACTION", "DELETE"))
	w.bob().send(http.StatusForbidden, coordtest.Form(w.list+"/0a0b0c/phase", "PHASE", "RUN"))
}
