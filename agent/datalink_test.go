package agent

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/shared/siteapi"
)

// TestDataLinkInFormatOne: a published definition gets the table of links, and its user gets the address of the file.
func TestDataLinkInFormatOne(t *testing.T) {
	const links = `<VOTABLE><RESOURCE type="results"><TABLE><FIELD name="ID"/><FIELD name="access_url"/>` +
		`<FIELD name="error_message"/><FIELD name="semantics"/><DATA><TABLEDATA>` +
		`<TR><TD>1</TD><TD>cube</TD><TD/><TD>#this</TD></TR></TABLEDATA></DATA></TABLE></RESOURCE></VOTABLE>`
	w := newWorld(t)
	url := archive(t, w, "[fetch]\nurls = [\"URL/\"]\n", func(rw http.ResponseWriter, r *http.Request) {
		fmt.Fprint(rw, map[string]string{"/links": links, "/cube": "the cube"}[r.URL.Path])
	})
	w.start()
	for format, want := range map[string]string{"1": links, "2": "the cube"} {
		code := agenttest.Code("cat data.txt >answer.txt # format " + format)
		text := strings.Replace(code["definition.toml"], `from = ["upload"]`, `from = ["url"]`, 1)
		code["definition.toml"] = strings.Replace(text, "format = 1", "format = "+format, 1)
		lease := w.c.Lease(code)
		lease.Inputs = []siteapi.Input{{Name: "data", FileName: "data", URL: url + "/links"}}
		ref := w.c.Queue(lease)

		notes := strings.Join(w.c.WaitPhase(ref, "COMPLETED").Facts.Notes, "\n")
		if got := string(w.c.Output(ref, "answer.txt")); got != want || !strings.Contains(notes, url+"/cube") {
			t.Errorf("format %s: the code read %q, with the notes %q; want %q, and the file's URL", format, got, notes, want)
		}
	}
}
