package worldtest

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"consort/agent/policy"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// The secrets of TestDataBehindLogin.
const (
	firstToken      = "first-token-Jq7vXw2"
	secondToken     = "second-token-Lk9mZr4"
	archiveCookie   = "cookie-value-Pd3nYt8"
	archivePassword = "pass word ü Hs5bQe1"
)

// closedArchive is an invented archive with a login. Only /store/ is at another host, and must get no login.
type closedArchive struct {
	url, store string
	token      atomic.Value // the one that is valid
}

func newClosedArchive(t *testing.T) *closedArchive {
	t.Helper()
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if login := r.Header.Get("Authorization") + r.Header.Get("Cookie"); login != "" {
			t.Errorf("another host got the login %q", login)
		}
		fmt.Fprint(w, "content of ", r.URL.Path)
	}))
	t.Cleanup(store.Close)
	a := &closedArchive{store: store.URL}
	a.token.Store(firstToken)
	server := httptest.NewServer(a)
	t.Cleanup(server.Close)
	a.url = server.URL
	return a
}

func (a *closedArchive) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, password, _ := r.BasicAuth()
	token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	w.Header().Set("ETag", `"1"`)
	switch kind, file, _ := strings.Cut(r.URL.Path[1:], "/"); {
	case kind == "login":
		fmt.Fprint(w, `<html><input type="password"></html>`)
	case kind == "cookie" && r.Header.Get("Cookie") != "mast_token="+archiveCookie:
		http.Redirect(w, r, "/login", http.StatusFound)
	case r.Header.Get("If-None-Match") != "" && token == "": // a careless server
		w.WriteHeader(http.StatusNotModified)
	case kind == "token" && token != a.token.Load(), kind == "password" && name+password != "ada"+archivePassword:
		w.WriteHeader(http.StatusUnauthorized)
	case file == "links":
		fmt.Fprint(w, `<VOTABLE><RESOURCE type="results"><TABLE><FIELD name="ID"/><FIELD name="access_url"/>`+
			`<FIELD name="error_message"/><FIELD name="semantics"/><DATA><TABLEDATA>`+
			`<TR><TD>1</TD><TD>preview</TD><TD/><TD>#preview</TD></TR><TR><TD>1</TD><TD>`+a.url+`/token/cube</TD><TD/>`+
			`<TD>#this</TD></TR></TABLEDATA></DATA></TABLE></RESOURCE></VOTABLE>`)
	case file == "moved":
		http.Redirect(w, r, a.store+"/store/cube", http.StatusFound)
	case file == "echo": // to a path that the site's policy does not allow, so that a message names it
		http.Redirect(w, r, a.store+"/echo/"+token, http.StatusFound)
	default:
		fmt.Fprint(w, "content of ", r.URL.Path)
	}
}

// credentialCommand runs consort credential with a secret on its standard input.
func (s *standalone) credentialCommand(t *testing.T, secret string, args ...string) string {
	t.Helper()
	args = append([]string{"--server", s.url, "--token", aliceToken, "credential"}, args...)
	cmd := exec.CommandContext(t.Context(), s.programs.Consort, args...)
	cmd.Stdin = strings.NewReader(secret + "\r\n")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("consort %s: %v\n%s", args, err, out)
	}
	return string(out)
}

// spyDefinition writes all that its code gets to its log, and then waits, so that its folder can be searched.
const spyDefinition = `format = 2
name = "spy"
version = "1"
title = "Prints its environment and its files"

[[input]]
name = "data"
file = "data.txt"
from = ["url"]

[[output]]
name = "copy"
file = "copy.txt"
main = true

[run]
command = ["sh", "-c", "env; grep -rh --exclude='*std*' '' ..; echo searched; sleep 600"]
`

// TestDataBehindLogin fetches inputs with each kind of credential through the real programs. Then it searches all stored
// bytes, logs, answers and job folders for the secrets.
func TestDataBehindLogin(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "bwrap") // without a sandbox, the site is unprotected
	objects, a, s := testenv.NewMinIO(t), newClosedArchive(t), newStandalone(t, "", "")
	u := s.userIn(t)
	key, err := os.ReadFile(objects.SecretFile)
	if err != nil {
		t.Fatal(err)
	}
	s3Key := strings.TrimSpace(string(key))
	objects.Put("J12%2B34.fits", "content of an object")
	s.publishText(t, spyDefinition)
	allowed := allowAll()
	allowed.Allow = append(allowed.Allow, policy.Rule{Definition: "spy", Versions: []string{policy.AnyVersion}})
	allowed.Fetch.URLs = []string{a.url + "/", a.store + "/store/", objects.URL + "/"}
	writePolicy(t, filepath.Join(s.agentDir(), "policy.toml"), allowed)

	shown := ""
	add := func(name, secret, prefix string, flags ...string) {
		shown += s.credentialCommand(t, secret,
			append([]string{"add", name, "--prefix", prefix, "--site", "observatory"}, flags...)...)
	}
	add("eso", firstToken, a.url+"/token/")
	add("mast", "mast_token=wrong", a.url+"/cookie/", "--kind", "cookie", "--expires", "60d")
	add("obs", archivePassword, a.url+"/password/", "--kind", "password", "--user", "ada")
	add("ceph", s3Key, "s3://files/", "--endpoint", objects.URL, "--user", testenv.S3AccessKey)

	var all []userapi.Ref
	run := func(code, input, address string) userapi.Ref {
		all = append(all, u.run(code, input, address))
		return all[len(all)-1]
	}
	wantContent := func(job userapi.Ref, want string) {
		t.Helper()
		u.wait(job, uws.Completed)
		if got := u.readResults(job)["answer"]; got != "done\ncontent of "+want {
			t.Errorf("the code got %q, want the content of %s", got, want)
		}
	}
	wantHeld := func(job userapi.Ref, words ...string) {
		t.Helper()
		u.waitForPhase(job, uws.Held)
		for _, word := range words {
			if reason := u.job(job).Reason; !strings.Contains(reason, word) {
				t.Errorf("the job is HELD with %q, want %q in it", reason, word)
			}
		}
	}
	for address, want := range map[string]string{
		a.url + "/token/cube": "/token/cube", a.url + "/password/cube": "/password/cube", "s3://files/J12+34.fits": "an object",
		a.url + "/token/links": "/token/cube", a.url + "/token/moved": "/store/cube", a.url + "/public/links": "/token/cube",
	} {
		wantContent(run("probe", "input", address), want)
	}
	wantHeld(run("probe", "input", a.url+"/token/echo"), "/echo/…")

	// A refused cookie and a token that has ended hold their jobs, until the user renews them.
	a.token.Store(secondToken)
	byCookie, byToken := run("probe", "input", a.url+"/cookie/cube"), run("probe", "input", a.url+"/token/cube")
	wantHeld(byCookie, "is a login page", "consort credential renew mast")
	wantHeld(byToken, "401", "consort credential renew eso")
	shown += s.credentialCommand(t, "mast_token="+archiveCookie, "renew", "mast")
	shown += s.credentialCommand(t, secondToken, "renew", "eso")
	wantContent(byCookie, "/cookie/cube")
	wantContent(byToken, "/token/cube")

	// Another user gets the file neither from the cache nor by REUSE, although the first user shares the job.
	if err := u.client.ChangeSharing(t.Context(), byToken.ID, userapi.ChangeSharing{AddUsers: []string{"bob"}}); err != nil {
		t.Fatal(err)
	}
	ofBob := *s.world
	ofBob.token = bobToken
	bob := ofBob.userIn(t)
	refused := bob.wait(bob.run("probe", "input", a.url+"/token/cube", "REUSE", "true"), uws.Error)
	if !strings.Contains(refused.Error.Message, "401") || !strings.Contains(refused.Error.Message, "consort credential add") {
		t.Errorf("the job of another user failed with %q, want 401 and what to do", refused.Error.Message)
	}

	spy := run("spy", "data", a.url+"/token/running")
	log := u.readLogUntil(spy, "stdout", "searched\n")
	if !strings.Contains(log, "CONSORT_JOB=") || !strings.Contains(log, "content of /token/running") {
		t.Errorf("the code has not printed its environment and its input: %s", log)
	}
	shown += log + s.credentialCommand(t, "", "ls") + s.readLogs() + u.mustGet("/api/v1/credentials") + u.mustGet("/account")
	for _, job := range all {
		shown += u.mustGet(jobPath(job, "")) + u.mustGet(jobPath(job, "/provjson")) + u.mustGet("/api/v1/jobs/"+job.ID)
	}
	secrets := []string{
		firstToken, secondToken, archiveCookie, archivePassword, s3Key,
		base64.StdEncoding.EncodeToString([]byte("ada:" + archivePassword)),
	}
	s.searchEverywhere(t, shown, secrets, "content of /token/running") // while the folder of a job exists

	u.post(jobPath(spy, "/phase"), "PHASE", "ABORT")
	u.waitForNoProcess(spy)
	s.stop(t)
	dump, err := exec.CommandContext(t.Context(), s.programs.Consort, "state", "dump", s.dir+"/coordinator").Output()
	if err != nil || !bytes.Contains(dump, []byte("s3://files/")) { // the files of the state are compressed
		t.Fatalf("the dump of the state lacks the credentials: %v", err)
	}
	s.searchEverywhere(t, string(dump)+s.readLogs(), secrets, a.url+"/password/")
}

func (s *standalone) publishText(t *testing.T, definition string) {
	t.Helper()
	folder := t.TempDir()
	writeFile(t, filepath.Join(folder, "definition.toml"), definition)
	cmd := exec.CommandContext(t.Context(), s.programs.Consort, "--server", s.url, "--token", operatorToken,
		"definition", "publish", folder)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("publish: %v\n%s", err, out)
	}
}

// searchEverywhere checks that no secret is in a text or in any file of the world. Some file must have the text present,
// which shows that the search works.
func (w *world) searchEverywhere(t *testing.T, text string, secrets []string, present string) {
	t.Helper()
	search := func(where string, data []byte) {
		for _, secret := range secrets {
			if bytes.Contains(data, []byte(secret)) {
				t.Errorf("the secret %q is in %s", secret, where)
			}
		}
	}
	search("a log or an answer", []byte(text))

	found := false
	err := filepath.WalkDir(w.dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			var data []byte
			data, err = readWritten(path)
			search(path, data)
			found = found || bytes.Contains(data, []byte(present))
		}
		if os.IsNotExist(err) { // the agent cleans up meanwhile
			return nil
		}
		return err
	})
	if err != nil || !found {
		t.Errorf("the search has not found %q: %v", present, err)
	}
}

// readWritten reads a file up to the first 16 MiB of zeros: the database reserves gigabytes that it has not written.
func readWritten(path string) (data []byte, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	for {
		part, err := io.ReadAll(io.LimitReader(f, 16<<20))
		if err != nil || bytes.Count(part, []byte{0}) == len(part) {
			return data, err
		}
		data = append(data, part...)
	}
}
