package uws_test

import (
	"bytes"
	"encoding/xml"
	"net/http"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/schemas"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/uws"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(testenv.MainInMemory(m), coordtest.KnownLeaks()...)
}

const form = "application/x-www-form-urlencoded"

// world is a coordinator with a site. It keeps all documents for validation.
type world struct {
	*coordtest.Node
	t    *testing.T
	site *coordtest.Site
	mu   sync.Mutex
	docs [][]byte
}

func newWorld(t *testing.T, change ...func(*coordinator.Config)) *world {
	n := coordtest.New(t, change...)
	w := &world{Node: n, t: t, site: n.AddSite("paris")}
	t.Cleanup(func() {
		if len(w.docs) > 0 && testenv.SlowTier() { // without xmllint, the test has still passed
			schemas.Validate(t, schemas.UWS, w.docs...)
		}
	})
	return w
}

// job reads a job document.
func (w *world) job(url string) *uws.Job {
	w.t.Helper()
	a := w.Get(url)
	if a.Status != http.StatusOK {
		w.t.Fatalf("GET %s: %d %s", url, a.Status, a.Text())
	}
	j, err := uws.ParseJob(bytes.NewReader(a.Body))
	if err != nil {
		w.t.Fatalf("parse %s: %v", a.Text(), err)
	}
	w.keep(a.Body)
	return j
}

func (w *world) keep(doc []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.docs = append(w.docs, doc)
}

func (w *world) list(path string) []uws.JobRef {
	w.t.Helper()
	a := w.Get(path)
	if a.Status != http.StatusOK {
		w.t.Fatalf("GET %s: %d %s", path, a.Status, a.Text())
	}
	w.keep(a.Body)
	return parseJobList(w.t, a.Body)
}

func parseJobList(t testing.TB, document []byte) []uws.JobRef {
	t.Helper()
	var list struct {
		Jobs []struct {
			ID      string    `xml:"id,attr"`
			Href    string    `xml:"http://www.w3.org/1999/xlink href,attr"`
			Phase   uws.Phase `xml:"phase"`
			RunID   string    `xml:"runId"`
			OwnerID string    `xml:"ownerId"`
			Created time.Time `xml:"creationTime"`
		} `xml:"http://www.ivoa.net/xml/UWS/v1.0 jobref"`
	}
	if err := xml.Unmarshal(document, &list); err != nil {
		t.Fatal(err)
	}
	var refs []uws.JobRef
	for _, j := range list.Jobs {
		refs = append(refs, uws.JobRef{
			ID: j.ID, Href: j.Href, Phase: j.Phase, RunID: j.RunID, OwnerID: j.OwnerID, CreationTime: j.Created,
		})
	}
	return refs
}

// phase checks the phase of a job. The answer must not have a line break.
func (w *world) phase(job string, want uws.Phase) {
	w.t.Helper()
	if got := w.Get(job + "/phase").Text(); got != string(want) {
		w.t.Errorf("phase %q, want %q", got, want)
	}
}

func (w *world) status(want int, a *coordtest.Answer) *coordtest.Answer {
	w.t.Helper()
	if a.Status != want {
		w.t.Errorf("status %d, want %d: %s", a.Status, want, a.Text())
	}
	return a
}

// complete runs a job of the definition probe to its end.
func (w *world) complete(pairs ...string) string {
	w.t.Helper()
	job := w.Create("probe", append(pairs, "PHASE", "RUN")...)
	a := w.site.TakeLease()
	a.Report("running")
	logs := []siteapi.Log{a.StoreLog("stdout", "out\n"), a.StoreLog("stderr", "")}
	a.Commit(siteapi.Facts{Logs: logs}, coordtest.Output{
		Output: "answer", Path: "answer.txt", ContentType: "text/plain", Data: []byte("done\n0123456789"),
	})
	return job
}
