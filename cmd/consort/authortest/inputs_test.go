package authortest

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

const archiveURL = "https://archive.example/get?ID="

// wantFetched checks the addresses from which the site must fetch the inputs of a job.
func (u user) wantFetched(job string, identifiers ...string) {
	u.t.Helper()
	var got, want []string
	for _, in := range u.job(coordtest.JobID(job)).Inputs {
		got = append(got, in.FromURL)
	}
	for _, id := range identifiers {
		want = append(want, archiveURL+id+"&band=r")
	}
	if !slices.Equal(got, want) {
		u.t.Errorf("the inputs are %q, want %q", got, want)
	}
}

func (u user) wantCells(sweep, column string, want ...string) {
	u.t.Helper()
	var got []string
	for _, row := range u.rows(sweep) {
		got = append(got, row.Cells[column])
	}
	if !slices.Equal(got, want) {
		u.t.Errorf("column %s of %s is %q, want %q", column, sweep, got, want)
	}
}

// createByJSON creates a job of alice with one value, and returns its id.
func (w *world) createByJSON(code, name, value string) string {
	w.T.Helper()
	body, _ := json.Marshal(map[string]any{"definition": code, "values": map[string]string{name: value}})
	a := w.Want(http.StatusCreated, w.Do(coordtest.Request{
		Method: "POST", Path: "/api/v1/jobs", Token: coordtest.Alice, Type: "application/json", Body: bytes.NewReader(body),
	}))
	return decode[userapi.Job](w.T, a.Text()).ID
}

func TestInputsByIdentifier(t *testing.T) {
	w := newWorld(t, coordtest.WithCutout)
	t.Chdir(filepath.Dir(write(t, filepath.Join(t.TempDir(), "M31"), "a file with the name of an identifier")))

	const id, encoded = "ivo://x/y?NGC 1+2&3", "ivo%3A%2F%2Fx%2Fy%3FNGC%201%2B2%263"
	first := coordtest.JobID(w.CreateAs(coordtest.Alice, "cutout", "image", id))
	w.alice.wantFetched(first, encoded)
	w.alice.wantFetched(w.createByJSON("cutout", "image", id), encoded)
	w.alice.wantFetched(w.alice.ok("job submit --draft --like "+first), encoded)
	m31 := w.alice.ok("job submit cutout --draft -f image=M31")
	w.alice.wantFetched(m31, "M31")
	if got := w.alice.job(m31).Inputs[0].FileName; got != "M31" {
		t.Errorf("the file has the name %q, want its identifier", got)
	}
	w.alice.ok("job run", m31)
	if got := w.TakeLeaseOf(m31).Inputs[0].URL; got != archiveURL+"M31&band=r" {
		t.Errorf("the site must fetch %q, want the URL of M31", got)
	}

	// An input that takes only identifiers takes no other address, also not by way of an earlier job.
	other := coordtest.JobID(w.CreateAs(coordtest.Alice, "trial", "data", archiveURL+"a&b=c&band=r"))
	for _, wrong := range []string{" ", "https://other.example/a", "consort:" + other + "/data"} {
		w.PostAs(coordtest.Alice, "/rest/cutout", http.StatusBadRequest, "image", wrong)
	}

	browser := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	for _, query := range []string{"image=M31", "from=" + m31} {
		coordtest.CheckHas(t, browser.Open(http.StatusOK, "/codes/cutout?"+query), `name="image.id" value="M31"`,
			`value="id" checked`)
	}
	sent := w.PostAs(coordtest.Alice, "/codes/cutout", http.StatusSeeOther, "image.from", "id", "image.id", " M33 ")
	w.alice.wantFetched(sent.Header.Get("Location"), "M33")

	w.alice.ok("sweep submit cutout --name each --each image=M31,M33")
	w.alice.wantCells("each", "image", "M31", "M33")
	w.alice.ok("sweep submit cutout --name rows --rows", write(t, "./rows.csv", "image,radius\nM31,1\nNGC 6946,2\n"))
	w.alice.wantCells("rows", "image", "M31", "NGC 6946")
	testenv.WaitFor(t, "the row has a job", func() bool { return w.alice.rows("rows")[1].Job != "" })
	w.alice.wantFetched(w.alice.rows("rows")[1].Job, "NGC%206946")
}

func TestTryFetchesByIdentifier(t *testing.T) {
	archive := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(r.FormValue("ID"))
	}))
	defer archive.Close()
	dir := filepath.Join(t.TempDir(), "try")
	input := "input = [{ name = 'image', from = ['id'], url = '" + archive.URL + "/get?ID={ID}' }]"
	code := folder(t, source("mine", "1", input), "cat image >answer.txt")
	policy := write(t, filepath.Join(t.TempDir(), "policy.toml"), "format = 1\nfetch.urls = ['"+archive.URL+"/']\n")
	user{t: t}.ok("definition try", code, "-d", dir, "--policy", policy, "-f", "image=J0437+4715")
	wantFile(t, `"J0437+4715"`+"\n", dir, "job/work/answer.txt")
}

func TestLinksAsInputs(t *testing.T) {
	w := newWorld(t, coordtest.WithCutout)
	answer, member := coordtest.MainOutput("42"), coordtest.Output{Output: "files", Path: "out/a é%", Data: []byte("a")}
	first := w.alice.ok("job submit trial -f data=@"+write(t, filepath.Join(t.TempDir(), "one"), "1"),
		"-f", "data=@"+write(t, filepath.Join(t.TempDir(), "two"), "2"))
	w.Site.TakeLease().Commit(siteapi.Facts{}, answer, member)
	job, uploads := w.URL+"/rest/trial/"+first, w.alice.job(first).Inputs

	inputOf := func(job string) userapi.Input {
		t.Helper()
		inputs := w.alice.job(coordtest.JobID(job)).Inputs
		if len(inputs) != 1 {
			t.Fatalf("the inputs are %+v, want one", inputs)
		}
		return inputs[0]
	}
	for link, want := range map[string]string{
		job + "/results/answer":                             answer.SHA256(),
		job + "/results/result":                             answer.SHA256(),
		" " + job + "/results/answer/answer.txt#top":        answer.SHA256(),
		w.URL + "/api/v1/jobs/" + first + "/results/answer": answer.SHA256(),
		job + "/results/files/out/a%20%C3%A9%25":            member.SHA256(),
		job + "/results/files":                              member.SHA256(),
		job + "/parameters/data":                            uploads[0].SHA256,
		job + "/parameters/data.2":                          uploads[1].SHA256,
	} {
		if got := inputOf(w.CreateAs(coordtest.Alice, "trial", "data", link)); got.SHA256 != want || got.FromURL != "" {
			t.Errorf("%s gives %+v, want the stored file %s", link, got, want)
		}
		w.WantWords(w.PostAs(coordtest.Bob, "/rest/trial", http.StatusBadRequest, "data", link).Text(), "that you may read")
	}
	w.PostAs(coordtest.Alice, "/rest/trial", http.StatusBadRequest, "data", job+"/results/nope")

	link := job + "/results/answer"
	for _, fetched := range []string{strings.Replace(link, w.URL, "https://other.example", 1), job + "/results/stdout"} {
		if got := inputOf(w.CreateAs(coordtest.Alice, "trial", "data", fetched)); got.FromURL != fetched {
			t.Errorf("%s gives %+v, want it to stay a URL", fetched, got)
		}
	}
	onlyURLs := w.CreateAs(coordtest.Alice, "cutout", "flat", link)
	if got := inputOf(onlyURLs); got.FromURL != link {
		t.Errorf("an input that takes only URLs got %+v, want the URL", got)
	}

	if out := w.alice.ok("job submit trial --dry-run -f data=" + link); strings.Contains(out, "fetch") {
		t.Errorf("a site would have to fetch the link: %s", out)
	}
	browser := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	coordtest.CheckHas(t, browser.Open(http.StatusOK, "/codes/trial?extra="+url.QueryEscape(link)), `value="job" checked`)
	sent := w.PostAs(coordtest.Alice, "/codes/trial", http.StatusSeeOther, "extra.from", "url", "extra.url", link)
	w.alice.ok("sweep submit trial --name scan --each extra=" + link)
	testenv.WaitFor(t, "the row has a job", func() bool { return w.alice.rows("scan")[0].Job != "" })
	for _, job := range []string{
		sent.Header.Get("Location"), w.alice.rows("scan")[0].Job, w.createByJSON("trial", "extra", link),
	} {
		if got := inputOf(job); got.FromJob != first {
			t.Errorf("%s has the input %+v, want the result of %s", job, got, first)
		}
	}
}

func TestLinksBehindAProxy(t *testing.T) {
	const public = "https://example.org/consort"
	w := coordtest.NewWorld(t, func(c *coordinator.Config) { c.PublicURL = public })
	job := coordtest.JobID(w.Run("trial"))
	for base, isOurs := range map[string]bool{
		public: true, "https://EXAMPLE.org:443/consort": true, "https://example.org": false, public + "2": false,
		"https://example.org:8443/consort": false,
	} {
		next := w.View(coordtest.JobID(w.Create("trial", "data", base+"/rest/trial/"+job+"/results/answer")))
		if got := next.Inputs[0]; got.Awaited != isOurs {
			t.Errorf("a link below %s gives %+v; want that it waits for the job: %t", base, got, isOurs)
		}
	}
}

// TestInputIsNewerThanAnEarlierFile: a code makes a file in a lasting folder again if its input is newer, as make does.
func TestInputIsNewerThanAnEarlierFile(t *testing.T) {
	index := filepath.Join(t.TempDir(), "index")
	script := "[ " + index + " -nt $input ] || cp $input " + index + "; cp " + index + " out.txt"
	code := opusCode{"", opusEntry("input", "", "file://$ID", ""), opusEntry("output", "out.txt", "", ""), script}.imported(t)
	for _, text := range []string{"A", "B"} {
		wantRun(t, code, []string{"-finput=@" + write(t, filepath.Join(t.TempDir(), "in.txt"), text+"\n")}, "output out.txt: "+text)
	}
}
