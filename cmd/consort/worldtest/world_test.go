package worldtest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// world is a Consort system with one site. The files deploy_*_test.go start it in different ways.
type world struct {
	dir         string // contains all files of the world
	definitions string // folder with the definitions of testdata
	startLog    string // file in which the codes of testdata leave a line for each start
	url         string // of the HTTP front
	token       string // of the user; empty: anonymous
	http        *http.Client

	start    func(t testing.TB) // starts everything again, on the same data and addresses
	stop     func(t testing.TB) // stops everything as Ctrl-C does
	readLogs func() string      // what the programs have logged
}

// newWorld creates the folders of a world. It starts no program.
func newWorld(t testing.TB) *world {
	t.Helper()
	w := &world{dir: t.TempDir()}
	w.startLog = filepath.Join(w.dir, "marks")
	w.definitions = filepath.Join(w.dir, "definitions")
	w.addDefinitions(t, "testdata/definitions")
	// A POST fails if the server closes its idle connection at the same moment, so the client must close it earlier.
	transport := &http.Transport{MaxIdleConnsPerHost: 8, IdleConnTimeout: 30 * time.Second}
	w.http = &http.Client{Transport: transport}
	t.Cleanup(transport.CloseIdleConnections)
	return w
}

// addDefinitions copies the definitions of a folder into the world.
func (w *world) addDefinitions(t testing.TB, folder string) {
	t.Helper()
	if err := os.CopyFS(w.definitions, os.DirFS(folder)); err != nil {
		t.Fatal(err)
	}
	scripts, err := filepath.Glob(filepath.Join(w.definitions, "*", "*.sh"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range scripts {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		writeFile(t, path, strings.ReplaceAll(string(text), "@MARKS@", w.startLog))
	}
}

// writeFile writes a file that only its owner can read.
func writeFile(t testing.TB, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// addToTable adds a line to each table of a name, and the table if the TOML file has none.
func addToTable(t testing.TB, path, table, line string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if table += "\n"; !strings.Contains(string(text), table) {
		text = append(text, table...)
	}
	writeFile(t, path, strings.ReplaceAll(string(text), table, table+line+"\n"))
}

// user is the user of a world within one test.
type user struct {
	*testing.T
	*world
	client *userapi.Client
}

// userIn returns the user of the world for one test. The client retries for a long time, as tests restart servers.
func (w *world) userIn(t *testing.T) *user {
	t.Helper()
	client, err := userapi.New(userapi.Config{
		Server: w.url, Token: w.token, HTTPClient: &http.Client{Transport: w.http.Transport}, RetryFor: waitLimit,
	})
	if err != nil {
		t.Fatal(err)
	}
	return &user{t, w, client}
}

// submission makes a submission from names and values of parameters.
func submission(definition string, pairs ...string) userapi.Submission {
	s := userapi.Submission{Definition: definition}
	for pair := range slices.Chunk(pairs, 2) {
		s.Fields = append(s.Fields, userapi.Field{Name: pair[0], Value: pair[1]})
	}
	return s
}

func upload(input, name string, content []byte) userapi.Upload {
	return userapi.Upload{Input: input, FileName: name, Content: bytes.NewReader(content), Size: int64(len(content))}
}

func (u *user) submit(s userapi.Submission) userapi.Ref {
	u.Helper()
	made, err := u.client.Submit(u.Context(), s)
	if err != nil {
		u.Fatalf("submit %s: %v", s.Definition, err)
	}
	return userapi.Ref{Definition: s.Definition, ID: made.ID}
}

// run submits a job with names and values of parameters.
func (u *user) run(definition string, pairs ...string) userapi.Ref {
	u.Helper()
	return u.submit(submission(definition, pairs...))
}

// wait waits until a job has ended, and checks its phase.
func (u *user) wait(ref userapi.Ref, want uws.Phase) *uws.Job {
	u.Helper()
	ctx, cancel := context.WithTimeout(u.Context(), waitLimit)
	defer cancel()
	doc, err := u.client.Wait(ctx, ref, userapi.WaitOptions{})
	if err != nil {
		u.Fatalf("wait for %s: %v", ref.ID, err)
	}
	if doc.Phase != want {
		u.Fatalf("job %s is %s, want %s: %+v %+v", ref.ID, doc.Phase, want, doc.Error, doc.Info)
	}
	// The start time must be known also for quick jobs, and in order even if the clock of the site is wrong.
	if want == uws.Completed && (doc.StartTime.Before(doc.CreationTime) || doc.EndTime.Before(doc.StartTime)) {
		u.Errorf("job %s was created %v, started %v and ended %v", ref.ID, doc.CreationTime, doc.StartTime, doc.EndTime)
	}
	return doc
}

// waitForPhase waits until a job is in a phase that it has before its end.
func (u *user) waitForPhase(ref userapi.Ref, want uws.Phase) {
	u.Helper()
	eventually(u, "the job is "+string(want), func() error {
		doc, err := u.client.UWSJob(u.Context(), ref, uws.Wait{})
		if err == nil && doc.Phase != want {
			err = fmt.Errorf("job %s is %s", ref.ID, doc.Phase)
		}
		return err
	})
}

func (u *user) job(ref userapi.Ref) *userapi.Job {
	u.Helper()
	j, err := u.client.Job(u.Context(), ref.ID)
	if err != nil {
		u.Fatalf("job %s: %v", ref.ID, err)
	}
	return j
}

// get reads a path of the server, or a URL.
func (u *user) get(path string) (status int, body []byte) {
	u.Helper()
	if !strings.Contains(path, "://") {
		path = u.url + path
	}
	req, err := http.NewRequestWithContext(u.Context(), http.MethodGet, path, nil)
	if err != nil {
		u.Fatal(err)
	}
	if u.token != "" {
		req.Header.Set("Authorization", "Bearer "+u.token)
	}
	resp, err := u.http.Do(req)
	if err != nil {
		u.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err != nil {
		u.Fatal(err)
	}
	return resp.StatusCode, body
}

// mustGet reads a path or URL that must answer 200.
func (u *user) mustGet(path string) string {
	u.Helper()
	status, body := u.get(path)
	if status != http.StatusOK {
		u.Fatalf("%s: %d %s", path, status, body)
	}
	return string(body)
}

// jobPath returns the UWS path of a job, or of a resource below it.
func jobPath(ref userapi.Ref, below string) string {
	return "/rest/" + ref.Definition + "/" + ref.ID + below
}

// readResults reads all results of a job and checks their size and SHA-256. The keys are the names of results, and
// result/path for files of collections.
func (u *user) readResults(ref userapi.Ref) map[string]string {
	u.Helper()
	all := map[string]string{}
	for _, r := range u.job(ref).Results {
		if !r.Collection {
			all[r.ID] = u.readChecked(r.URL, r.SHA256, r.Size)
			continue
		}
		var bytes, count int64
		for _, m := range u.members(ref, r.ID) {
			all[r.ID+"/"+m.Path] = u.readChecked(m.URL, m.SHA256, m.Size)
			bytes, count = bytes+m.Size, count+1
		}
		if bytes != r.Size || count != r.Files {
			u.Errorf("collection %s has %d files of %d bytes, want %d of %d", r.ID, count, bytes, r.Files, r.Size)
		}
	}
	return all
}

func (u *user) members(ref userapi.Ref, result string) []userapi.Member {
	u.Helper()
	var all []userapi.Member
	for cursor := ""; ; {
		page, err := u.client.Members(u.Context(), ref.ID, result, cursor)
		if err != nil {
			u.Fatalf("members of %s: %v", result, err)
		}
		all = append(all, page.Members...)
		if cursor = page.Next; cursor == "" {
			return all
		}
	}
}

// download is mustGet for a result. It asks again while the result is on its way from its site; the server waits before
// each of these answers.
func (u *user) download(url string) string {
	u.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; {
		status, body := u.get(url)
		if status == http.StatusOK {
			return string(body)
		}
		if !strings.Contains(string(body), "is on its way") || time.Now().After(deadline) {
			u.Fatalf("%s: %d %s", url, status, body)
		}
	}
}

// readChecked reads a file and checks its size and SHA-256.
func (u *user) readChecked(url, sum string, size int64) string {
	u.Helper()
	body := u.download(url)
	if hash := sha256.Sum256([]byte(body)); hex.EncodeToString(hash[:]) != sum || int64(len(body)) != size {
		u.Errorf("%s: %d bytes with SHA-256 %x, want %d with %s", url, len(body), hash, size, sum)
	}
	return body
}

// readProvenance returns the provenance of a job. It checks that PROV-JSON and PROV-N are valid and equal.
func (u *user) readProvenance(ref userapi.Ref) *prov.Graph {
	u.Helper()
	fromJSON, err := prov.ReadJSON(strings.NewReader(u.mustGet(jobPath(ref, "/provjson"))), prov.DefaultLimits())
	if err != nil {
		u.Fatalf("provenance of %s: %v", ref.ID, err)
	}
	if err := fromJSON.Validate(); err != nil {
		u.Errorf("provenance of %s: %v", ref.ID, err)
	}
	var notation strings.Builder
	if err := prov.WriteN(&notation, fromJSON); err != nil {
		u.Fatal(err)
	}
	if notation.String() != u.mustGet(jobPath(ref, "/provn")) {
		u.Errorf("the provenance of %s differs between PROV-JSON and PROV-N", ref.ID)
	}
	if fromJSON.Len() == 0 {
		u.Errorf("the provenance of %s is empty", ref.ID)
	}
	return fromJSON
}

// verify does what "consort prov verify" does.
func (u *user) verify(job string) {
	u.Helper()
	if report, err := u.client.Verify(u.Context(), job); err != nil || !report.OK {
		u.Errorf("verify job %s: got %+v, %v; want no failed check", job, report, err)
	}
}

// readLog reads the complete log of a job that has ended; stream is "stdout" or "stderr".
func (u *user) readLog(ref userapi.Ref, stream string) string {
	u.Helper()
	return u.readLogUntil(ref, stream, "")
}

// readLogUntil reads a log until it contains a text. If the text is empty, it reads until the end.
func (u *user) readLogUntil(ref userapi.Ref, stream, until string) string {
	u.Helper()
	var text strings.Builder
	var offset int64
	deadline := time.Now().Add(waitLimit)
	for time.Now().Before(deadline) {
		chunk, err := u.client.Log(u.Context(), ref.ID, stream, offset, 10*time.Second)
		if err != nil {
			u.Fatalf("log of %s: %v", ref.ID, err)
		}
		text.Write(chunk.Data)
		offset = chunk.Next
		if until != "" && strings.Contains(text.String(), until) {
			return text.String()
		}
		if chunk.Complete {
			if until != "" {
				u.Fatalf("the %s of %s ended without %q: %q", stream, ref.ID, until, text.String())
			}
			return text.String()
		}
	}
	u.Fatalf("the %s of %s is not complete: %q", stream, ref.ID, text.String())
	return ""
}

// codeStarts returns one line "job epoch pid" for each start of the code of a job.
func (w *world) codeStarts(t testing.TB, job string) []string {
	t.Helper()
	data, err := os.ReadFile(w.startLog)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	var lines []string
	for line := range strings.Lines(string(data)) {
		if strings.HasPrefix(line, job+" ") {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

// jobProcesses lists the processes of a job. The batch system marks them with CONSORT_JOB in their environment.
func jobProcesses(t testing.TB, job string) []string {
	t.Helper()
	environments, err := filepath.Glob("/proc/[0-9]*/environ")
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, path := range environments {
		text, err := os.ReadFile(path)
		if err == nil && bytes.Contains(text, []byte("CONSORT_JOB="+job+"\x00")) {
			command, _ := os.ReadFile(filepath.Join(filepath.Dir(path), "cmdline"))
			found = append(found, fmt.Sprintf("%s %q", filepath.Dir(path), command))
		}
	}
	return found
}

// waitForNoProcess waits until no process of a job is left.
func (u *user) waitForNoProcess(ref userapi.Ref) {
	u.Helper()
	eventually(u, "no process of the job is left", func() error {
		if left := jobProcesses(u, ref.ID); len(left) > 0 {
			return errors.New(strings.Join(left, "\n"))
		}
		return nil
	})
}

// checkStartedOnce checks that a job is completed and that its code was started only once. There may be earlier
// attempts in the state "returned": the agent was killed before it could start the code.
func (u *user) checkStartedOnce(ref userapi.Ref) {
	u.Helper()
	u.verify(ref.ID)
	j := u.job(ref)
	last := len(j.Attempts) - 1
	for i, a := range j.Attempts {
		if want := map[bool]string{true: "committed", false: "returned"}[i == last]; a.State != want ||
			a.Epoch != uint64(i+1) {
			u.Errorf("the job has the attempts %+v", j.Attempts)
		}
	}
	if lines := u.codeStarts(u, ref.ID); len(lines) != 1 ||
		!strings.HasPrefix(lines[0], fmt.Sprintf("%s %d ", ref.ID, last+1)) {
		u.Errorf("the code was started %d times: %q", len(lines), lines)
	}
}

// newKey makes an idempotency key.
func newKey() string { return ids.NewKey() }

// post sends a form with names and values. The server must accept it.
func (u *user) post(path string, pairs ...string) {
	u.Helper()
	if status, body := u.tryPost(path, pairs...); status >= 400 {
		u.Fatalf("POST %s: %d %s", path, status, body)
	}
}

func (u *user) tryPost(path string, pairs ...string) (status int, body string) {
	u.Helper()
	values := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		values.Add(pair[0], pair[1])
	}
	req, err := http.NewRequestWithContext(u.Context(), http.MethodPost, u.url+path, strings.NewReader(values.Encode()))
	if err != nil {
		u.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if u.token != "" {
		req.Header.Set("Authorization", "Bearer "+u.token)
	}
	resp, err := u.http.Do(req)
	if err != nil {
		u.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text)
}

// appendOnlyFolders contain deleted values, also secrets, until they are compacted. So only their owner may read them.
var appendOnlyFolders = []string{"coordinator/raft", "coordinator/state", "agent/state/journal"}

// searchSecret checks that the password of the secret job is in no file and no log of the world.
func (w *world) searchSecret(t *testing.T) {
	t.Helper()
	if strings.Contains(w.readLogs(), password) {
		t.Error("the secret is in the programs' logs")
	}
	var private []string
	for _, dir := range appendOnlyFolders {
		private = append(private, filepath.Join(w.dir, dir))
		if info, err := os.Stat(private[len(private)-1]); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s is open to others: %v %v", dir, info, err)
		}
	}
	unlessRemoved := func(err error) error { // a stopped agent in this process may still remove a large folder
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	searched := 0
	err := filepath.WalkDir(w.dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return unlessRemoved(err)
		case slices.Contains(private, path):
			return filepath.SkipDir
		case !d.Type().IsRegular():
			return nil
		}
		searched++
		data, err := os.ReadFile(path)
		if err == nil && bytes.Contains(data, []byte(password)) {
			t.Errorf("the secret is in %s", strings.TrimPrefix(path, w.dir))
		}
		return unlessRemoved(err)
	})
	if err != nil || searched == 0 {
		t.Errorf("searched %d files: %v", searched, err)
	}
}

// checkCleanedUp returns an error if the site still has files of a job.
func (w *world) checkCleanedUp(ref userapi.Ref) error {
	for _, pattern := range []string{"agent", "data/agent"} {
		left, err := filepath.Glob(filepath.Join(w.dir, pattern, "state", "attempts", ref.ID+"-*"))
		if err != nil || len(left) > 0 {
			return fmt.Errorf("left at the site: %q %v", left, err)
		}
	}
	return nil
}
