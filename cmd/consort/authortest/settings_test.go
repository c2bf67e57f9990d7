package authortest

import (
	"bytes"
	"encoding/json"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// flexible lets users change every resource.
const flexible = `duration = { default = "1h", max = "9h" }
[resources]
nodes = { default = 1, max = 9 }
tasks = { default = 1, max = 9 }
cores = { default = 1, max = 9 }
gpus = { default = 0, max = 9 }
memory = { default = "1 GiB", max = "9 GiB" }
scratch = { default = "1 GiB", max = "9 GiB" }`

// everySetting fills each setting with a value that is not its default.
func everySetting(t *testing.T) (v setting.Values) {
	all := reflect.ValueOf(&v).Elem()
	for i := range all.NumField() {
		name := all.Type().Field(i).Name
		switch field := all.Field(i).Addr().Interface().(type) {
		case **string:
			*field = new("webhook") // also a valid notice
		case **bool:
			*field = new(true)
		case **int32:
			*field = new(int32(-i))
		case **int64:
			*field = new(int64(7200 + i))
		case **time.Time:
			*field = new(time.Now().UTC().Add(48 * time.Hour).Truncate(time.Second))
		case *[]string:
			*field = []string{strings.ToLower(name) + "-a", strings.ToLower(name) + "-b"}
		default:
			t.Fatalf("add a value for the type of the setting %s", name)
		}
	}
	return v
}

// everyResource fills each resource with an amount of its own that is not its default.
func everyResource() (r userapi.Resources) {
	all := reflect.ValueOf(&r).Elem()
	for i := range all.NumField() {
		amount := int64(i + 2)
		if strings.HasSuffix(all.Type().Field(i).Name, "Bytes") {
			amount = amount<<30 + 1
		}
		all.Field(i).SetInt(amount)
	}
	return r
}

var (
	inputElement = regexp.MustCompile(`<input [^>]*name="([^"]*)" value="([^"]*)"[^>]*>`)
	snippet      = regexp.MustCompile(`(?s)<pre tabindex="0">(.*?)</pre>`)
)

// runAgain opens "Run again" for a job, and sends the form unchanged. It returns the new job.
func (w *world) runAgain(token, id string) string {
	w.T.Helper()
	b := coordtest.NewBrowser(w.T, w.Node).Login(token)
	form := "/codes/" + w.job(id).Definition
	var pairs []string
	for _, m := range inputElement.FindAllStringSubmatch(b.Open(http.StatusOK, form+"?from="+id), -1) {
		isBox := strings.Contains(m[0], `type="checkbox"`) || strings.Contains(m[0], `type="radio"`)
		if !isBox || strings.Contains(m[0], " checked") {
			pairs = append(pairs, m[1], html.UnescapeString(m[2]))
		}
	}
	return path.Base(b.Submit(form, pairs...))
}

// TestNoSettingIsLost sends every setting and resource in each way in which a job can be made or repeated.
func TestNoSettingIsLost(t *testing.T) {
	w := newWorld(t)
	w.alice.ok(publish, folder(t, source("mine", "1", `input = [{ name = "data", required = false }]`+"\n"+flexible), ""))
	w.bob.ok("user set-webhook https://hooks.example/consort")

	want, resources := everySetting(t), everyResource()
	want.After = []string{"afterany:" + coordtest.JobID(w.CreateAs(coordtest.Bob, "mine"))}
	var flags, pairs []string
	query := url.Values{}
	add := func(field, text string, flag ...string) {
		flags, pairs = append(flags, flag...), append(pairs, field, text)
		query.Add(field, text)
	}
	for _, s := range setting.All {
		for _, text := range s.Texts(&want) {
			add(s.Field, text, "--"+s.Flag+"="+text)
		}
	}
	for _, k := range definition.ResourceKinds {
		text := k.Text(resources.Amounts())
		add(k.Field(), text, "-p", k.Field()+"="+text)
	}

	check := func(how, id string, isRepeated bool) {
		t.Helper()
		job := w.job(id)
		got := job.Settings()
		for _, s := range setting.All {
			if !isRepeated || !s.Once {
				continue
			}
			if cmp.Equal(s.Texts(&got), s.Texts(&want)) {
				t.Errorf("%s: %s was repeated", how, s.Field)
			}
			_ = s.Set(&got, s.Texts(&want))
		}
		if diff := cmp.Diff(want, got) + cmp.Diff(resources, job.Resources); diff != "" {
			t.Errorf("%s (-want +got):\n%s", how, diff)
		}
	}
	first := w.bob.ok("job submit mine", flags...)
	check("submit", first, false)
	check("UWS", coordtest.JobID(w.CreateAs(coordtest.Bob, "mine", pairs...)), false)
	draft := w.CreateAs(coordtest.Bob, "mine")
	w.PostAs(coordtest.Bob, draft+"/parameters", http.StatusSeeOther, pairs...)
	check("change of a draft", coordtest.JobID(draft), false)

	b := coordtest.NewBrowser(t, w.Node).Login(coordtest.Bob)
	check("form", path.Base(b.Submit("/codes/mine", pairs...)), false)
	snippets := snippet.FindAllStringSubmatch(b.Open(http.StatusOK, "/codes/mine?"+query.Encode()), -1)
	words := regexp.MustCompile(`'[^']*'|[^\s\\]+`).FindAllString(html.UnescapeString(snippets[2][1]), -1)
	for i := range words {
		words[i] = strings.Trim(words[i], "'")
	}
	check("snippet", w.bob.ok("", words[1:len(words)-1]...), false) // without "consort" and "--wait"

	check("--like", w.bob.ok("job submit --like", first), true)
	check("rerun", w.bob.ok("prov rerun", first), true)
	check("Run again", w.runAgain(coordtest.Bob, first), true)

	w.bob.ok("sweep submit trial --name rows --each number=1")
	waits := w.bob.ok("job submit mine -f data=sweep:rows/answer", flags...)
	w.runRows(1, "1")
	w.WaitPhase(waits, "ERROR")
	w.bob.ok("sweep retry rows")
	testenv.WaitFor(t, "the new job of "+waits, func() bool { return w.job(waits).ReplacedBy != "" })
	check("new job after a retry of its source", w.job(waits).ReplacedBy, false)

	trial := w.trialOf(w.bob, "job submit mine --dry-run", flags...)
	parameters, got, err := trial.Split()
	if diff := cmp.Diff(want, got); diff != "" || err != nil || len(parameters) != len(definition.ResourceKinds) {
		t.Errorf("--dry-run: parameters %v, error %v, settings (-want +got):\n%s", parameters, err, diff)
	}

	w.bob.ok("job share --user alice", first)
	if job := w.job(w.alice.ok("prov rerun --site paris", first)); job.Notify != "" || job.AvoidSites != nil ||
		!cmp.Equal(job.Sites, []string{"paris"}) || job.Resources != resources {
		t.Errorf("rerun by another user at paris: got %+v, want no notice, only that site, and the same resources", job)
	}
}

// trialOf runs a command through a proxy, and returns the trial that the server accepted.
func (w *world) trialOf(u user, line string, more ...string) (trial userapi.Trial) {
	server, _ := url.Parse(u.server)
	forward := httputil.NewSingleHostReverseProxy(server)
	proxy := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/check") {
			body, _ := io.ReadAll(r.Body)
			_ = json.Unmarshal(body, &trial)
			r.Body = io.NopCloser(bytes.NewReader(body))
		}
		forward.ServeHTTP(rw, r)
	}))
	defer proxy.Close()
	u.server = proxy.URL
	u.want(1, "no site", line, more...) // the job is correct, but the chosen sites do not exist
	return trial
}

func TestRunLimitIsReadAlike(t *testing.T) {
	w := newWorld(t)
	w.alice.ok(publish, folder(t, source("mine", "1", flexible), ""))
	b := coordtest.NewBrowser(t, w.Node).Login(coordtest.Bob)
	for _, text := range []string{"2 h", "02:00:00", "7200"} {
		for how, id := range map[string]string{
			"flag": w.bob.ok("job submit mine --duration", text),
			"UWS":  coordtest.JobID(w.CreateAs(coordtest.Bob, "mine", "EXECUTIONDURATION", text)),
			"form": path.Base(b.Submit("/codes/mine", "EXECUTIONDURATION", text)),
		} {
			if got := w.job(id).RunLimitSeconds; got != 7200 {
				t.Errorf("%s, %q: a run limit of %d seconds, want 7200", how, text, got)
			}
		}
	}
}

// TestInputWithNameOfResult: a repeated job gets the input of the old job, and not its result of the same name.
func TestInputWithNameOfResult(t *testing.T) {
	w := newWorld(t)
	w.alice.ok(publish, folder(t, source("mine", "1", `input = [{ name = "answer" }]`), ""))
	file := "answer=@" + write(t, filepath.Join(t.TempDir(), "one.txt"), "1")
	completed := w.bob.ok("job submit mine -f", file)
	w.TakeLeaseOf(completed).Commit(siteapi.Facts{}, coordtest.MainOutput("2"))
	failed := w.bob.ok("job submit mine -f", file)
	w.TakeLeaseOf(failed).Fail("user", "no fit", siteapi.Facts{})

	for _, old := range []string{completed, failed} {
		for how, id := range map[string]string{
			"--like":    w.bob.ok("job submit --like", old),
			"rerun":     w.bob.ok("prov rerun", old),
			"Run again": w.runAgain(coordtest.Bob, old),
			"reference": w.bob.ok("job submit mine -f answer=consort:" + old + "/input:answer/one.txt"),
		} {
			if got := w.job(id).Inputs; len(got) != 1 || got[0].SHA256 != coordtest.MainOutput("1").SHA256() {
				t.Errorf("%s after a job in %s: inputs %+v, want one.txt", how, w.job(old).Phase, got)
			}
		}
	}
	plain := w.job(w.bob.ok("job submit mine -f answer=consort:" + completed + "/answer"))
	if plain.Inputs[0].SHA256 != coordtest.MainOutput("2").SHA256() {
		t.Errorf("a reference without input: gives %+v, want the result", plain.Inputs)
	}
	w.bob.want(1, `has no input "result"`, "job submit mine -f answer=consort:"+completed+"/input:result")
}

func TestDiffShowsResources(t *testing.T) {
	w := newWorld(t)
	w.alice.ok(publish, folder(t, source("mine", "1", flexible), ""))
	first := w.bob.ok("job submit mine -p resource_memory=2GiB")
	w.bob.want(0, "No differences", "prov diff", first, w.bob.ok("prov rerun", first))
	out := w.bob.want(1, "", "prov diff", first, w.bob.ok("job submit mine"))
	if !regexp.MustCompile(`\nresource +memory +2 GiB +1 GiB +differs$`).MatchString(out) {
		t.Errorf("got %s, want one line, for the memory", out)
	}
}

// TestWarningsAboutValues: a value that does not fit its xtype gives the same warning wherever it is sent.
func TestWarningsAboutValues(t *testing.T) {
	w := newWorld(t)
	w.alice.ok(publish, folder(t, source("mine", "1", `parameter = [{ name = "night", xtype = "timestamp" }]`), ""))
	w.Site.Poll(1, 0)
	const warning = `night: "soon"`
	w.bob.want(0, "Warning: "+warning, "job submit mine -p night=soon --draft")
	w.bob.want(0, "Warning: "+warning, "job submit mine -p night=soon --dry-run")
	w.bob.want(0, `"warnings"`, "job submit mine -p night=soon --dry-run -o json")

	draft := w.CreateAs(coordtest.Bob, "mine")
	header := w.PostAs(coordtest.Bob, draft+"/parameters", http.StatusSeeOther, "night", "soon").Header
	if got, _ := url.PathUnescape(header.Get(userapi.WarningHeader)); !strings.HasPrefix(got, warning) {
		t.Errorf("change of a draft: warning %q, want %s", got, warning)
	}
}
