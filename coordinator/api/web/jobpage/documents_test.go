package jobpage_test

import (
	"bytes"
	"image"
	"image/png"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"consort/coordinator/api/web/jobpage"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

func TestDocumentsAndGallery(t *testing.T) {
	var picture bytes.Buffer
	if err := png.Encode(&picture, image.NewGray(image.Rect(0, 0, 2, 2))); err != nil {
		t.Fatal(err)
	}
	w := newJobWorld(t)
	job, a := w.start("trial")
	a.Commit(siteapi.Facts{}, coordtest.MainOutput("%PDF-1.4\n"),
		coordtest.Output{Output: "side", Path: "side.txt", ContentType: "text/html", Data: []byte(`<img src="out/a.png">`)},
		coordtest.Output{Output: "files", Path: "out/a.png", Data: picture.Bytes()},
		coordtest.Output{Output: "files", Path: "out/b.png", Data: []byte("no picture")},
		coordtest.Output{Output: "files", Path: "out/index.html", Data: []byte(`<img src="a.png"><img src="../../a.png">`)},
	)

	html := w.alice.Open(200, job)
	coordtest.CheckHas(t, html, `<iframe src="`+job+`/view?result=answer"`, `<iframe sandbox src="`+job+`/view?result=side"`,
		`<iframe sandbox src="`+job+`/view?path=out%2Findex.html&amp;result=files"`, `/results/files/out/a.png" alt=""`,
		">out/b.png</a>")
	for query, want := range map[string][3]string{
		"result=answer":                    {"application/pdf", "default-src 'none';", "%PDF"},
		"result=side":                      {"text/html", "sandbox; default-src 'none';", `<img src="data:image/png;base64,iVBOR`},
		"result=files&path=out/index.html": {"text/html", "sandbox; default-src 'none';", `"><img>`},
		"result=files&path=out/a.png":      {"text/html", "sandbox; default-src 'none';", "neither HTML nor a notebook"},
	} {
		got := w.alice.Send(coordtest.Request{Method: "GET", Path: job + "/view?" + query})
		if !strings.HasPrefix(got.Header.Get("Content-Type"), want[0]) || !strings.Contains(got.Text(), want[2]) ||
			!strings.HasPrefix(got.Header.Get("Content-Security-Policy"), want[1]) {
			t.Errorf("%s: got %v %s, want %q", query, got.Header, got.Text(), want)
		}
		if p := got.Header.Get("Content-Security-Policy"); strings.Contains(p, "*") || strings.Contains(p, "http") {
			t.Errorf("%s: the policy is %q, want one that allows no requests", query, p)
		}
		w.bob.Open(404, job+"/view?"+query)
	}
	w.bob.Open(404, job+"/plot?result=answer")
	w.alice.Open(404, job+"/view?result=files&path=out/nothing")
}

func TestTableOfTextForTOPCAT(t *testing.T) {
	w := newJobWorld(t)
	job, a := w.start("trial")
	a.Commit(siteapi.Facts{}, coordtest.MainOutput("# wave flux\n1 2.5\n2 3.5\n3 1\n"))

	coordtest.CheckHas(t, w.alice.Open(200, job), `data-samp="table.load.votable"`, "/link?as=votable&amp;result=answer",
		job+"/plot?result=answer")
	coordtest.CheckHas(t, w.alice.Open(200, job+"/plot?result=answer"), "<svg", ">flux<")
	link := strings.TrimPrefix(w.alice.Open(200, job+"/link?as=votable&result=answer"), w.URL)
	coordtest.CheckHas(t, coordtest.NewBrowser(t, w.Node).Open(200, link), `name="flux" datatype="double"`, "<TD>3.5</TD>")
}

func TestOtherTablesForTOPCAT(t *testing.T) {
	w := newJobWorld(t)
	for content, want := range map[string]string{
		"|   a|     b|\n| int|double|\n    1    2.5\n": `data-format="ipac"`,
		"name   z\n---- ---\nM 31 0.0\n":               "/link?as=votable&amp;result=side",
		"\x89HDF\r\n\x1a\n\x00":                        "TOPCAT does not read HDF5",
	} {
		job, a := w.start("trial")
		a.Commit(siteapi.Facts{}, coordtest.MainOutput("42"),
			coordtest.Output{Output: "side", Path: "side.txt", ContentType: "application/octet-stream", Data: []byte(content)})
		coordtest.CheckHas(t, w.alice.Open(200, job), want)
	}
}

func TestGalleryCountsAsPeopleDo(t *testing.T) {
	outputs := []coordtest.Output{coordtest.MainOutput("42")}
	for _, n := range strings.Fields("1 10 11 12 2 3 4 5 6 7 8 9") {
		outputs = append(outputs, coordtest.Output{
			Output: "files", Path: "out/fig" + n + ".gif", Data: []byte("GIF89a\x01\x00\x01\x00\x00\x00\x00;"),
		})
	}
	w := newJobWorld(t)
	job, a := w.start("trial")
	a.Commit(siteapi.Facts{}, outputs...)

	var got []string
	for _, m := range regexp.MustCompile(`loading="lazy">fig(\d+)`).FindAllStringSubmatch(w.alice.Open(200, job), -1) {
		got = append(got, m[1])
	}
	if want := "1 2 3 4 5 6 7 8 9 10"; strings.Join(got, " ") != want {
		t.Errorf("the gallery has the figures %v, want %s", got, want)
	}
}

func TestDrawingHasATimeLimit(t *testing.T) {
	jobpage.EndDrawing(t)
	w := newJobWorld(t)
	job, a := w.start("trial")
	a.Commit(siteapi.Facts{}, coordtest.MainOutput("42"))
	for _, route := range []string{"/image", "/plot", "/view"} {
		coordtest.CheckHas(t, w.alice.Open(http.StatusServiceUnavailable, job+route+"?result=answer"), "took too long")
	}
}
