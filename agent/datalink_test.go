package agent

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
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

// TestDataLinkFailuresLackKeys: all readers of a job see why it has failed.
func TestDataLinkFailuresLackKeys(t *testing.T) {
	const key = "PLANTEDkey"
	w := newWorld(t)
	url := archive(t, w, "[fetch]\nurls = [\"URL/\"]\n", func(rw http.ResponseWriter, r *http.Request) {
		cells, ok := map[string]string{
			"/refusal": "<TD/><TD>no access to " + r.RequestURI + "</TD>", "/links": "<TD>" + key + "/cube</TD><TD/>",
		}[r.URL.Path]
		if !ok {
			http.NotFound(rw, r)
			return
		}
		fmt.Fprint(rw, `<VOTABLE><RESOURCE type="results"><TABLE><FIELD name="ID"/><FIELD name="access_url"/>`+
			`<FIELD name="error_message"/><FIELD name="semantics"/><DATA><TABLEDATA>`+
			`<TR><TD>1</TD>`+cells+`<TD>#this</TD></TR></TABLEDATA></DATA></TABLE></RESOURCE></VOTABLE>`)
	})
	w.start()
	code := agenttest.Code("true")
	code["definition.toml"] = strings.NewReplacer(`from = ["upload"]`, `from = ["url"]`, "format = 1", "format = 2").
		Replace(code["definition.toml"])
	for path, want := range map[string]string{"/refusal": "no access to /refusal?token=…", "/links": "/…/cube"} {
		lease := w.c.Lease(code)
		lease.Inputs = []siteapi.Input{{Name: "data", FileName: "data", URL: url + path + "?token=" + key}}
		job := w.c.WaitPhase(w.c.Queue(lease), "ERROR")
		if got := job.Message; !strings.Contains(got, want) || strings.Contains(got+fmt.Sprint(job.Facts.Notes), key) {
			t.Errorf("%s: got %q with the notes %q; want %q, and no key", path, got, job.Facts.Notes, want)
		}
	}
}

// linkTable returns a DataLink answer with a row #this for each address or fault.
func linkTable(rows ...string) string {
	text := `<VOTABLE><RESOURCE type="results"><TABLE><FIELD name="ID"/><FIELD name="access_url"/>` +
		`<FIELD name="error_message"/><FIELD name="semantics"/><DATA><TABLEDATA>`
	for _, row := range rows {
		cells := "<TD>" + row + "</TD><TD/>"
		if strings.Contains(row, "Fault") {
			cells = "<TD/><TD>" + row + "</TD>"
		}
		text += "<TR><TD>1</TD>" + cells + "<TD>#this</TD></TR>"
	}
	return text + "</TABLEDATA></DATA></TABLE></RESOURCE></VOTABLE>"
}

func TestDataLinkWithSeveralFiles(t *testing.T) {
	w := newWorld(t)
	var answers, tape atomic.Int64
	url := archive(t, w, "[fetch]\nurls = [\"URL/\"]\n", func(rw http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case path == "/links" && answers.Add(1) == 1:
			fmt.Fprint(rw, linkTable("one/a", "TransientFault: busy"))
		case path == "/links":
			fmt.Fprint(rw, linkTable("one/a", fmt.Sprint("two/a?token=", answers.Load()), "empty"))
		case path == "/gap":
			fmt.Fprint(rw, linkTable("one/a", "NotFoundFault: lost"))
		case path == "/two/a" && r.URL.RawQuery == "token=2": // it has expired
			rw.WriteHeader(http.StatusForbidden)
		case path == "/one/a" && tape.Add(1) == 1:
			rw.WriteHeader(http.StatusAccepted)
		case path != "/empty":
			fmt.Fprint(rw, path)
		}
	})
	w.start()
	code := agenttest.Code("grep '' in/a in/2-a in/empty >answer.txt")
	code["definition.toml"] = strings.NewReplacer("format = 1", "format = 2", "data.txt", "in/",
		`from = ["upload"]`, "from = ['url']\nmultiplicity = '0..3'").Replace(code["definition.toml"])
	queue := func(paths ...string) siteapi.AttemptRef {
		lease := w.c.Lease(code)
		for _, path := range paths {
			lease.Inputs = append(lease.Inputs, siteapi.Input{Name: "data", FileName: "data", URL: url + path})
		}
		return w.c.Queue(lease)
	}

	ref := queue("/links")
	facts := w.c.WaitPhase(ref, "COMPLETED").Facts
	if got, want := string(w.c.Output(ref, "answer.txt")), "in/a:/one/a\nin/2-a:/two/a\n"; got != want {
		t.Errorf("the code read %q, want %q", got, want)
	}
	if in := facts.Transfers[0]; in.Files != 3 || in.Bytes != 12 || !strings.Contains(fmt.Sprint(facts.Notes), "an empty file") {
		t.Errorf("got %+v and %q, want 3 files with 12 bytes, and a note about the empty one", in, facts.Notes)
	}
	for want, paths := range map[string][]string{"NotFoundFault": {"/gap"}, "accepts at most 3": {"/links", "/more"}} {
		if got := w.c.WaitPhase(queue(paths...), "ERROR").Message; !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", paths, got, want)
		}
	}
}
