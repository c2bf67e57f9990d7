package authortest

import (
	"encoding/base64"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/cmd/consort/cli/move"
	"consort/coordinator/coordtest"
	"consort/shared/opus/opustest"
	"consort/shared/userapi"
)

// These tests import an installation of OPUS 1.0.1, whose inputs are lists, and whose archiving deletes files.

func newListWorld(t *testing.T) *opusWorld {
	t.Parallel()
	return &opusWorld{newWorld(t), opustest.NewListSample(t, t.TempDir(), "https://opus.example.org")}
}

// post sends a form below /opus, and checks the status.
func (w *opusWorld) post(status int, u opustest.User, path string, pairs ...string) *coordtest.Answer {
	w.T.Helper()
	r := coordtest.Form("/opus"+path, pairs...)
	r.Header = http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(u.Name+":"+u.Token))}}
	return w.Want(status, w.Do(r))
}

func (w *opusWorld) wantText(path, want string) {
	w.T.Helper()
	if status, got := opustest.Get(w.T, opustest.Ann, w.URL+"/opus"+path); status != http.StatusOK || got != want {
		w.T.Errorf("%s: %d %q; want %q", path, status, got, want)
	}
}

// wantLineage checks the labels of the jobs that provenance joins to an id.
func (w *opusWorld) wantLineage(id, direction string, want ...string) {
	w.T.Helper()
	lineage, err := w.API().Lineage(w.T.Context(), userapi.LineageQuery{ID: id, Direction: direction, Depth: userapi.AllDepth})
	if err != nil {
		w.T.Fatalf("lineage of %s: %v", id, err)
	}
	var got []string
	for label, j := range w.jobs() {
		if slices.ContainsFunc(lineage.Nodes, func(n userapi.ProvNode) bool { return n.Job != nil && n.Job.ID == j.ID }) {
			got = append(got, label)
		}
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		w.T.Errorf("jobs in the lineage of %s, %s (-want +got):\n%s", id, direction, diff)
	}
}

// wantWholeSample checks the files and links of an import of the sample.
func (w *opusWorld) wantWholeSample() {
	w.T.Helper()
	got := map[string]string{}
	for label, j := range w.jobs() {
		got[label] = j.Phase
		for _, in := range j.Inputs {
			got[label] += " " + in.FileName
		}
	}
	want := map[string]string{
		"east": "COMPLETED", "west": "COMPLETED", "two-uploads": "COMPLETED b.txt a.txt",
		"two-ids": "COMPLETED frame.txt frame.txt", "archived": "ARCHIVED", "archived-too": "ARCHIVED",
		"after-archived": "COMPLETED frame.txt", "not-started": "PENDING d.txt frame.txt", "lacks-a-file": "PENDING frame.txt",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		w.T.Errorf("phases and inputs (-want +got):\n%s", diff)
	}
	w.wantText("/store?ID=a00002", "a.txt")
	w.wantText("/uws/stack/b00004/parameters/frames", "f00002 f00001")
	w.wantText("/uws/frame/b00005/stdout", "output of b00005\n")
	w.wantStatus(http.StatusNotFound, opustest.Ann, "/store?ID=f00003")
	w.wantLineage("b00004", "back", "east", "two-ids", "west")
	w.wantLineage("b00007", "back", "after-archived", "archived", "archived-too", "east")
	w.wantLineage("b00005", "forth", "after-archived", "archived", "archived-too")
	w.wantLineage("a00003", "forth", "after-archived", "archived-too")
}

func TestOpusImportOfLists(t *testing.T) {
	w := newListWorld(t)
	r := w.runImport(0)
	if want := (move.Stored{Files: 10, Bytes: r.Stored.Bytes, Imported: 10, Gone: 4}); r.Stored != want {
		t.Errorf("the files of OPUS: %+v; want %+v", r.Stored, want)
	}
	r.wantNote(t, "f00003, f00003t, c00003, a00003", "only its provenance is imported", false)
	r.wantNote(t, "--input-prefix", "as 2e24df_a.txt", false)
	w.wantWholeSample()
	_, graph := opustest.Get(t, opustest.Ann, w.URL+"/opus/provsap?ID=b00007&DEPTH=ALL&RESPONSEFORMAT=PROV-N")
	w.WantWords(graph, `formerId="f00003t"`, `formerId="c00003"`, `formerId="a00003"`, "hadMember(")
	if again := w.runImport(0); again.Jobs != (move.Counts{Kept: 9}) || again.Stored != r.Stored {
		t.Errorf("a second run: %+v; want that it keeps all jobs, and counts the same files", again.Summary)
	}

	last := w.jobs()["after-archived"].ID
	w.WantWords(w.operator.ok("prov cite", last), "frame 1 (2 jobs)", "stack 1 (2 jobs)")
	w.WantWords(w.operator.ok("prov show", last), "1.tile", "c.txt")

	// No job runs without a file that it should have.
	refusal := w.post(http.StatusBadRequest, opustest.Ann, "/uws/stack/b00009/phase", "PHASE", "RUN")
	w.WantWords(refusal.Text(), "frames", "give this input again")
	w.operator.want(1, "give this input again", "job submit --like", w.jobs()["after-archived"].ID)
	w.post(http.StatusSeeOther, opustest.Ann, "/uws/stack/b00009/parameters/frames", "VALUE", "f00002,f00001")
	w.post(http.StatusSeeOther, opustest.Ann, "/uws/stack/b00009/phase", "PHASE", "RUN")
}

// TestOpusImportRepairsLists begins with what a reader of only one file for each input would import.
func TestOpusImportRepairsLists(t *testing.T) {
	w := newListWorld(t)
	w.change(func(in *opustest.Installation) {
		in.Exec("CREATE TABLE whole_parameters AS SELECT * FROM job_parameters; CREATE TABLE whole_used AS SELECT * FROM used")
		in.Exec("UPDATE job_parameters SET value = substr(value, instr(value, ' ') + 1) WHERE name = 'frames'")
		in.Exec(`DELETE FROM used WHERE entity_id NOT IN (SELECT value FROM job_parameters WHERE jobid = used.jobid)`)
	})
	w.runImport(0, "--input-prefix", "none")
	before := w.jobs()
	const ofUpload = "/provsap?RESPONSEFORMAT=PROV-N&DEPTH=0&ID=a00002"
	_, upload := opustest.Get(t, opustest.Ann, w.URL+"/opus"+ofUpload)

	w.change(func(in *opustest.Installation) {
		in.Exec("REPLACE INTO job_parameters SELECT * FROM whole_parameters; REPLACE INTO used SELECT * FROM whole_used")
	})
	planned, r := w.runImport(0, "--dry-run"), w.runImport(0)
	if want := (move.Counts{Replaced: 6, Kept: 3}); r.Jobs != want || planned.Jobs != want {
		t.Errorf("jobs: %+v, and %+v in the dry run; want %+v", r.Jobs, planned.Jobs, want)
	}
	w.wantWholeSample()
	w.wantText(ofUpload, upload)
	for label, j := range w.jobs() {
		if j.ID != before[label].ID {
			t.Errorf("%s has the id %s; want %s as before", label, j.ID, before[label].ID)
		}
	}
	if want := []string{"frame@1", "stack@1.0.1"}; !slices.Equal(r.Current, want) {
		t.Errorf("the current codes are %v; want %v, because only a code with inputs needs other names", r.Current, want)
	}
	if again := w.runImport(0); again.Jobs != (move.Counts{Kept: 9}) || again.Versions.Added > 0 {
		t.Errorf("a third run: %+v; want that it keeps everything", again.Summary)
	}
}

func TestOpusImportBringsRestoredFiles(t *testing.T) {
	w := newListWorld(t)
	restore := map[string]string{
		"results/b00001/frame.txt": "east", "results/b00002/1.tile": "tile of west", "uploads/b00003/b.txt": "b.txt",
		"results/b00004/stack.txt": "c00002", "results/b00007/stack.txt": "c00004",
	}
	for name := range restore {
		if err := os.Remove(filepath.Join(w.Folder, name)); err != nil {
			t.Fatal(err)
		}
	}
	if r := w.runImport(0); r.Stored.Gone != 9 {
		t.Errorf("%+v; want 9 files that OPUS no longer has", r.Stored)
	}
	jobs := w.jobs()
	w.operator.ok("job delete --yes", jobs["two-ids"].ID)
	w.post(http.StatusSeeOther, opustest.Ann, "/uws/stack/b00007/destruction", "DESTRUCTION",
		time.Now().Add(time.Second).UTC().Format(time.RFC3339))
	w.WaitPhase(jobs["after-archived"].URL, "ARCHIVED")

	restore["results/b00005/frame.txt"] = "old"
	w.change(func(in *opustest.Installation) {
		in.Archive("b00002") // meanwhile; only one of its files comes back
		for name, text := range restore {
			in.Write(name, text)
		}
	})
	if r := w.runImport(0); r.Jobs.Deleted != 1 || r.Stored.DeletedHere != 1 {
		t.Errorf("%+v; want one job and one file that stay deleted", r.Summary)
	}
	for entity, text := range map[string]string{
		"f00001": "east", "f00002": "west", "f00002t": "tile of west", "a00001": "b.txt", "f00003": "old",
	} {
		w.wantText("/store?ID="+entity, text)
	}
	w.wantText("/uws/frame/b00005/phase", "COMPLETED")
	w.wantText("/uws/stack/b00003/parameters/frames", "a00001 a00002")
	w.wantStatus(http.StatusNotFound, opustest.Ann, "/store?ID=c00002")
	w.wantStatus(http.StatusNotFound, opustest.Ann, "/store?ID=c00004")
	w.operator.ok("prov verify", jobs["west"].ID)
	w.post(http.StatusSeeOther, opustest.Ann, "/uws/stack/b00009/phase", "PHASE", "RUN")
}

func TestOpusImportCountsWhatIsStored(t *testing.T) {
	w := newListWorld(t)
	w.change(func(in *opustest.Installation) {
		in.Write("results/b00001/unlisted.txt", "unlisted")
		in.Write("uploads/forgotten/x.txt", "x")
		in.Write("jobdata/b00001/internal_provenance.json", `{"prefix": {"default": "urn:x:"}, "activity": {"step": {}}}`)
		in.Exec("INSERT INTO entities (entity_id, file_name, file_dir) VALUES ('second', 'frame.txt', '/x/results/b00001')")
		in.Exec("DELETE FROM jobs WHERE jobid = 'b00002'; DELETE FROM entities WHERE jobid = 'b00002'")
		in.Archive("b00002")
	})
	r := w.runImport(0)
	if want := (move.Stored{Files: 10, Bytes: r.Stored.Bytes, Imported: 9, Unused: 1, Gone: 5}); r.Stored != want {
		t.Errorf("the files of OPUS: %+v; want %+v", r.Stored, want)
	}
	r.wantNote(t, "uploads/forgotten/x.txt", "not imported", false)
	w.wantText("/store?ID=second", "east")
	east := w.jobs()["east"]
	if !slices.ContainsFunc(east.Results, func(r userapi.Result) bool { return r.ID == "other_results" }) {
		t.Errorf("results: %+v; want other_results", east.Results)
	}
	w.WantWords(w.operator.ok("prov export --format n", east.ID), "step")
	w.wantText("/uws/stack/b00004/parameters/frames", "f00002 f00001")
}

func TestOpusTakesIDsAsInputs(t *testing.T) {
	w := newListWorld(t)
	w.runImport(0)
	draft := w.jobs()["not-started"].ID
	list := func(pairs ...string) string {
		t.Helper()
		job := w.post(http.StatusSeeOther, opustest.Ann, "/uws/stack", pairs...).Header.Get("Location")
		_, ids := opustest.Get(t, opustest.Ann, job+"/parameters/frames")
		return ids
	}
	for _, text := range []string{
		"f00002 a00001", "f00002,a00001", " f00002, a00001\n", w.URL + "/opus/store?ID=f00002 a00001",
		"/opus_client/proxy/store?ID=f00002,a00001",
	} {
		if got := list("frames", text); got != "f00002 a00001" {
			t.Errorf("%q gives the files %q; want f00002 and a00001", text, got)
		}
	}
	for _, text := range []string{"f00003", "f00001 nothing", "https://other.example.org/proxy/store?ID=f00001 x"} {
		w.post(http.StatusBadRequest, opustest.Ann, "/uws/stack", "frames", text)
	}
	w.post(http.StatusBadRequest, opustest.Ann, "/uws/stack", "PHASE", "RUN")
	refusal := w.post(http.StatusBadRequest, opustest.Ben, "/uws/stack", "frames", "f00001")
	if strings.Contains(refusal.Text(), "frame.txt") {
		t.Errorf("the refusal names a file of another user: %s", refusal.Text())
	}

	w.operator.ok("definition grant stack --site paris")
	w.post(http.StatusSeeOther, opustest.Ann, "/uws/stack/b00008/phase", "PHASE", "RUN")
	var got []string
	for _, in := range w.TakeLeaseOf(draft).Lease.Inputs {
		got = append(got, in.FormerID+" "+in.FileName)
	}
	if want := []string{"a00004 d.txt", "f00001 frame.txt"}; !slices.Equal(got, want) {
		t.Errorf("the site gets the inputs %q; want %q", got, want)
	}
}

func TestImportedCodeGetsTheNamesOfItsOpus(t *testing.T) {
	file := func(name, text string) string { return "-fframes=@" + write(t, filepath.Join(t.TempDir(), name), text) }
	description := opusCode{
		used: opusEntry("frames", "", "file://$ID", "*"), generated: opusEntry("out", "out.txt", "", ""),
		script: "cat $frames >/dev/null; echo $frames >$out",
	}.describe(t)
	for prefix, want := range map[string]string{
		"id":    "6b86b2_a.txt d4735e_1_a.txt 6b86b2_Ete-1.txt",
		"input": "input_a.txt input_1_a.txt input_Ete-1.txt",
		"none":  "a.txt 2-a.txt Été__1_.txt",
	} {
		code := filepath.Join(t.TempDir(), "code")
		user{t: t}.ok("definition import --input-prefix", prefix, description, code)
		wantRun(t, code, []string{file("a.txt", "1"), file("a.txt", "2"), file("Été (1).txt", "1")}, "out out.txt: "+want)
	}

	write(t, filepath.Join(description, "..", "..", "history", "My_Code.jsonl"), "")
	code := filepath.Join(t.TempDir(), "code")
	user{t: t}.ok("definition import", description, code)
	wantRun(t, code, []string{file("a.txt", "1")}, "out out.txt: 6b86b2_a.txt")
}

// TestOpusImportFollowsChangedInputs has drafts whose input was given again. OPUS then keeps the rows of the first files.
func TestOpusImportFollowsChangedInputs(t *testing.T) {
	w := newListWorld(t)
	w.runImport(0)
	w.change(func(in *opustest.Installation) {
		for job, text := range map[string]string{"b00003": "f00002", "b00004": "https://example.org/x.txt", "b00008": "f00001"} {
			in.Exec("UPDATE job_parameters SET value = ? WHERE jobid = ? AND name = 'frames'", text, job)
		}
		in.Exec("UPDATE job_parameters SET name = 'old' WHERE jobid = 'b00009' AND name = 'frames'")
		in.AddJobWithList(opustest.Job{ID: "b00010", Phase: "PENDING", Code: opustest.Stack, Owner: opustest.Ann,
			Created: time.Unix(1.8e9, 0), Inputs: []opustest.File{{Entity: "a00010", Role: "old", Name: "o.txt", Text: "o"}}})
	})
	if r := w.runImport(0); r.Stored.Imported != r.Stored.Files {
		t.Errorf("%+v; want that all files are imported", r.Stored)
	}
	w.wantText("/uws/stack/b00003/parameters/frames", "f00002")
	w.wantText("/uws/stack/b00004/parameters/frames", "https://example.org/x.txt")
	w.wantText("/uws/stack/b00008/parameters/frames", "f00001")
	w.wantLineage("b00003", "back", "two-uploads", "west")
	w.wantLineage("b00004", "back", "two-ids")
	for entity, text := range map[string]string{"a00001": "b.txt", "a00004": "d.txt", "a00010": "o"} {
		w.wantText("/store?ID="+entity, text)
		w.wantStatus(http.StatusForbidden, opustest.Ben, "/store?ID="+entity)
	}
	if again := w.runImport(0); again.Jobs != (move.Counts{Kept: 10}) {
		t.Errorf("a further run: %+v; want that it keeps all jobs", again.Jobs)
	}
}

func TestOpusImportKeepsTheOnlyCopy(t *testing.T) {
	w := newListWorld(t)
	w.change(func(in *opustest.Installation) {
		in.Write("uploads/b00004/f00002_frame.txt", "west") // it was downloaded, and sent again
		in.Exec("DELETE FROM jobs WHERE jobid = 'b00002'; DELETE FROM entities WHERE jobid = 'b00002'")
		in.Archive("b00002")
	})
	if r := w.runImport(0); r.Stored.Imported != r.Stored.Files {
		t.Errorf("%+v; want that all files are imported", r.Stored)
	}
	if j := w.jobs()["two-ids"]; len(j.Inputs) != 2 || j.Inputs[0].FileName != "f00002_frame.txt" || j.GoneInputs != nil {
		t.Errorf("the inputs are %+v, and %+v are gone; want the copy and the other frame", j.Inputs, j.GoneInputs)
	}
}

// TestOpusImportWithholdsFilesOfOthers: OPUS lets a job use the file of any id, but refuses the file to that job's owner.
func TestOpusImportWithholdsFilesOfOthers(t *testing.T) {
	w := newListWorld(t)
	withDefault := opustest.Stack
	withDefault.Lists = []string{"frames=f00001"}
	w.change(func(in *opustest.Installation) {
		in.AddCode("stack", withDefault)
		in.AddJobWithList(opustest.Job{ID: "b00010", Label: "of-ben", Phase: "COMPLETED", Code: opustest.Stack,
			Owner: opustest.Ben, Created: time.Unix(1.8e9, 0),
			Inputs: []opustest.File{{Entity: "f00001", Role: "frames"}, {Entity: "a00001", Role: "frames"}}})
	})
	r := w.runImport(0)
	jobs := w.jobs()
	r.wantNote(t, "b00010", "belongs to another user", false)
	r.wantNote(t, "stack", "consort job share "+jobs["east"].ID+" --group users", false)
	if j := jobs["of-ben"]; len(j.Inputs) > 0 || len(j.GoneInputs) != 2 {
		t.Errorf("Ben's job has the files %+v, and lacks %+v; want that it lacks both", j.Inputs, j.GoneInputs)
	}
	w.wantLineage("b00010", "back", "east", "of-ben")
	w.wantText("/store?ID=a00001", "b.txt")
	if again := w.runImport(0); again.Jobs != (move.Counts{Kept: 10}) {
		t.Errorf("a second run: %+v; want that it keeps all jobs", again.Jobs)
	}

	w.post(http.StatusBadRequest, opustest.Ben, "/uws/stack", "PHASE", "RUN")
	w.operator.ok("job share", jobs["east"].ID, "--group", "users")
	w.post(http.StatusSeeOther, opustest.Ben, "/uws/stack", "PHASE", "RUN")
}

// TestOpusImportOfDraftsWithLaterFiles has drafts that were given the files of jobs which were created after them.
func TestOpusImportOfDraftsWithLaterFiles(t *testing.T) {
	w := newListWorld(t)
	w.change(func(in *opustest.Installation) {
		for _, j := range []opustest.Job{
			{ID: "b00010", Label: "waits", Phase: "PENDING", Owner: opustest.Ann},
			{ID: "b00011", Label: "of-ben", Phase: "PENDING", Owner: opustest.Ben},
			{ID: "b00012", Label: "ran", Phase: "COMPLETED", Owner: opustest.Ann},
			{ID: "b00013", Label: "by-path", Phase: "COMPLETED", Owner: opustest.Ann},
		} {
			j.Code, j.Created = opustest.Stack, time.Unix(1.6e9, 0)
			j.Inputs = []opustest.File{{Entity: "first-" + j.ID, Role: "frames", Name: "first.txt", Text: j.ID}}
			in.AddJobWithList(j)
		}
		in.Exec("UPDATE job_parameters SET value = 'f00002 a00001' WHERE jobid >= 'b00010' AND name = 'frames'")
		in.Exec(`UPDATE job_parameters SET value = 'file:///var/opt/opus/results/b00001/frame.txt', entity_id = 'first-b00013'
			WHERE jobid = 'b00013' AND name = 'frames'`)
	})
	w.runImport(0)
	w.wantLineage("b00012", "back", "ran", "west")
	w.wantLineage("b00013", "back", "by-path", "east")
	if again := w.runImport(0); again.Jobs != (move.Counts{Kept: 13}) {
		t.Errorf("a second run: %+v; want that it keeps all jobs", again.Jobs)
	}
	for _, label := range []string{"waits", "of-ben", "ran"} {
		w.operator.ok("job delete --yes", w.jobs()[label].ID)
	}
	w.wantText("/store?ID=f00002", "west")
	w.wantText("/store?ID=a00001", "b.txt")
}
