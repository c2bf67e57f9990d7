package worldtest

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"consort/shared/prov"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// archive is a web server with one file, at a URL that contains a key. Tests change the content of the file.
type archive struct {
	url     string
	content atomic.Pointer[string]
}

func newArchive(t *testing.T) *archive {
	t.Helper()
	a := new(archive)
	mux := http.NewServeMux()
	mux.HandleFunc("/pub/image.txt", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("token") != "urlkey" {
			http.Error(w, "no key", http.StatusForbidden)
			return
		}
		_, _ = io.WriteString(w, *a.content.Load())
	})
	mux.HandleFunc("/pub/internal", func(w http.ResponseWriter,
		r *http.Request) {
		http.Redirect(w, r, "/internal", http.StatusFound)
	})
	mux.HandleFunc("/internal", func(http.ResponseWriter,
		*http.Request) {
		t.Error("the site asked for what its policy does not name")
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	a.url = s.URL
	return a
}

func (a *archive) put(content string) (sha string) {
	a.content.Store(&content)
	sum := sha256.Sum256([]byte(content))
	return hex.EncodeToString(sum[:])
}

// TestInputsByURL checks that a site only fetches URLs that its policy allows. If the content behind a URL changes,
// provenance has a new entity for it.
func TestInputsByURL(t *testing.T) {
	t.Parallel()
	s := newStandalone(t, "", "")
	u := s.userIn(t)
	a := newArchive(t)
	address := a.url + "/pub/image.txt?token=urlkey"
	first := a.put("the first content")

	waiting := u.run("probe", "input", address)
	eventually(u, "the job says which URL no site may fetch", func() error {
		if text := u.mustGet(jobPath(waiting, "")); !strings.Contains(text,
			"it is not allowed to download "+a.url+"/pub/image.txt?token=") {
			return errors.New(text)
		}
		return nil
	})
	allowed := allowAll()
	allowed.Fetch.URLs = []string{a.url + "/pub/"}
	writePolicy(t, filepath.Join(s.agentDir(), "policy.toml"), allowed)
	u.wait(waiting, uws.Completed)
	second := a.put("the second content")
	later, again := u.run("probe", "input", address), u.run("probe", "input", address)
	u.wait(later, uws.Completed)
	u.wait(again, uws.Completed)

	for _, c := range []struct {
		sha, content string
		users        []userapi.Ref
	}{{first, "the first content", []userapi.Ref{waiting}}, {second, "the second content", []userapi.Ref{later, again}}} {
		entity := prov.ExternalID(address, c.sha)
		u.checkUsers(entity.String(), c.users)
		for _, ref := range c.users {
			u.checkInputRecord(ref, entity, c.sha, c.content)
		}
	}
	if prov.ExternalID(address, first) == prov.ExternalID(address, second) {
		t.Error("two contents are one entity")
	}

	refused := u.run("probe", "input", a.url+"/pub/internal")
	if doc := u.wait(refused, uws.Error); doc.Error == nil ||
		!strings.Contains(doc.Error.Message, "does not allow this URL: "+a.url+"/internal") {
		t.Errorf("a redirect to what is not allowed: %+v", doc.Error)
	}
	for _, ref := range []userapi.Ref{waiting, later, refused} {
		for _, path := range []string{"", "/parameters", "/provn"} {
			if strings.Contains(u.mustGet(jobPath(ref, path)), "urlkey") {
				t.Errorf("the key of the URL is shown at %s", jobPath(ref, path))
			}
		}
	}
	if strings.Contains(s.readLogs(), "urlkey") {
		t.Error("the key of the URL is in the logs")
	}
	t.Run("formats", func(t *testing.T) {
		testenv.Soak(t)
		needValidators(t)
		j := &validation{user: s.userIn(t), dir: t.TempDir()}
		for name, ref := range map[string]userapi.Ref{"first": waiting, "later": later, "refused": refused} {
			j.fetchAll(name, func(form string) string { return jobPath(ref, "/"+form) })
		}
		j.validate(t)
	})
}

// checkUsers checks that exactly these jobs used an entity.
func (u *user) checkUsers(entity string, want []userapi.Ref) {
	u.Helper()
	page, err := u.client.Users(u.Context(), entity, "", 10)
	if err != nil {
		u.Fatalf("users of %s: %v", entity, err)
	}
	var got, jobs []string
	for _, use := range page.Users {
		got = append(got, use.ID)
	}
	for _, ref := range want {
		jobs = append(jobs, prov.JobID(ref.ID).String())
	}
	slices.Sort(got)
	slices.Sort(jobs)
	if !slices.Equal(got, jobs) {
		u.Errorf("%s was used by %q, want %q", entity, got, jobs)
	}
}

// checkInputRecord checks that a job read the content of an entity, and that its provenance contains this.
func (u *user) checkInputRecord(ref userapi.Ref, entity prov.QName, sha, content string) {
	u.Helper()
	if answer := u.readResults(ref)["answer"]; !strings.Contains(answer, content) {
		u.Errorf("job %s answers %q, not with %q", ref.ID, answer, content)
	}
	g := u.readProvenance(ref)
	record, ok := g.Get(prov.Entity, entity)
	if !ok {
		u.Fatalf("the record of %s does not contain %s", ref.ID, entity)
	}
	if recorded, _ := record.Attr(prov.QName{Prefix: "fed", Local: "sha256"}); recorded.Text() != sha {
		u.Errorf("the record of %s contains %s with SHA-256 %q", ref.ID, entity, recorded.Text())
	}
	used, derived := false, false
	for r := range g.Statements(prov.Usage) {
		used = used || r.Ref(0) == prov.JobID(ref.ID) && r.Ref(1) == entity
	}
	for r := range g.Statements(prov.Derivation) {
		derived = derived || r.Ref(0) == prov.ResultID(ref.ID, "answer") && r.Ref(1) == entity
	}
	if !used || !derived {
		u.Errorf("the record of %s has used: %v, derived: %v", ref.ID, used, derived)
	}
}
