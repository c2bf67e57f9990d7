package jobpage_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/api/web/jobpage"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// TestSlowPreview checks that a page without time for previews has everything else.
func TestSlowPreview(t *testing.T) {
	jobpage.BlockPreviews(t, 20*time.Millisecond)
	w := newJobWorld(t)
	job, a := w.start("trial")
	file := coordtest.Output{Output: "files", Path: "out/b.txt", Data: []byte("b")}
	a.Commit(siteapi.Facts{}, coordtest.MainOutput("42"), file)

	html := w.alice.Open(200, job)
	coordtest.CheckHas(t, html, `value="delete"`, job+`?show=answer#result-answer"`, "/results/files/out/b.txt")
	checkLacks(t, html, "took too long")
	coordtest.CheckHas(t, w.alice.Open(200, job+"?show=answer"), "The preview took too long", `value="delete"`)

	r := coordtest.Request{Method: "GET", Path: job + "?show=answer", Header: http.Header{"Hx-Request": {"true"}}}
	if part := w.alice.Send(r); part.Status != 200 || !strings.Contains(part.Text(), "The preview took too long") {
		t.Errorf("status %d: %s", part.Status, part.Text())
	}
}

// TestFurtherHDUs checks that the page counts the HDUs that it leaves out, and shows them on demand.
func TestFurtherHDUs(t *testing.T) {
	data, err := os.ReadFile("../../../preview/testdata/variants/six-hdus.fits")
	if err != nil {
		t.Fatal(err)
	}
	w := newJobWorld(t)
	job, a := w.start("trial")
	a.Commit(siteapi.Facts{}, coordtest.MainOutput(string(data)))

	html := w.alice.Open(200, job)
	coordtest.CheckHas(t, html, "Header of HDU 3", "2 more HDUs.", job+`?show=answer#result-answer"`)
	checkLacks(t, html, "Header of HDU 4")
	html = w.alice.Open(200, job+"?show=answer")
	coordtest.CheckHas(t, html, "Header of HDU 5")
	checkLacks(t, html, "more HDUs")
}

// TestPreviewEndsWithClient checks that the server does not work on a preview after its client has disconnected.
func TestPreviewEndsWithClient(t *testing.T) {
	jobpage.BlockPreviews(t, time.Hour)
	w := newJobWorld(t)
	job, a := w.start("trial")
	a.Commit(siteapi.Facts{}, coordtest.MainOutput("42"))

	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	r, err := http.NewRequestWithContext(ctx, "GET", w.URL+job+"?show=answer", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Cookie", "consort-session="+w.alice.Session)
	r.Header.Set("HX-Request", "true")
	done := make(chan error, 1)
	go func() {
		answer, err := w.Client.Do(r)
		if err == nil {
			err = answer.Body.Close()
		}
		done <- err
	}()

	waitForPreviews(t, true)
	leave()
	if err := <-done; err == nil {
		t.Error("the request got an answer")
	}
	waitForPreviews(t, false)
}

// waitForPreviews waits until the server works on previews, or until it does not.
func waitForPreviews(t *testing.T, wanted bool) {
	t.Helper()
	stacks := make([]byte, 4<<20)
	testenv.WaitFor(t, fmt.Sprintf("work on previews: %t", wanted), func() bool {
		all := string(stacks[:runtime.Stack(stacks, true)])
		return strings.Contains(all, "jobpage.blockedPreview(") == wanted
	})
}

// TestUnreadableResult checks that a failing disk hides no other result.
func TestUnreadableResult(t *testing.T) {
	var dir string
	w := newJobWorld(t, func(c *coordinator.Config) { dir = c.Dir })
	job, a := w.start("trial")
	broken := coordtest.Output{Output: "side", Path: "side.txt", Data: []byte("broken")}
	a.Commit(siteapi.Facts{}, coordtest.MainOutput("forty-two"), broken)

	file := filepath.Join(dir, "content", "sha256", broken.SHA256()[:2], broken.SHA256())
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(filepath.Base(file), file); err != nil { // to itself: opening it fails
		t.Fatal(err)
	}
	coordtest.CheckHas(t, w.alice.Open(200, job), "forty-two", "The server cannot show this now")
}
