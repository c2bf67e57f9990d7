package worldtest

import (
	"encoding/base64"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/testenv"
)

// query is a definition that the TAP client of astroquery can use: it sends these parameters, and reads "result".
const query = `format = 1
name = "async"
version = "1"
title = "Query"
[run]
command = ["/bin/true"]
[[parameter]]
name = "lang"
required = false
[[parameter]]
name = "format"
required = false
[[parameter]]
name = "tapclient"
required = false
[[parameter]]
name = "query"
required = false
[[output]]
name = "table"
main = true
file = "result.vot"
content_type = "application/x-votable+xml"
`

// table is a VOTable with one number.
const table = `<VOTABLE version="1.4" xmlns="http://www.ivoa.net/xml/VOTable/v1.3"><RESOURCE type="results">
<INFO name="QUERY_STATUS" value="OK"/><TABLE><FIELD name="flux" datatype="int"/>
<DATA><TABLEDATA><TR><TD>42</TD></TR></TABLEDATA></DATA></TABLE></RESOURCE></VOTABLE>`

const adaPassword = "rose-garden" // the script stilts splits arguments with spaces

// clientWorld is a coordinator with the user ada.
type clientWorld struct {
	*coordtest.World
	anonymous bool // whether it serves callers without a login
}

func newClientWorld(t *testing.T, anonymous bool) *clientWorld {
	w := &clientWorld{coordtest.NewWorld(t, coordtest.WithGuests, func(c *coordinator.Config) {
		c.Auth.Anonymous = anonymous
		files := fstest.MapFS{"async/definition.toml": &fstest.MapFile{Data: []byte(query)}}
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "query", FS: files})
	}), anonymous}
	w.AddUser("ada", adaPassword)
	return w
}

// completed returns the URL of the result of a new job. Without a password, the job is anonymous.
func (w *clientWorld) completed(user, password string) string {
	w.T.Helper()
	r := coordtest.Form("/rest/async", "PHASE", "RUN")
	if user != "" {
		r.Header = http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))}}
	}
	job := w.Want(http.StatusSeeOther, w.Do(r)).Header.Get("Location")
	w.Site.Complete(job, coordtest.Output{Output: "table", Path: "result.vot", ContentType: "application/x-votable+xml", Data: []byte(table)})
	return job + "/results/result"
}

// TestClients reads results with the clients that astronomers use: anonymously, by HTTP Basic, and by the cookie of a
// login.
func TestClients(t *testing.T) {
	t.Parallel()
	for name, anonymous := range map[string]bool{"login possible": true, "login required": false} {
		t.Run(name, func(t *testing.T) {
			w := newClientWorld(t, anonymous)
			open, private := "", w.completed("ada", adaPassword)
			if anonymous {
				open = w.completed("", "")
			}
			t.Run("curl", func(t *testing.T) { tryCurl(t, w, open, private) })
			t.Run("stilts", func(t *testing.T) { tryStilts(t, open, private) })
			t.Run("python", func(t *testing.T) {
				out := runPython(t, "testdata/clients.py", w.URL, "ada", adaPassword, private, open)
				if !strings.HasSuffix(out, "all is well\n") { // astroquery prints messages before it
					t.Errorf("got %q", out)
				}
			})
		})
	}
}

func tryCurl(t *testing.T, w *clientWorld, open, private string) {
	curl := testenv.Need(t, "curl")[0]
	run := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), curl, append([]string{"-sS", "--noproxy", "*"}, args...)...).CombinedOutput()
		if err != nil {
			t.Errorf("curl %s: %v: %s", args, err, out)
		}
		return string(out)
	}
	status := []string{"-o", "/dev/null", "-w", "%{http_code}"}

	if open != "" && run(open) != table {
		t.Error("the anonymous result is wrong")
	}
	if got := run(append(status, private)...); got != "401" {
		t.Errorf("without a login: %s", got)
	}
	if run("-u", "ada:"+adaPassword, private) != table || run("--anyauth", "-u", "ada:"+adaPassword, private) != table {
		t.Error("by Basic: the result is wrong")
	}
	cookies := filepath.Join(t.TempDir(), "cookies")
	run("-c", cookies, "-d", "username=ada", "--data-urlencode", "password="+adaPassword, w.URL+"/login")
	if run("-b", cookies, private) != table {
		t.Error("by cookie: the result is wrong")
	}
	if got := run(append(status, "-b", cookies, "-d", "PHASE=RUN", w.URL+"/rest/async")...); got != "303" {
		t.Errorf("create a job by cookie: %s", got)
	}
}

// stiltsCommand runs STILTS without Java's second compiler, which costs more than it saves in a short run.
func stiltsCommand(t *testing.T, args ...string) *exec.Cmd {
	java := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"}
	return exec.CommandContext(t.Context(), testenv.Need(t, "stilts")[0], append(java, args...)...)
}

// tryStilts reads tables with STILTS. Its version in Debian knows only Basic; later ones also know ivoa_cookie.
func tryStilts(t *testing.T, open, private string) {
	read := func(url string, options ...string) string {
		args := append(options, "tpipe", "in="+url, "ifmt=votable", "ofmt=csv")
		out, _ := stiltsCommand(t, args...).CombinedOutput()
		return string(out)
	}
	if open != "" && read(open) != "flux\n42\n" {
		t.Errorf("anonymously: %s", read(open))
	}
	if got := read(private); !strings.Contains(got, "401") {
		t.Errorf("without a login: %s", got)
	}
	got := read(private, "-Dstar.basicauth.user=ada", "-Dstar.basicauth.password="+adaPassword)
	if got != "flux\n42\n" {
		t.Errorf("by Basic: %s", got)
	}
}
