package worldtest

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"consort/agent/policy"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// imitations are servers on loopback that answer as the clients of real archives expect. Their data are invented.
type imitations struct {
	*testing.T
	hosts      map[string]*httptest.Server // by the name of the real one
	routes     map[string]*http.ServeMux
	signatures atomic.Int64
	sent       sync.Map // *atomic.Int64: how often a file was sent whole, by its name
}

const imitatedSecret = "s3cret-Vb81kQ"

var imitatedHost = regexp.MustCompile(`https?://([a-z][a-z0-9.-]+)`)

// local replaces the real hosts in a text.
func (m *imitations) local(text string) string {
	return imitatedHost.ReplaceAllStringFunc(text, func(address string) string {
		_, host, _ := strings.Cut(address, "//")
		if m.hosts[host] == nil {
			m.routes[host] = http.NewServeMux()
			m.hosts[host] = httptest.NewServer(m.routes[host])
			m.Cleanup(m.hosts[host].Close)
		}
		return m.hosts[host].URL
	})
}

func (m *imitations) handle(route string, h http.HandlerFunc) {
	host, path, _ := strings.Cut(route, "/")
	m.local("https://" + host)
	m.routes[host].Handle("/"+path, h)
}

// needs answers with a status unless a header has a value, in which SECRET stands for the secret.
func needs(header, value string, status int, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(header) != strings.ReplaceAll(value, "SECRET", imitatedSecret) {
			w.WriteHeader(status)
			return
		}
		h(w, r)
	}
}

// stranger is for addresses outside all prefixes.
func (m *imitations) stranger(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" || strings.Contains(fmt.Sprint(r.Header, r.URL), imitatedSecret) {
			m.Errorf("%s got %v, want no login", r.URL, r.Header)
		}
		h(w, r)
	}
}

// file sends its name as its content, with an ETag or else with a checksum.
func (m *imitations) file(name string, hasETag bool) http.HandlerFunc {
	count := new(atomic.Int64)
	m.sent.Store(name, count)
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Disposition", "attachment; filename="+name)
		w.Header().Set("Cache-Control", "private, max-age=0")
		if hasETag {
			w.Header().Set("ETag", `"`+name+`"`)
		} else {
			w.Header().Set("Digest", fmt.Sprintf("md5=%x", md5.Sum([]byte(name))))
		}
		if r.Header.Get("Range")+r.Header.Get("If-None-Match") == "" {
			count.Add(1)
		}
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(name))
	}
}

func (m *imitations) sign(text string) string {
	return strings.ReplaceAll(text, "SIGNATURE", fmt.Sprint("signed", m.signatures.Add(1)))
}

func (m *imitations) redirect(status int, target string) http.HandlerFunc {
	target = m.local(target)
	return func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, m.sign(target), status) }
}

// links sends a DataLink answer. A row has its semantics, and an address or the name of a service.
func (m *imitations) links(rows ...string) http.HandlerFunc {
	text := `<?xml version="1.0"?><VOTABLE version="1.3"><RESOURCE type="results"><INFO name="QUERY_STATUS" value="OK"/><TABLE>`
	for name := range strings.FieldsSeq("ID access_url service_def error_message semantics") {
		text += `<FIELD name="` + name + `" datatype="char" arraysize="*"/>`
	}
	text += "<DATA><TABLEDATA>"
	for _, row := range rows {
		semantics, target, _ := strings.Cut(row, " ")
		cells := "<TD/><TD>" + target + "</TD>"
		if strings.Contains(target, "://") {
			cells = "<TD>" + html.EscapeString(m.local(target)) + "</TD><TD/>"
		}
		text += "<TR><TD>1</TD>" + cells + "<TD/><TD>" + semantics + "</TD></TR>"
	}
	text += `</TABLEDATA></DATA></TABLE></RESOURCE><RESOURCE type="meta" ID="service" utype="adhoc:service"/></VOTABLE>`
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/x-votable+xml;content=datalink")
		fmt.Fprint(w, m.sign(text))
	}
}

const (
	cadcHost = "ws.cadc-ccda.hia-iha.nrc-cnrc.gc.ca"
	esoFiles = "https://dataportal.eso.org/dataPortal/file/"
	esoLinks = "http://archive.eso.org/datalink/links?ID=ivo://eso.org/ID?ADP.1"
)

func newImitations(t *testing.T) *imitations {
	m := &imitations{T: t, hosts: map[string]*httptest.Server{}, routes: map[string]*http.ServeMux{}}
	const login = "Authorization"

	m.handle("archive.eso.org/datalink/links", m.stranger(m.links("#preview "+esoFiles+"ADP.2", "#this "+esoFiles+"ADP.1")))
	m.handle("dataportal.eso.org/dataPortal/file/ADP.1", needs(login, "Bearer SECRET", 401, m.file("eso.fits", true)))
	m.handle("dataportal.eso.org/dataPortal/file/PUBLIC", needs(login, "", 401, m.file("public.fits", true)))

	m.handle("mast.stsci.edu/api/v0.1/Download/file", needs(login, "token SECRET", 401, m.file("mast.fits", true)))

	raven, cookie := "https://"+cadcHost+"/raven/files/cadc:CFHT/", `CADC_SSO="SECRET"`
	m.handle(cadcHost+"/caom2ops/datalink",
		needs("Cookie", cookie, 403, m.links("#this "+raven+"1.fits", "#cutout service", "#this "+raven+"2.fits")))
	for _, name := range []string{"1.fits", "2.fits"} {
		m.handle(cadcHost+"/raven/files/cadc:CFHT/"+name,
			needs("Cookie", cookie, 403, m.redirect(303, "https://ws-uv.canfar.net/minoc/files/SIGNATURE/"+name)))
		m.handle("ws-uv.canfar.net/minoc/files/{key}/"+name, m.stranger(m.file(name, false)))
	}

	m.handle("astroarchive.noirlab.edu/api/retrieve/0a1b/", needs(login, "SECRET", 403, m.file("noirlab.fits", true)))
	m.handle("datalab.noirlab.edu/query/query", needs("X-DL-AuthToken", "SECRET", 401, m.file("mydb.csv", true)))

	m.handle("archive-api.lco.global/frames/7/", needs(login, "Token SECRET", 404, m.file("frame.json", true)))
	m.handle("archive-lco-global.s3.amazonaws.com/7", m.stranger(m.file("lco.fits", true)))

	basic := "Basic " + base64.StdEncoding.EncodeToString([]byte("NAME:"+imitatedSecret))
	m.handle("almascience.org/datalink/sync", m.redirect(302, "https://almascience.eso.org/datalink/sync?ID=uid://A001/X1"))
	m.handle("almascience.eso.org/datalink/sync", m.links("#this https://almascience.org/dataPortal/1.tar", "#this service"))
	m.handle("almascience.org/dataPortal/1.tar", m.redirect(302, "https://almascience.eso.org/dataPortal/1.tar"))
	m.handle("almascience.eso.org/dataPortal/1.tar", needs(login, basic, 401, m.file("alma.tar", true)))

	m.handle("data.lsst.cloud/api/datalink/links", needs(login, "Bearer SECRET", 401,
		m.links("#this https://storage.googleapis.com/dp/1?X-Goog-Expires=3600&X-Goog-Signature=SIGNATURE", "#cutout service")))
	m.handle("storage.googleapis.com/dp/1", m.stranger(m.file("rubin.fits", true)))
	return m
}

// archiveCases has the inputs of a job, and the files that its code must get, for each row of the manual.
var archiveCases = map[string]struct{ inputs, files string }{
	"ESO":            {esoLinks, "eso.fits"},
	"MAST":           {"https://mast.stsci.edu/api/v0.1/Download/file?uri=mast:JWST/product/1.fits", "mast.fits"},
	"CADC":           {"https://" + cadcHost + "/caom2ops/datalink?ID=ivo://cadc.nrc.ca/CFHT?1", "1.fits 2.fits"},
	"NOIRLab":        {"https://astroarchive.noirlab.edu/api/retrieve/0a1b/", "noirlab.fits"},
	"Astro Data Lab": {"https://datalab.noirlab.edu/query/query?sql=select+*+from+mydb://a&ofmt=csv", "mydb.csv"},
	"ALMA":           {"https://almascience.org/datalink/sync?ID=uid://A001/X1", "alma.tar"},
	"Rubin":          {"https://data.lsst.cloud/api/datalink/links?ID=butler://dp/1", "rubin.fits"},
	"Las Cumbres": {
		"https://archive-api.lco.global/frames/7/ " +
			"https://archive-lco-global.s3.amazonaws.com/7?versionId=1&X-Amz-Signature=SIGNATURE", "frame.json lco.fits",
	},
}

// archiveOptions returns the options of consort credential add in each row of the manual.
func archiveOptions(t *testing.T) map[string][]string {
	manual, err := os.ReadFile("../../../docs/users/credentials.md")
	if err != nil {
		t.Fatal(err)
	}
	options := map[string][]string{}
	rows := regexp.MustCompile("(?m)^\\| ([^|]+) \\| (`https[^|]+)\\|(.*)\\|$")
	for _, row := range rows.FindAllStringSubmatch(string(manual), -1) {
		for _, prefix := range regexp.MustCompile("https://[^`]+").FindAllString(row[2], -1) {
			options[row[1]] = append(options[row[1]], "--prefix", prefix)
		}
		for _, word := range regexp.MustCompile("'[^']*'|[^ `]+").FindAllString(row[3], -1) {
			options[row[1]] = append(options[row[1]], strings.Trim(word, "'"))
		}
	}
	if len(options) != len(archiveCases) {
		t.Fatalf("the manual has %v, want a row for each of the %d archives", options, len(archiveCases))
	}
	return options
}

const gatherDefinition = `format = 2
name = "gather"
version = "1"
title = "Lists its inputs with their content"
input = [{ name = "data", file = "in/", from = ["url"], multiplicity = "1..*" }]
output = [{ name = "answer", file = "answer.txt", main = true }]
run = { command = ["sh", "-c", "cd in && grep -H '' * >../answer.txt"] }
`

// TestArchives stores each credential as the manual says, and fetches files from an imitation of its archive.
func TestArchives(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "bwrap") // without a sandbox, the site is unprotected
	m, s := newImitations(t), newStandalone(t, "", "")
	s.publishText(t, gatherDefinition)
	allowed := allowAll()
	allowed.Allow = append(allowed.Allow, policy.Rule{Definition: "gather", Versions: []string{policy.AnyVersion}})
	for _, server := range m.hosts {
		allowed.Fetch.URLs = append(allowed.Fetch.URLs, server.URL+"/")
	}
	writePolicy(t, filepath.Join(s.agentDir(), "policy.toml"), allowed)

	for archive, options := range archiveOptions(t) {
		t.Run(archive, func(t *testing.T) { m.followRow(t, s, archive, options) })
	}

	u := s.userIn(t)
	s.credentialCommand(t, "refused", "renew", "eso")
	m.wantOnlyPublicFiles(t, s, "may have expired")
	s.credentialCommand(t, "expiring", "renew", "eso", "--expires", "15s")
	testenv.WaitFor(t, "the token expires", func() bool {
		return strings.Contains(u.mustGet("/api/v1/credentials"), `"expired":true`)
	})
	held := m.wantOnlyPublicFiles(t, s, "expired at")
	s.credentialCommand(t, imitatedSecret, "renew", "eso")
	u.wait(held, uws.Completed)
}

func (m *imitations) followRow(t *testing.T, s *standalone, archive string, options []string) {
	u, c, secret := s.userIn(t), archiveCases[archive], imitatedSecret
	run := func() userapi.Ref {
		var fields []string
		for address := range strings.FieldsSeq(c.inputs) {
			fields = append(fields, "data", m.sign(m.local(address)))
		}
		return u.run("gather", fields...)
	}
	u.wait(run(), uws.Error) // without a credential

	args := []string{"add", strings.ToLower(strings.Fields(archive)[0]), "--site", "observatory"}
	for _, option := range options {
		args = append(args, m.local(option))
	}
	if archive == "CADC" {
		secret = `CADC_SSO="` + secret + `"`
	}
	s.credentialCommand(t, secret, args...)

	for _, isCached := range []bool{false, true} {
		job, want := run(), ""
		u.wait(job, uws.Completed)
		for name := range strings.FieldsSeq(c.files) {
			want += name + ":" + name + "\n"
			if count, _ := m.sent.Load(name); count.(*atomic.Int64).Swap(0) > 0 && isCached {
				t.Errorf("%s was sent again, want it from the cache", name)
			}
		}
		if got := u.readResults(job)["answer"]; got != want {
			t.Errorf("the code got %q, want %q", got, want)
		}
	}
}

// wantOnlyPublicFiles returns a job that waits for the credential of ESO.
func (m *imitations) wantOnlyPublicFiles(t *testing.T, s *standalone, reason string) userapi.Ref {
	u := s.userIn(t)
	public, closed := u.run("gather", "data", m.local(esoFiles+"PUBLIC")), u.run("gather", "data", m.local(esoLinks))
	u.wait(public, uws.Completed)
	if view := u.mustGet("/api/v1/jobs/" + public.ID); !strings.Contains(view, "without the credential eso") {
		t.Errorf("got %s, want a note that the credential was not used", view)
	}
	u.waitForPhase(closed, uws.Held)
	if got := u.job(closed).Reason; !strings.Contains(got, reason) {
		t.Errorf("the job is HELD with %q, want %q", got, reason)
	}
	return closed
}
