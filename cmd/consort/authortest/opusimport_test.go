package authortest

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/cmd/consort/cli/move"
	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/opus/opustest"
	"consort/shared/userapi"
)

// opusWorld is a server, and an installation of OPUS that is not imported yet.
type opusWorld struct {
	*world
	*opustest.Sample
}

func newOpusWorld(t *testing.T, moreSettings string) *opusWorld {
	t.Parallel()
	w := newWorld(t)
	return &opusWorld{w, opustest.NewSample(t, t.TempDir(), "https://opus.example.org", moreSettings)}
}

type opusReport struct {
	move.Summary
	Notes []move.Note
}

func (r opusReport) wantNote(t *testing.T, name, text string, leftOut bool) {
	t.Helper()
	if !slices.ContainsFunc(r.Notes, func(n move.Note) bool {
		return n.Name == name && strings.Contains(n.Text, text) && n.LeftOut == leftOut
	}) {
		t.Errorf("want a note on %s with %q, left out: %t; got %+v", name, text, leftOut, r.Notes)
	}
}

func (w *opusWorld) command() string {
	return "opus import " + w.Folder + " --settings " + w.Settings + " --zone Europe/Paris -o json"
}

func (w *opusWorld) runImport(status int, more ...string) (r opusReport) {
	w.T.Helper()
	if err := json.Unmarshal([]byte(w.operator.want(status, "", w.command(), more...)), &r); err != nil {
		w.T.Fatal(err)
	}
	return r
}

func (w *opusWorld) change(change func(*opustest.Installation)) {
	w.T.Helper()
	in := opustest.Open(w.Folder)
	change(in)
	if err := in.Commit(); err != nil {
		w.T.Fatal(err)
	}
}

// jobs returns all jobs by their labels.
func (w *opusWorld) jobs() map[string]*userapi.Job {
	var list userapi.JobList
	w.JSON(coordtest.Operator, "/jobs?phase=PENDING&phase=COMPLETED&phase=ERROR&phase=ABORTED&phase=ARCHIVED", &list)
	jobs := map[string]*userapi.Job{}
	for _, j := range list.Jobs {
		if jobs[j.Label] != nil {
			w.T.Errorf("the job %s exists twice", j.Label)
		}
		jobs[j.Label] = w.View(j.URL)
	}
	return jobs
}

func (w *opusWorld) wantStatus(status int, u opustest.User, path string) {
	w.T.Helper()
	if got, body := opustest.Get(w.T, u, w.URL+"/opus"+path); got != status {
		w.T.Errorf("%s for %v: %d %.200q; want %d", path, u, got, body, status)
	}
}

func stateOfFolder(t *testing.T, folder string) (state string) {
	err := filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		info, infoErr := entry.Info()
		data, _ := os.ReadFile(path) // a folder has none
		state += fmt.Sprintln(path, info.ModTime(), sha256.Sum256(data))
		return errors.Join(err, infoErr)
	})
	if err != nil {
		t.Fatal(err)
	}
	return state
}

func TestOpusImport(t *testing.T) {
	w := newOpusWorld(t, "OPUS_NJOBS_MAX=7\nOPUS_MANAGER=SLURM\n")
	before := stateOfFolder(t, w.Folder)
	w.alice.want(6, "", w.command())
	planned := w.runImport(0, "--dry-run")
	if jobs := w.jobs(); len(jobs) > 0 || strings.Contains(w.operator.ok("user list")+w.operator.ok("definition list"), "ann") {
		t.Fatalf("a dry run has changed the server: %v", jobs)
	}
	r := w.runImport(0)
	if diff := cmp.Diff(planned.Summary, r.Summary); diff != "" || r.Versions.Added != 5 || r.Users.Added != 4 {
		t.Errorf("%+v; want 5 versions and 4 users, as in the dry run:\n%s", r.Summary, diff)
	}
	if stateOfFolder(t, w.Folder) != before {
		t.Error("the folder of OPUS has changed")
	}

	jobs, got := w.jobs(), map[string]string{}
	for label, j := range jobs {
		got[label] = fmt.Sprintf("%s %s@%s of %s", j.Phase, j.Definition, j.DefinitionVersion, j.Owner)
	}
	want := map[string]string{
		"first": "COMPLETED cut-spectrum@0.1 of ann", "second": "COMPLETED countwords@1 of ann",
		"upload": "COMPLETED countwords@1 of ben@example.org", "of-deleted-code": "COMPLETED retired-fit@0.1 of ben@example.org",
		"failed": "ERROR cut-spectrum@1 of ann", "aborted": "ABORTED cut-spectrum@1 of ann",
		"not-started": "PENDING countwords@1 of ann", "stuck": "ERROR cut-spectrum@1 of ann",
		"expired": "COMPLETED cut-spectrum@1 of ann", "guest": "COMPLETED cut-spectrum@1 of ",
		"from-portal": "COMPLETED cut-spectrum@1 of visitor-17@portal", "other-account": "COMPLETED countwords@1 of ann-2",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("jobs (-want +got):\n%s", diff)
	}
	if first := jobs["first"]; !first.Created.Equal(time.Date(2024, 7, 1, 10, 0, 0, 0, time.UTC)) || !first.Destruction.IsZero() {
		t.Errorf("created %v, destroyed %v; want noon in Paris, and never", first.Created, first.Destruction)
	}
	if e := jobs["stuck"].Error; e == nil || !strings.Contains(e.Message, "had not ended when it was moved from OPUS") {
		t.Errorf("the error of a running job: %+v; want that it had not ended", e)
	}
	if cores := jobs["not-started"].Resources.Cores; cores != 16 {
		t.Errorf("the draft has %d cores; want OPUS's default for Slurm, 16", cores)
	}
	w.CheckLinks(t, w.URL+"/opus", opustest.IsOwner)

	lineage, err := w.API().Lineage(t.Context(), userapi.LineageQuery{ID: jobs["second"].ID, Depth: userapi.AllDepth})
	if err != nil || !slices.ContainsFunc(lineage.Nodes, func(n userapi.ProvNode) bool {
		return n.File != nil && n.File.Job == jobs["first"].ID && n.File.Result == "report"
	}) {
		t.Errorf("lineage: %+v, %v; want the report of the first job", lineage, err)
	}

	for user, codes := range map[opustest.User][2]int{opustest.Ann: {200, 200}, opustest.SecondAnn: {404, 200},
		opustest.Ben: {404, 200}, opustest.Guest: {200, 401}, opustest.Visitor: {200, 404}, {Name: "opus-admin", Token: "TBD!"}: {401, 401}} {
		w.wantStatus(codes[0], user, "/jdl/cut_spectrum/json")
		w.wantStatus(codes[1], user, "/jdl/CountWords/json")
	}
	w.operator.want(0, "withdrawn", "definition show retired-fit")
	w.operator.want(0, "draft", "definition show planned")
	if account, err := w.API().Account(t.Context(), "ben@example.org"); err != nil || account.MaxJobs != 7 || account.Email != account.Name {
		t.Errorf("%+v, %v; want NJOBS_MAX, and the name as address", account, err)
	}

	// The fifth version is only in the folder of a job, which is not read again.
	w.operator.ok("job delete --yes", jobs["aborted"].ID)
	if r := w.runImport(0); r.Jobs != (move.Counts{Kept: 11, Deleted: 1}) || r.Versions != (move.Counts{Kept: 4}) ||
		r.Users != (move.Counts{Kept: 4}) || len(w.jobs()) != 11 {
		t.Errorf("a second run: %+v; want that nothing is added, not even the deleted job", r.Summary)
	}
}

func TestOpusImportOfSeveralBatches(t *testing.T) {
	w := newOpusWorld(t, "")
	w.change(func(in *opustest.Installation) {
		for i := range 520 {
			in.AddJob(opustest.Job{ID: fmt.Sprint("b000", i), Phase: "PENDING", Code: opustest.Cut, Owner: opustest.Ann,
				Created: time.Unix(1.6e9+int64(i), 0)})
		}
	})
	for _, want := range []move.Counts{{Added: 532}, {Kept: 532}} {
		if r := w.runImport(0); r.Jobs != want || len(r.DeletedInOpus) > 0 {
			t.Errorf("%+v; want %+v", r.Summary, want)
		}
	}
	w.CheckLinks(t, w.URL+"/opus", opustest.IsOwner)
}

func TestOpusImportWithoutChecks(t *testing.T) {
	w := newOpusWorld(t, "OPUS_CHECK_OWNER=false\nOPUS_CHECK_PERMISSIONS=false\n")
	w.runImport(0)
	w.CheckLinks(t, w.URL+"/opus", func(opustest.User, opustest.Job) bool { return true })
	w.PostAs(coordtest.Bob, "/opus/rest/cut_spectrum/a00001", http.StatusForbidden, "ACTION", "DELETE")
	if a := w.GetAs(coordtest.Bob, w.jobs()["first"].URL); a.Status != http.StatusForbidden {
		t.Errorf("an imported job of another user at its new address: %d; want 403", a.Status)
	}
	job := w.PostAs(coordtest.Bob, "/opus/rest/CountWords", http.StatusSeeOther).Header.Get("Location")
	w.wantStatus(http.StatusForbidden, opustest.Ann, "/rest/CountWords/"+coordtest.JobID(job))
}

func TestOpusImportShowsNothingToGuestsWhoAreNotAllowed(t *testing.T) {
	w := &opusWorld{newWorld(t, func(c *coordinator.Config) { c.Auth.Anonymous = false }),
		opustest.NewSample(t, t.TempDir(), "https://opus.example.org", "OPUS_CHECK_OWNER=false\nOPUS_ALLOW_ANONYMOUS=false\n")}
	w.runImport(0)
	w.wantStatus(http.StatusOK, opustest.Ben, "/store?ID=e00001")
	w.wantStatus(http.StatusUnauthorized, opustest.Guest, "/store?ID=e00001")
}

func TestOpusImportFollowsChangesInOpus(t *testing.T) {
	w := newOpusWorld(t, "")
	w.runImport(0)
	w.operator.ok("access set definition countwords --group opus-all --user alice --user ben@example.org")
	edited := opustest.Cut
	edited.Script += "echo done\n"
	w.change(func(in *opustest.Installation) {
		in.AddCode("saved/cut_spectrum_v1_2024-08-01T10:00:00", opustest.Cut)
		in.AddCode("cut_spectrum", edited)
		in.Exec("UPDATE users SET roles = 'cut_spectrum' WHERE name = ?", opustest.Ben.Name)
		in.Exec("DELETE FROM jobs WHERE run_id IN ('failed', 'not-started')")
	})
	r := w.runImport(0)
	if jobs := w.jobs(); !slices.Equal(r.DeletedInOpus, []string{jobs["not-started"].ID, jobs["failed"].ID}) {
		t.Errorf("deleted in OPUS: %v; want the jobs not-started and failed", r.DeletedInOpus)
	}
	if want := []string{"countwords@1", "cut-spectrum@1.0.1"}; !slices.Equal(r.Current, want) || r.Versions.Added != 1 {
		t.Errorf("%+v; want one new version, and %v", r.Summary, want)
	}
	r.wantNote(t, "cut_spectrum", "now also allows: ben@example.org", false)
	r.wantNote(t, "CountWords", "no longer lists: ben@example.org", false)
	w.operator.want(0, "withdrawn", "definition show cut-spectrum@1")
	w.wantStatus(http.StatusOK, opustest.Ben, "/jdl/cut_spectrum/json")
	w.wantStatus(http.StatusNotFound, opustest.Ben, "/jdl/CountWords/json")
	w.alice.ok("definition show countwords")
}

func TestOpusImportReportsDamage(t *testing.T) {
	w := newOpusWorld(t, "")
	w.alice.ok("definition publish", folder(t, source("countwords", "1", ""), "true"))
	computed := opustest.User{Name: "carol", Token: "2ed6657d-e927-568b-95e1-2665a8aea6a2"}
	w.change(func(in *opustest.Installation) {
		in.Exec("UPDATE jobs SET creation_time = 'yesterday' WHERE jobid = 'a00005'")
		in.Exec("UPDATE jobs SET phase = 'LOST' WHERE jobid = 'a00006'")
		in.Exec("UPDATE entities SET file_dir = '/var/opt/opus/db/.', file_name = 'job_database.db' WHERE entity_id = 'e00011'")
		in.Exec("UPDATE job_parameters SET value = ?, byref = '1' WHERE jobid = 'a00001' AND name = 'target'",
			"101 https://a.example/m31?token=PLANTED")
		in.Write("results/a00001/band_1.txt", "edited by hand")
		in.Write("jdl/votable/broken_vot.xml", "<VOTABLE")
		in.AddUser(computed, "all")
		in.AddUser(opustest.User{Name: "dave", Token: "remote_user"}, "all")
		in.AddJob(opustest.Job{ID: "b00001", Phase: "COMPLETED", Code: opustest.Code{Name: "lost"}, Owner: opustest.Ann,
			Created: time.Unix(1.7e9, 0), Results: []opustest.File{{Entity: "f1", Role: "out", Name: "out.txt", Text: "x"}}})
	})
	at := func(name string) string { return filepath.Join(w.Folder, name) }
	err := errors.Join(os.Remove(at("results/a00001/band_2.txt")), os.Remove(at("results/a00003/n.txt")),
		os.Symlink(w.Settings, at("results/a00003/n.txt")), os.RemoveAll(at("results/a00009")), os.RemoveAll(at("jobdata/b00001")))
	if err != nil {
		t.Fatal(err)
	}

	r := w.runImport(1)
	r.wantNote(t, "a00005", `"yesterday" is not a time`, true)
	r.wantNote(t, "a00006", `"LOST" is not a phase`, true)
	r.wantNote(t, "broken", "jdl/votable/broken_vot.xml", true)
	r.wantNote(t, "a00001", "band_1.txt differs from the hash", false)
	r.wantNote(t, "a00001", "band_2.txt is missing", false)
	r.wantNote(t, "a00001", "target is imported without the key", false)
	if got, _ := json.Marshal(w.jobs()["first"]); !strings.Contains(string(got), `101 https://a.example/m31?token="`) {
		t.Errorf("want the URL without its key in %s", got)
	}
	r.wantNote(t, "a00003", "n.txt is a symbolic link", false)
	r.wantNote(t, "results/a00003/n.txt", "no imported job has it", true)
	r.wantNote(t, "CountWords", "is named countwords-2", false)
	r.wantNote(t, "lost", "no readable description", false)
	r.wantNote(t, "carol", "expires 90 days", false)
	r.wantNote(t, "dave", "was not imported", false)
	if r.Jobs != (move.Counts{Added: 11, LeftOut: 2}) || w.jobs()["expired"].Phase != "ARCHIVED" {
		t.Errorf("%+v; want 11 jobs, of which the archived one without files stays ARCHIVED", r.Jobs)
	}
	for entity, status := range map[string]int{"e00001": 200, "e00003": 404, "e00004": 200, "f1": 200} {
		w.wantStatus(status, opustest.Ann, "/store?ID="+entity)
	}
	w.wantStatus(http.StatusNotFound, opustest.Guest, "/store?ID=e00011")
	w.wantStatus(http.StatusNotFound, opustest.Ben, "/store?ID=e00006")
	w.wantStatus(http.StatusOK, opustest.Ann, "/rest/CountWords/a00002")
	w.wantStatus(http.StatusUnauthorized, opustest.User{Name: "dave", Token: "remote_user"}, "/jdl")
	tokens, err := w.API().Tokens(t.Context(), "carol")
	if err != nil || len(tokens.Tokens) != 1 || time.Until(tokens.Tokens[0].Expires).Round(24*time.Hour) != 90*24*time.Hour {
		t.Errorf("%+v, %v; want one token that ends in 90 days", tokens, err)
	}
}

func TestOpusImportKeepsOutWhomOpusKeptOut(t *testing.T) {
	w := newOpusWorld(t, `OPUS_APP_TOKENS={"a": {"name": "Portal A", "jobs": ["all"]}, "b": {"name": "portal_a", "jobs": ["all"]}}`)
	leaked, renewed := opustest.User{Name: "carol", Token: "leaked"}, opustest.User{Name: "carol", Token: "renewed"}
	gone, banned := opustest.User{Name: "gone", Token: "old"}, opustest.User{Name: "banned", Token: "a"}
	ofA, ofB := opustest.User{Name: "42", Token: "a"}, opustest.User{Name: "42", Token: "b"}
	w.change(func(in *opustest.Installation) {
		in.AddUser(renewed, "")
		in.AddUser(banned, "all")
		in.Exec("UPDATE users SET active = 0 WHERE name = 'banned'")
		for i, owner := range []opustest.User{leaked, gone, banned, ofB} {
			id := fmt.Sprint("b0000", i)
			in.AddJob(opustest.Job{ID: id, Phase: "COMPLETED", Code: opustest.Cut, Owner: owner, Created: time.Unix(1.7e9, 0),
				Results: []opustest.File{{Entity: "of-" + owner.Name, Role: "report", Name: "report.txt", Text: id}}})
		}
	})
	w.runImport(0).wantNote(t, "gone", "jobs are imported into an account without a token", false)
	for u, status := range map[opustest.User]int{leaked: 401, renewed: 200, gone: 401, banned: 401, ofA: 403, ofB: 200} {
		w.wantStatus(status, u, "/store?ID=of-"+u.Name)
	}
}

func TestOpusImportEndsWhatOpusHasEnded(t *testing.T) {
	w := newOpusWorld(t, "")
	leaked, renewed := opustest.User{Name: "carol", Token: "leaked"}, opustest.User{Name: "carol", Token: "renewed"}
	jobless, boss := opustest.User{Name: "jobless", Token: "j"}, opustest.User{Name: "boss", Token: "b"}
	w.change(func(in *opustest.Installation) {
		for _, u := range []opustest.User{leaked, jobless, boss} {
			in.AddUser(u, "all")
		}
	})
	w.runImport(0)
	foreign := userapi.ImportedUser{Name: "foreign", TokenSHA256: fmt.Sprintf("%x", sha256.Sum256([]byte("f")))}
	foreign.Account = foreign.TokenSHA256
	if _, err := w.API().ImportUsers(t.Context(), "another system", []userapi.ImportedUser{foreign}); err != nil {
		t.Fatal(err)
	}
	w.operator.ok("user set boss --role operator")
	ownToken := opustest.User{Name: "carol", Token: w.operator.ok("token add --name own --user carol")}

	w.change(func(in *opustest.Installation) {
		in.Exec("UPDATE users SET token = 'renewed' WHERE name = 'carol'")
		in.Exec("DELETE FROM users WHERE name IN ('jobless', 'boss', ?)", opustest.Ben.Name)
	})
	settings, err := os.ReadFile(w.Settings)
	if err != nil {
		t.Fatal(err)
	}
	write(t, w.Settings, strings.ReplaceAll(string(settings), opustest.Visitor.Token, "new-token-of-portal"))

	planned := w.runImport(0, "--dry-run")
	w.wantStatus(http.StatusOK, leaked, "/jdl")
	w.wantStatus(http.StatusOK, jobless, "/jdl")
	for _, r := range []opusReport{planned, w.runImport(0)} {
		if r.EndedTokens != 3 || r.DisabledUsers != 2 {
			t.Errorf("%+v; want 3 ended tokens and 2 disabled users", r.Summary)
		}
		r.wantNote(t, "carol", "replaced or deleted the token of carol", false)
		r.wantNote(t, "portal", "replaced", false)
		r.wantNote(t, opustest.Ben.Name, "is disabled", false)
	}
	for u, status := range map[opustest.User]int{
		leaked: 401, jobless: 401, boss: 401, opustest.Ben: 401, opustest.Visitor: 401,
		renewed: 200, ownToken: 200, opustest.Ann: 200, {Name: "foreign", Token: "f"}: 200, {Name: "alice", Token: coordtest.Alice}: 200,
	} {
		w.wantStatus(status, u, "/jdl")
	}

	w.operator.ok("user set jobless --disabled=false")
	if r := w.runImport(0); r.EndedTokens+r.DisabledUsers > 0 {
		t.Errorf("a third run: %+v; want that it ends nothing", r.Summary)
	}
	w.wantStatus(http.StatusOK, jobless, "/jdl")
	w.wantStatus(http.StatusUnauthorized, opustest.Ben, "/jdl")
}

// TestOnlyOperatorsSetRulesAhead: an author could otherwise let themselves into the future code of somebody else.
func TestOnlyOperatorsSetRulesAhead(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	rule := strings.NewReader(`{"kind": "definition", "name": "coming", "users": ["alice"], "ahead": true}`)
	w.Want(http.StatusForbidden, w.Do(coordtest.Request{
		Method: http.MethodPut, Path: "/api/v1/access", Token: coordtest.Alice, Type: "application/json", Body: rule,
	}))
}

func TestOpusReportQuotesNames(t *testing.T) {
	w := newOpusWorld(t, "")
	w.change(func(in *opustest.Installation) {
		in.AddUser(opustest.User{Name: "a`b`@example.org", Token: "t"}, "all")
	})
	logins, err := sql.Open("sqlite", filepath.Join(w.Folder, "db", "flask_login.db"))
	if err == nil {
		_, err = logins.Exec("CREATE TABLE user (email, password, token, active); INSERT INTO user VALUES (?, 'x', 't', 1)",
			"a`b`@example.org")
		err = errors.Join(err, logins.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	w.operator.want(0, "consort user invite -- 'a`b`@example.org'\n", w.command(), "-o", "table")
}

// TestOpusImportCanBeInterrupted stops each run after one more change, whose answer the command does not get.
func TestOpusImportCanBeInterrupted(t *testing.T) {
	w := newOpusWorld(t, "")
	target, _ := url.Parse(w.URL)
	var done sync.Map // requests that have stopped a run
	var interrupt atomic.Pointer[context.CancelFunc]
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) {}
	proxy.ModifyResponse = func(r *http.Response) error {
		_, again := done.LoadOrStore(fmt.Sprint(r.Request.Method, r.Request.URL, r.Request.ContentLength), true)
		if r.Request.Method != http.MethodGet && !again {
			(*interrupt.Load())()
		}
		return nil
	}
	server := httptest.NewServer(proxy)
	defer server.Close()

	operator, runs := w.operator, 0
	operator.server = server.URL
	for status := 130; status != 0; runs++ {
		ctx, cancel := context.WithCancel(t.Context())
		interrupt.Store(&cancel)
		if status, _ = operator.run(ctx, io.Discard, w.command()); status != 0 && status != 130 || runs > 100 {
			t.Fatalf("run %d: status %d; want 130 or 0", runs, status)
		}
		cancel()
		for _, code := range []string{"countwords", "cut-spectrum"} {
			if a := w.GetAs(coordtest.Bob, "/api/v1/definitions/"+code); a.Status != http.StatusNotFound {
				t.Fatalf("after run %d, a user without a role gets %d for %s; want 404", runs, a.Status, code)
			}
		}
	}
	if r := w.runImport(0); runs < 10 || r.Jobs != (move.Counts{Kept: 12}) || r.Versions != (move.Counts{Kept: 4}) || len(w.jobs()) != 12 {
		t.Errorf("after %d runs: %+v; want each job and version once", runs, r.Summary)
	}
	w.operator.want(0, "withdrawn", "definition show cut-spectrum@0.1")
	w.CheckLinks(t, w.URL+"/opus", opustest.IsOwner)
}
