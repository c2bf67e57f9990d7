package authortest

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// runRows plays the site for some jobs. Those of the failing rows fail, and the others answer with their label.
func (w *world) runRows(n int, failing ...string) (leases []siteapi.Lease) {
	w.T.Helper()
	for range n {
		a := w.Site.TakeLease()
		a.Report("running")
		if _, row, _ := strings.Cut(a.Label, " "); slices.Contains(failing, row) {
			a.Fail(definition.ClassDefinition, "no events in "+row+"1", siteapi.Facts{})
		} else {
			a.Commit(siteapi.Facts{}, coordtest.MainOutput(a.Label+" "+a.Job))
		}
		leases = append(leases, a.Lease)
	}
	return leases
}

func (u user) rows(sweep string, more ...string) []userapi.SweepRow {
	u.t.Helper()
	return decode[[]userapi.SweepRow](u.t, u.ok("sweep table -o json "+sweep, more...))
}

// wantRows compares the names and phases of the rows of a sweep.
func (u user) wantRows(sweep, want string, more ...string) []userapi.SweepRow {
	u.t.Helper()
	rows := u.rows(sweep, more...)
	var got []string
	for _, r := range rows {
		got = append(got, r.Name+":"+r.Phase)
	}
	if strings.Join(got, " ") != want {
		u.t.Fatalf("rows of %s %q: got %q, want %q", sweep, more, got, want)
	}
	return rows
}

func (u user) job(id string) userapi.Job {
	u.t.Helper()
	return decode[userapi.Job](u.t, u.ok("job get -o json "+id))
}

func TestSweepDoesOnlyWhatIsMissing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const submit = "sweep submit trial --name scan -p password=secret-of-a-sweep -p text=a "
	w.alice.want(0, "3 rows", submit+"--each number=1..3")
	w.runRows(3, "2")
	w.alice.want(3, "row 2: no events", "sweep wait scan")
	first := w.alice.wantRows("scan", "1:COMPLETED 2:ERROR 3:COMPLETED")

	w.alice.want(0, "1 new, 1 that did not complete); no change for 2", submit+"--each number=1.0,2,3,4")
	a := w.Site.TakeLease()
	if got, _ := a.Secrets(); !slices.Equal(got["password"], []string{"secret-of-a-sweep"}) || w.OnDisk("secret-of-a-sweep") {
		t.Errorf("the job got the secrets %v; want the password, which no stored file may show", got)
	}
	a.Report("running")
	a.Commit(siteapi.Facts{}, coordtest.MainOutput("second"))
	w.runRows(1)
	w.alice.ok("sweep wait scan")
	second := w.alice.wantRows("scan", "1:COMPLETED 2:COMPLETED 3:COMPLETED 4:COMPLETED")
	if second[0].Job != first[0].Job || second[1].Job == first[1].Job {
		t.Errorf("only the failed row must get a new job: before %+v, after %+v", first, second)
	}
	w.alice.want(0, "nothing is missing", submit+"--each number=4,3,2,1 -p resource_cores=2")

	other := "sweep submit trial --name scan -p text=b --each number=1..4"
	w.alice.want(1, "differs in 4 rows: text was a and is b now", other)
	w.alice.want(1, "varies number, and not text", "sweep submit trial --name scan --each text=a,b")
	w.alice.want(1, "runs trial, and not strict", "sweep submit strict --name scan --each number=1")
	w.alice.ok(other + " --replace")
	w.alice.wantRows("scan", "1:QUEUED 2:QUEUED 3:QUEUED 4:QUEUED")
	w.bob.want(0, "1 row", "sweep submit trial --name scan --each number=1")
}

func TestSweepKeepsItsVersion(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	publish := func(version string) {
		w.alice.ok("definition publish", folder(t, source("mine", version, `parameter = [{ name = "n", type = "int" }]`), "true"))
	}
	publish("1")
	w.alice.ok("sweep submit mine --name scan --each n=1")
	publish("2")
	w.alice.ok("sweep submit mine --name scan --each n=1,2")
	w.alice.want(0, "mine@1", "sweep get scan")
	w.alice.want(1, "the sweep used version 1, not 2", "sweep submit mine@2 --name scan --each n=1,2")
	w.alice.want(0, "2 that differed", "sweep submit mine@2 --name scan --each n=1,2 --replace")
	w.alice.want(0, "mine@2", "sweep get scan")
}

func TestRetryOfRows(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const submit = "sweep submit trial --name scan --each text=g,r --each number=1,2"
	w.alice.ok(submit)
	w.runRows(4, "g_1", "r_1", "r_2")
	w.alice.want(3, "3 failed", "sweep wait scan")
	if f := decode[userapi.Sweep](t, w.alice.ok("sweep get scan -o json")).Failures; len(f) != 1 || f[0].Rows != 3 {
		t.Errorf("reasons that differ only in names with digits: got the groups %+v, want one", f)
	}

	w.alice.want(1, "must be at most 9", "sweep retry scan -p number=10")
	w.alice.want(1, `no column "colour"`, "sweep retry scan --where colour=g")
	w.alice.want(0, "2 rows", "sweep retry scan -p resource_memory=4GiB -p many=x --duration 2h --where number<2")
	for _, l := range w.runRows(2) {
		if l.Resources.MemoryBytes != 4<<30 || l.RunLimitSeconds != 7200 {
			t.Errorf("a retried job got %+v and %d s, want 4 GiB and 2 h", l.Resources, l.RunLimitSeconds)
		}
	}
	w.alice.want(3, "3 completed, 1 failed", "sweep wait scan")
	rows := w.alice.wantRows("scan", "g_1:COMPLETED r_1:COMPLETED", "--where", "resource_memory>1GiB")
	want := map[string]string{"text": "g", "number": "1", "many": "x", "resource_memory": "4 GiB", "run_limit": "7200"}
	if diff := cmp.Diff(want, rows[0].Cells); diff != "" {
		t.Errorf("cells of a retried row (-want +got):\n%s", diff)
	}
	w.alice.want(0, "(1 that did not complete); no change for 3", submit)
}

func TestFilesOfRows(t *testing.T) {
	t.Parallel()
	w, dir := newWorld(t), t.TempDir()
	for _, name := range []string{"night-10.fits", "night-2.fits.gz", ".night-3.fits", "flat"} {
		write(t, filepath.Join(dir, name), "data of "+name)
	}
	submit := []string{"-f", "extra=@" + dir + "/flat", "--each", "data=@" + dir + "/*night-*"}
	w.alice.want(0, "Uploading 3 of 3 files", "sweep submit trial --name nights", submit...)
	for _, l := range w.runRows(2) {
		if len(l.Inputs) != 2 {
			t.Errorf("job %s has the inputs %+v, want its night and the flat", l.Label, l.Inputs)
		}
	}
	w.alice.ok("sweep wait nights")
	rows := w.alice.wantRows("nights", "night-2:COMPLETED night-10:COMPLETED")
	w.alice.ok("sweep results get nights -d", dir+"/out")
	wantFile(t, "nights night-10 "+rows[1].Job, dir, "out/night-10/answer.txt")

	write(t, filepath.Join(dir, "night-10.fits"), "calibrated again")
	w.alice.want(1, "differs in 1 row: data of row night-10 was night-10.fits (SHA-256", "sweep submit trial --name nights", submit...)
	w.alice.want(0, "Uploading 1 of 3 files", "sweep submit trial --name nights --replace", submit...)
	w.alice.wantRows("nights", "night-2:COMPLETED night-10:QUEUED")
	w.bob.want(0, "Uploading 3 of 3 files", "sweep submit trial --name nights", submit...)

	// A hash alone gives no access to the file of another user.
	file := decode[userapi.Job](t, w.alice.ok("job get -o json", rows[0].Job)).Inputs[0]
	stolen, _ := json.Marshal(userapi.SubmitSweep{
		Name: "x", Definition: "trial", Each: []userapi.Each{{Name: "data", Text: "@a"}},
		Files: map[string]userapi.SweepFile{"a": {SHA256: file.SHA256, Size: file.Size}},
	})
	w.WantWords(w.Want(http.StatusBadRequest, w.Do(coordtest.Request{
		Method: "POST", Path: "/api/v1/sweeps", Token: coordtest.Operator, Type: "application/json", Body: strings.NewReader(string(stolen)),
	})).Text(), "does not have 1 file")
}

func TestFoldersAsRows(t *testing.T) {
	t.Parallel()
	w, dir := newWorld(t), t.TempDir()
	text := strings.Replace(source("mine", "1", `input = [{ name = "set" }]`), "format = 1", "format = 2", 1)
	w.alice.ok("definition publish", folder(t, text, "true"))
	write(t, filepath.Join(dir, "a.ms/ANTENNA/table.dat"), "antennas")
	write(t, filepath.Join(dir, "a.ms/table.lock"), "")
	job := w.alice.ok("job submit mine -f", "set=@"+dir+"/a.ms")
	w.alice.ok("sweep submit mine --name sets --each", "set=@"+dir+"/*.ms")

	var rows []userapi.SweepRow
	testenv.WaitFor(t, "the job of the row", func() bool { rows = w.alice.rows("sets"); return rows[0].Job != "" })
	if got, want := w.alice.job(rows[0].Job).Inputs[0], w.alice.job(job).Inputs[0]; got.SHA256 != want.SHA256 || !got.Folder {
		t.Errorf("the row has the input %+v, want that of a single job: %+v", got, want)
	}
}

func TestTableOfRows(t *testing.T) {
	t.Parallel()
	w, dir := newWorld(t), t.TempDir()
	write(t, filepath.Join(dir, "m31.fits"), "pixels")
	submit := func(status int, want, table string, more ...string) {
		t.Helper()
		w.alice.want(status, want, "sweep submit trial --name targets --rows", append([]string{write(t, dir+"/t.csv", table)}, more...)...)
	}
	submit(1, `line 3, column number: "x"`, "row,number\na,1\nb,x\n")
	submit(1, `line 3: the row "a" also appears in line 2`, "row,number\na,1\na,2\n")
	submit(1, `column 2: "numbr": trial has no such`, "row,numbr\na,1\n")
	submit(1, "line 2, column data: ", "row,data\na,m32.fits\n")
	submit(1, "line 2, column row", "row,number\n../a,1\n")
	submit(1, "line 2, column resource_cores", "row,resource_cores\na,65\n")
	submit(1, "a secret cannot be varied", "password\nx\n")
	submit(1, "number: is given twice", "number\n1\n", "-p", "number=2")
	submit(1, "a pandas or R index column", ",number\n0,1\n")
	w.alice.want(1, "more than 64 MiB", "sweep submit fold --name x --each period=1..1200 --each",
		"series=https://example.org/"+strings.Repeat("x", 60_000))
	submit(1, "has 0 rows", "number\n")
	w.alice.want(1, "ranges work only for numbers", "sweep submit trial --name targets --each text=1..3")
	w.alice.want(1, "the limit is 100000", "sweep submit fold --name targets --each period=1..1000 --each epoch=1..101")
	w.alice.want(1, "series: must be given", "sweep submit fold --name targets --each period=1,2")
	w.alice.want(0, "You have no sweeps", "sweep ls")

	table := "\ufeffRow;Text;number;data;resource_memory;\r\nM 31;\"a,b\";;m31.fits;1 GiB;\r\nM 33;=c;2;;;\r\n;;;;;\r\n"
	w.Site.Poll(1, 0)
	submit(0, "2 rows. The first rows", table, "--dry-run")
	w.alice.want(0, "You have no sweeps", "sweep ls")
	submit(0, "2 rows", table)
	rows := w.alice.wantRows("targets", "M 31:QUEUED M 33:QUEUED")
	want := map[string]string{"text": "a,b", "number": "1", "data": "m31.fits", "resource_memory": "1 GiB"}
	if diff := cmp.Diff(want, rows[0].Cells); diff != "" {
		t.Errorf("cells of the first row (-want +got):\n%s", diff)
	}
}

func TestRowByRow(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.operator.ok("user set alice --max-jobs 1")
	w.alice.ok("sweep submit trial --name one --each number=1,2")
	w.alice.ok("sweep submit trial --name two --each data=sweep:one/answer")
	w.alice.ok("sweep submit trial --name three --each data=sweep:two/answer")
	w.alice.want(1, "the results of one are side, answer, files", "sweep submit trial --name x --each data=sweep:one/nothing")
	w.bob.want(1, "no such sweep", "sweep submit trial --name x --each data=sweep:alice:one/answer")

	var order []string
	for _, l := range w.runRows(4, "2") {
		order = append(order, l.Label)
	}
	if want := []string{"one 1", "two 1", "three 1", "one 2"}; !slices.Equal(order, want) {
		t.Errorf("the jobs ran in the order %q, want %q: each row as soon as its input is there", order, want)
	}
	w.alice.want(3, "should have come from row 2 of two, which did not complete", "sweep wait three")
	failed := w.alice.wantRows("three", "1:COMPLETED 2:ERROR")

	w.alice.want(1, "retry one, and these rows then get new jobs", "sweep retry two")
	w.alice.ok("sweep retry one")
	w.alice.wantRows("three", "1:COMPLETED 2:QUEUED")
	w.runRows(3)
	w.alice.ok("sweep wait three")
	if rows := w.alice.rows("three"); w.alice.job(failed[1].Job).ReplacedBy != rows[1].Job {
		t.Errorf("the failed job %s does not link to its new job %s", failed[1].Job, rows[1].Job)
	}

	w.alice.ok("sweep submit trial --name one --each number=1,2 -p text=new --replace")
	w.alice.wantRows("three", "1:QUEUED 2:QUEUED")
	w.runRows(6)
	w.alice.ok("sweep wait three")
	w.alice.want(1, "would wait for each other", "sweep submit trial --name two --each data=sweep:three/answer --replace")
}

func TestAbortShareKeepAndDeleteSweep(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.operator.ok("user set alice --max-jobs 2")
	file := write(t, filepath.Join(t.TempDir(), "flat"), "a flat field")
	submit := "sweep submit trial --name scan --each number=1..5 -f extra=@" + file
	w.alice.ok(submit)
	w.runRows(1)
	w.alice.want(5, "it continues", "sweep wait scan --timeout 1s")
	w.alice.want(0, "1 completed, 4 aborted", "sweep abort scan")
	w.alice.want(4, "4 aborted", "sweep wait scan")

	w.bob.want(1, "no sweep", "sweep get alice:scan")
	w.alice.want(0, "bob can read it, under the name alice:scan", "sweep share scan --user bob")
	w.alice.want(0, "4 that did not complete", submit)
	w.runRows(4)
	w.bob.ok("sweep wait alice:scan")
	rows := w.bob.rows("alice:scan")
	w.bob.job(rows[0].Job)
	w.bob.job(rows[4].Job)
	w.bob.want(0, "scan", "sweep ls")
	for _, change := range []string{"abort", "retry", "rm", "keep", "share --stop"} {
		w.bob.want(6, "", "sweep "+change+" alice:scan")
	}
	w.alice.want(0, "it is not shared", "sweep share scan --stop")
	w.bob.want(1, "", "job get "+rows[4].Job)

	before := w.alice.job(rows[4].Job).Destruction
	w.alice.ok("sweep keep scan --days 1")
	if after := w.alice.job(rows[4].Job).Destruction; !after.Equal(before) {
		t.Errorf("keep for a day changed the destruction from %v to %v", before, after)
	}
	w.alice.ok("sweep keep scan --days 400")
	if after := w.alice.job(rows[4].Job).Destruction; !after.After(before) {
		t.Errorf("keep for long changed the destruction from %v to %v", before, after)
	}

	w.alice.ok("sweep rm scan")
	w.alice.want(1, "no sweep", "sweep get scan")
	w.alice.want(1, "", "job get "+rows[0].Job)
	testenv.WaitFor(t, "no bytes count for alice", func() bool {
		var account userapi.Account
		w.JSON(coordtest.Alice, "/account", &account)
		return account.UsedBytes+account.UsedJobs == 0
	})
	w.alice.want(0, "5 rows", submit)
}

func TestSweepHidesKeysOfURLs(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const url = "https://example.org/m31.fits?token=hush"
	w.alice.ok("sweep submit trial --name scan -f extra=" + url + " --each data=" + url)
	if shown := w.alice.ok("sweep get scan -o json") + w.alice.ok("sweep table scan -o json"); strings.Contains(shown, "hush") {
		t.Errorf("the sweep shows the key of a URL:\n%s", shown)
	}
}

func TestKeyOfSweep(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const submit = "sweep submit trial --name scan --key first --each number="
	w.alice.ok(submit + "1")
	w.runRows(1, "1")
	w.alice.want(3, "", "sweep wait scan")
	w.alice.want(0, "1 row", submit+"1")
	w.alice.wantRows("scan", "1:ERROR")
	w.alice.want(1, "used for another request", submit+"1,2")
}

func TestSweepReuses(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	job := w.alice.ok("job submit trial -p number=2 -p text=a")
	w.runRows(1)
	w.alice.ok("sweep submit trial --name scan --each number=2 --reuse --wait --like " + job)
	if got := w.alice.job(w.alice.rows("scan")[0].Job).ReusedFrom; got != job {
		t.Errorf("the row reuses %q, want %s", got, job)
	}
}

// TestFixedInputIsReplaced: all rows follow the job that made their fixed input, also if they never had to wait for it,
// and also while their sweep is aborted.
func TestFixedInputIsReplaced(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.alice.ok("sweep submit trial --name flat --each number=1")
	old := w.runRows(1)[0].Job
	w.alice.ok("sweep submit trial --name nights --each number=1,2 -f extra=consort:" + old + "/answer")
	w.runRows(1)
	w.alice.want(0, "1 completed, 1 aborted", "sweep abort nights")

	w.alice.ok("sweep submit trial --name flat --each number=1 -p text=new --replace")
	current := w.runRows(1)[0].Job
	testenv.WaitFor(t, "the old result leaves its row", func() bool {
		return len(w.alice.rows("nights", "--where", "phase=ABORTED")) == 2
	})
	w.alice.ok("sweep retry nights")
	for _, l := range w.runRows(2) {
		if from := w.alice.job(l.Job).Inputs[0].FromJob; from != current {
			t.Errorf("row %s has its input from %s, want the new job %s", l.Label, from, current)
		}
	}
}

func TestGatheredSweepGrows(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const gather = "sweep submit trial --name sums --each number=1 -f data=sweep:nights/answer"
	w.alice.ok("sweep submit trial --name nights --each number=1")
	w.alice.ok(gather)
	w.alice.want(0, "nothing is missing", gather)
	w.alice.ok("sweep submit trial --name nights --each number=1,2")
	w.alice.want(1, "its source sweep has more rows", gather)
	w.alice.want(0, "1 that differed", gather+" --replace")
}

func TestSourceGrows(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const next = "sweep submit trial --name two --each data=sweep:one/answer"
	w.alice.ok("sweep submit trial --name one --each number=1")
	w.alice.ok(next)
	w.alice.ok("sweep submit trial --name one --each number=1..3")
	w.runRows(4)
	const note = "has no row for 2 rows of one; submit it again"
	w.alice.want(0, note, "sweep get two")
	w.alice.want(0, note, "sweep wait two")
	w.alice.ok(next)
	if got := w.alice.ok("sweep get two"); strings.Contains(got, "has no row") {
		t.Errorf("want no note after the second submit:\n%s", got)
	}
}

func TestGatherWithoutFailedRows(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.alice.ok("sweep submit trial --name nights --each number=1,2")
	w.runRows(2, "2")
	const gather = "job submit trial -f data=sweep:nights/answer"
	w.alice.want(1, "lacks 1 of 2 rows", gather)
	w.alice.ok(gather + " --partial --label rest")
	if jobs := w.runRows(1); jobs[0].Label != "rest" {
		t.Errorf("the job %q ran, want the one with --partial", jobs[0].Label)
	}
}

func TestWiderPatternKeepsRows(t *testing.T) {
	t.Parallel()
	w, dir := newWorld(t), t.TempDir()
	submit := func(status int, want, pattern string) {
		t.Helper()
		w.alice.want(status, want, "sweep submit trial --name nights --each", "data=@"+filepath.Join(dir, pattern))
	}
	write(t, filepath.Join(dir, "n1/img.fits"), "first")
	write(t, filepath.Join(dir, "n2/img.fits"), "second")
	submit(0, "1 row", "n1/img.fits")
	submit(0, "(1 new); no change for 1", "n*/img.fits")
	submit(0, "nothing is missing", "n2/img.fits")
	w.alice.wantRows("nights", "img:QUEUED n2_img:QUEUED")
	write(t, filepath.Join(dir, "n1/img.fits"), "changed")
	submit(1, "differs in 1 row: data of row img", "n*/img.fits")
}

func TestHugeFileOfASweepIsNotRead(t *testing.T) {
	t.Parallel()
	w, huge := newWorld(t), filepath.Join(t.TempDir(), "huge.fits")
	write(t, huge, "")
	if err := os.Truncate(huge, 2<<40); err != nil {
		t.Fatal(err)
	}
	w.alice.want(1, "huge.fits", "sweep submit trial --name one --each number=1,2 -f", "data=@"+huge)
	w.alice.want(1, "huge.fits", "sweep submit trial --name each --each", "data=@"+huge)
}
