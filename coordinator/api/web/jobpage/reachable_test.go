package jobpage_test

import (
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// find returns the first group of a pattern in a page.
func find(t *testing.T, page, pattern string) string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(page)
	if found == nil {
		t.Fatalf("the page lacks %s:\n%s", pattern, page)
	}
	return html.UnescapeString(found[1])
}

func TestNoLinkToDeletedJob(t *testing.T) {
	w := newJobWorld(t)
	first := w.complete()
	second := w.complete("data", "consort:"+coordtest.JobID(first)+"/answer")
	coordtest.CheckHas(t, w.alice.Open(200, second), `href="`+first+`"`, `href="`+first+`#result-answer"`)

	w.alice.Submit("/jobs/confirm", "do", "delete", "job", coordtest.JobID(first))
	checkLacks(t, w.alice.Open(200, second), `href="`+first)
}

func TestVisitorGetsNoLinkThatNeedsAnAccount(t *testing.T) {
	w := newJobWorld(t, func(c *coordinator.Config) { c.Auth.Anonymous = false })
	page := w.complete()
	id := coordtest.JobID(page)
	made := w.alice.Send(coordtest.Form(page+"/share", "days", "7")).Text()
	name := find(t, made, `This is link <code>(\w+)<`)
	link := find(t, made, `(/jobs/\w+/open\?key=`+strings.ToUpper(name)+`\w{26})"`)

	visitor := coordtest.NewBrowser(t, w.Node)
	opened := visitor.Send(coordtest.Request{Method: http.MethodGet, Path: link})
	coordtest.CheckHas(t, strings.Join(opened.Header.Values("Set-Cookie"), "\n"), "path=/cite/"+id)
	checkLacks(t, visitor.Open(200, page), "/usage/footprint", "Use in another code")
	checkLacks(t, visitor.Open(200, "/cite/"+id), "consort crate")

	record := "/rest/trial/" + id + "/provsvg"
	coordtest.CheckHas(t, w.alice.Open(200, record), "ID=job%3A"+id)
	shown := visitor.Open(200, record)
	coordtest.CheckHas(t, shown, page)
	checkLacks(t, shown, "ID=job%3A", "ID=ent%3A")
}

func TestIgnoredSharingIsRefused(t *testing.T) {
	w := newJobWorld(t)
	page := w.complete()
	for _, pairs := range [][]string{{"user", " "}, {"group", ""}, {"user", "alice"}, {"days", "0"}, {"other", "x"}} {
		if a := w.alice.Send(coordtest.Form(page+"/share", pairs...)); a.Status != http.StatusBadRequest {
			t.Errorf("share with %q: got status %d, want 400", pairs, a.Status)
		}
	}
}

func TestResultInAnotherCode(t *testing.T) {
	w := newJobWorld(t)
	other, page := w.complete("text", "red"), w.complete("text", "blue")
	id := coordtest.JobID(page)
	shown := w.alice.Open(200, page)
	checkLacks(t, shown, "/codes/periodogram?") // it takes CSV

	form := w.alice.Open(200, find(t, shown, `href="(/codes/trial\?data=[^"]+)"`))
	chosen := find(t, form, `value="consort:`+id+`/answer" selected>([^<]+)<`)
	w.WantWords(chosen, "text blue", " UTC", id[:11])
	w.WantWords(find(t, form, `value="consort:`+coordtest.JobID(other)+`/answer">([^<]+)<`), "text red")

	coordtest.NewBrowser(t, w.Node).Login(coordtest.Operator).Submit("/admin/codes/trial", "do", "close")
	checkLacks(t, w.alice.Open(200, page), "/codes/trial?")
	checkLacks(t, w.alice.Open(200, "/codes/trial"), `value="RUN"`)
}

func TestReaderStaysWithTheirLog(t *testing.T) {
	for _, order := range [][2]string{{"stdout", "stderr"}, {"stderr", "stdout"}} {
		w := newJobWorld(t)
		page, a := w.start("trial")
		w.sendLog(a, order[0], 0, "what the reader follows\n")
		shown := w.alice.Open(200, page)
		options := find(t, shown, `data-live="[^?]+(\?[^"]+)"`)
		search := find(t, shown, `(?s)(<div id="log-search">.*?</div>)`)

		w.sendLog(a, order[1], 0, "the other log\n")
		w.sendLog(a, order[0], len("what the reader follows\n"), strings.Repeat("more\n", 300))
		shown = w.alice.Open(200, page+options)
		checkLacks(t, shown, "the other log")
		coordtest.CheckHas(t, html.UnescapeString(shown), "Earlier lines", search) // so no update replaces the form
		if order[0] == "stdout" {
			checkLacks(t, w.alice.Open(200, page), "the other log")
		}

		a.Commit(siteapi.Facts{}, coordtest.MainOutput("a"))
		coordtest.CheckHas(t, w.alice.Open(200, page+options), `id="log-find"`)
	}
}
