package attemptstest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/pkg/sftp"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/setting"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// ownWorld has the site den.alice, whose agent is the test. It accepts the jobs of everybody.
type ownWorld struct {
	*coordtest.World
	den *coordtest.Site
}

func newOwnWorld(t *testing.T) ownWorld {
	t.Parallel()
	w := coordtest.NewWorld(t)
	return ownWorld{w, w.AddSiteAs(coordtest.Alice, userapi.AddSite{Name: "den", Personal: true})}
}

func (w ownWorld) send(status int, token, line, body string) string {
	w.T.Helper()
	method, path, _ := strings.Cut(line, " ")
	return w.Want(status, w.Do(coordtest.Request{
		Method: method, Path: "/api/v1" + path, Token: token, Type: "application/json", Body: strings.NewReader(body),
	})).Text()
}

func (w ownWorld) start(token string, pairs ...string) string {
	return w.CreateAs(token, "trial", append(pairs, "PHASE", "RUN")...)
}

func TestPersonalSiteGetsNothingOfOthers(t *testing.T) {
	w := newOwnWorld(t)
	secret := coordtest.MainOutput("a result of bob")
	w.Site.Complete(w.start(coordtest.Bob), secret)
	running := w.start(coordtest.Bob, "password", "of bob")
	w.TakeLeaseOf(running).Report("running")
	queued := w.start(coordtest.Bob, setting.SiteField, "den.alice")
	w.start(coordtest.Operator)
	w.start("")
	own := w.start(coordtest.Alice)
	a := w.den.TakeLease()
	if a.Job != coordtest.JobID(own) {
		t.Fatalf("the site has got the job of %q, want that of its owner", a.Owner)
	}

	// A job of another user gives the same answers as one that does not exist.
	answers := func(job string) (all []string) {
		path := siteapi.AttemptPath(job, 1)
		for _, call := range strings.Fields("report progress return offsets seal manifest commit fail close contents credentials") {
			all = append(all, w.den.Post(path+"/"+call, map[string]any{"state": "running", "class": "user"}).Text())
		}
		for _, call := range []string{"secrets", "content/" + secret.SHA256(), "credentials/eso"} {
			all = append(all, w.GetAs(w.den.Token(), path+"/"+call).Text())
		}
		poll := w.den.Poll(9, 0, siteapi.AttemptInfo{Job: a.Job, Epoch: 1}, siteapi.AttemptInfo{Job: job, Epoch: 1})
		_, err := w.push(&coordtest.Attempt{Lease: siteapi.Lease{Job: job, Epoch: 1}}, 1)
		return append(all, fmt.Sprint(len(poll.Leases), len(poll.Forget), w.den.Confirm(siteapi.AttemptRef{Job: job, Epoch: 1}), err))
	}
	for _, job := range []string{running, queued} {
		before := w.View(job).Attempts
		if diff := cmp.Diff(answers(ids.NewJob(time.Now())), answers(coordtest.JobID(job))); diff != "" {
			t.Errorf("want the answers for an unknown job:\n%s", diff)
		}
		if after := w.View(job).Attempts; len(after) != len(before) || len(after) > 0 && after[0].State != "running" {
			t.Errorf("the attempts are %+v, want %+v", after, before)
		}
	}

	// To know a hash is not enough.
	w.Want(404, w.GetAs(w.den.Token(), a.Path()+"/content/"+secret.SHA256()))
	for _, stays := range []bool{false, true} {
		file := siteapi.ManifestFile{Output: "answer", Path: "answer.txt", SHA256: secret.SHA256(), Size: 15, Stays: stays}
		if _, e := w.den.Call(a.Path()+"/manifest", siteapi.ManifestPart{Files: []siteapi.ManifestFile{file}}, nil); e == nil {
			t.Errorf("want a refusal of %+v", file)
		}
	}
	for user, status := range map[string]int{"alice": 200, "bob": 404} {
		w.send(204, coordtest.Operator, "PUT /access", `{"kind":"definition","name":"probe","users":["`+user+`"]}`)
		w.Want(status, w.GetAs(w.den.Token(), siteapi.DefinitionPath+"/probe"))
	}
}

func TestOthersDoNotNoticePersonalSite(t *testing.T) {
	w := newOwnWorld(t)
	w.send(204, coordtest.Operator, "PUT /groups/users/budget", `{"after":"2020-01","before":"2040-01","coreHours":1}`)
	own := w.start(coordtest.Alice, "text", "same")
	w.den.TakeLease().Commit(siteapi.Facts{Usage: &siteapi.Usage{WallSeconds: 9e4}}, coordtest.MainOutput("forged"))
	w.send(204, coordtest.Alice, "PATCH /jobs/"+coordtest.JobID(own)+"/sharing", `{"addUsers":["bob"]}`)
	w.WantPhase(w.start(coordtest.Alice, "text", "same", "REUSE", "true"), "COMPLETED")
	other := w.start(coordtest.Bob, "text", "same", "REUSE", "true")

	poll := w.den.PollRequest(0, 0)
	poll.Problem, poll.Tags, poll.Suspects = "den is on fire", []string{"paris"}, []siteapi.Suspect{{Node: "den1"}}
	w.SendPoll(w.den, poll)
	job := "/jobs/" + coordtest.JobID(other)
	for token, paths := range map[string][]string{
		coordtest.Operator: {"/api/v1/attention"},
		coordtest.Bob: {"/api/v1/sites", "/api/v1/site-status", "/api/v1/definitions/trial", "/api/v1" + job,
			"/api/v1" + job + "/why", "/api/v1/usage/sums?by=group,site", "/sites", "/account", job},
	} {
		for _, path := range paths {
			if text := w.Want(200, w.GetAs(token, path)).Text(); strings.Contains(text, "den.alice") {
				t.Errorf("%s shows the site to %s, want it hidden: %.500s", path, token, text)
			}
		}
	}
	w.WantWords(w.send(200, coordtest.Operator, "GET /sites", ""), `"owner":"alice"`, `"tags":["den"]`)
	w.send(403, coordtest.Bob, "DELETE /sites/den.alice", "")
	w.send(404, coordtest.Operator, "POST /sites/den.alice/files", "{}")

	// The budget has not paid for it, and does not stop it.
	w.TakeLeaseOf(other).Commit(siteapi.Facts{Usage: &siteapi.Usage{WallSeconds: 9e4}}, coordtest.MainOutput("true"))
	own = w.start(coordtest.Alice)
	if leases := w.Site.Poll(1, 1).Leases; len(leases) > 0 {
		t.Errorf("a shared site has got %+v, want nothing beyond the budget", leases)
	}
	w.den.Complete(own)
}

func TestPersonalSiteGetsCredentials(t *testing.T) {
	w := newOwnWorld(t)
	const credential = `{"kind":"token","secret":"sesame","prefixes":["https://archive.example/"],"sites":["den.alice"]}`
	w.WantWords(w.send(400, coordtest.Bob, "PUT /credentials/eso", credential), "there is no site")
	w.send(200, coordtest.Alice, "PUT /credentials/eso", credential)
	w.den.ChangePoll = func(r *siteapi.PollRequest) { r.Unprotected = "read the site's key" }
	w.start(coordtest.Alice, "data", "https://archive.example/a.fits")
	w.WantWords(w.GetAs(w.den.Token(), w.den.TakeLease().Path()+"/credentials/eso").Text(), "sesame")
}

func TestOperatorsLimitPersonalSites(t *testing.T) {
	w := newOwnWorld(t)
	w.send(401, "", "POST /sites", `{"name":"den","personal":true}`)
	w.send(403, coordtest.Alice, "PUT /personal-sites", `{"limit":9}`)
	w.send(204, coordtest.Operator, "PUT /personal-sites", `{"limit":0}`)
	job := w.start(coordtest.Alice)
	if leases := w.den.Poll(1, 1).Leases; len(leases) > 0 {
		t.Errorf("the site has got %+v, want nothing while personal sites are off", leases)
	}
	w.den.Poll(1, 0, siteapi.AttemptInfo{Job: coordtest.JobID(job), Epoch: 1}) // as if it had begun before a restore
	w.WantReason(job, "personal sites are off")
	w.send(204, coordtest.Operator, "PUT /personal-sites", `{"limit":1}`)
	w.den.Complete(job)
	w.send(204, coordtest.Operator, "PUT /closed", `{"kind":"site","name":"den.alice","closed":true}`)
	w.send(403, coordtest.Alice, "PUT /closed", `{"kind":"site","name":"den.alice","closed":false}`)
	w.send(204, coordtest.Operator, "PATCH /users/alice", `{"disabled":true}`)
	w.WantWords(w.GetAs(w.den.Token(), siteapi.SelfPath).Text(), "revoked")
}

// push sends the main output of an attempt.
func (w ownWorld) push(a *coordtest.Attempt, size int) (int, error) {
	return w.pushAs(a, size, "answer.txt")
}

func (w ownWorld) pushAs(a *coordtest.Attempt, size int, name string) (int, error) {
	conn, err := w.den.Dial()
	if err != nil {
		w.T.Fatal(err)
	}
	defer conn.Close()
	client, err := sftp.NewClient(conn)
	if err != nil {
		w.T.Fatal(err)
	}
	defer client.Close()
	f, err := client.Create(fmt.Sprintf("/%s/%d/%s", a.Job, a.Epoch, name))
	if err != nil {
		return 0, err
	}
	return f.Write(make([]byte, size))
}

func TestPersonalSiteKeepsToQuota(t *testing.T) {
	w := newOwnWorld(t)
	w.send(204, coordtest.Operator, "PATCH /users/alice", `{"maxBytes":1000000}`)
	var all []*coordtest.Attempt
	for range 3 {
		w.start(coordtest.Alice)
		all = append(all, w.den.TakeLease())
	}
	large := coordtest.MainOutput(strings.Repeat("x", 600_000))
	all[0].PushOutputs(large)
	if n, err := w.push(all[1], 600_000); n > 400_000 || !strings.Contains(fmt.Sprint(err), "exceed your storage limit of 1") {
		t.Errorf("a second attempt has sent %d bytes (%v), want a refusal at the limit of both", n, err)
	}
	w.Want(403, w.Do(coordtest.Request{
		Method: "PUT", Path: all[2].Path() + "/logs/stdout", Token: w.den.Token(), Body: bytes.NewReader(make([]byte, 100_000)),
	}))

	// Logs count for as long as their job, also those that a later report has replaced.
	all[1].Fail(definition.ClassUser, "too much", siteapi.Facts{})
	for _, letter := range []string{"a", "b"} {
		facts := siteapi.Facts{Logs: []siteapi.Log{all[0].StoreLog("stdout", strings.Repeat(letter, 50_000))}}
		w.Want(200, w.den.Post(all[0].Path()+"/report", siteapi.Report{State: "running", Facts: facts}))
	}
	all[0].Commit(siteapi.Facts{}, large)
	w.WantWords(w.send(200, coordtest.Alice, "GET /account", ""), `"usedBytes":700000`)

	// The room can go while the files are on their way, as through another node.
	commit := all[2].StageOutputs(coordtest.MainOutput(strings.Repeat("y", 100_000)))
	w.send(204, coordtest.Operator, "PATCH /users/alice", `{"maxBytes":750000}`)
	w.Want(403, w.den.Post(all[2].Path()+"/commit", commit))
}

func TestReturnedLeasesCountForQuota(t *testing.T) {
	w := newOwnWorld(t)
	w.send(204, coordtest.Operator, "PATCH /users/alice", `{"maxBytes":20000}`)
	job := w.start(coordtest.Alice)
	a := w.den.TakeLease()
	a.StoreLog("stdout", strings.Repeat("x", 13_000))
	w.Want(200, w.den.Post(a.Path()+"/return", siteapi.ReturnRequest{}))

	a = w.den.TakeLease()
	_, first := w.pushAs(a, 0, "a")
	if _, err := w.pushAs(a, 0, "b"); first != nil || err == nil {
		t.Errorf("empty files got %v and %v, want room for one after the log of the last lease", first, err)
	}
	facts := siteapi.Facts{SiteFiles: slices.Repeat([]siteapi.SiteFile{{Path: strings.Repeat("x", 400)}}, 50)}
	w.Want(200, w.den.Post(a.Path()+"/report", siteapi.Report{State: "staging", Facts: facts}))
	w.Want(200, w.den.Post(a.Path()+"/return", siteapi.ReturnRequest{}))
	w.WantPhase(job, "ERROR")
}

func TestPersonalSiteLearnsOfWaitingJobs(t *testing.T) {
	w := newOwnWorld(t)
	believing := func(waits bool) siteapi.PollRequest {
		r := w.den.PollRequest(0, int(siteapi.MaxPollWait/time.Second))
		r.OwnerWaits = &waits
		return r
	}
	want := func(after string, answer <-chan *coordtest.PollAnswer, waits bool) {
		t.Helper()
		select {
		case got := <-answer:
			if !cmp.Equal(got.OwnerWaits, &waits) {
				t.Fatalf("after %s: ownerWaits (-want +got): %s", after, cmp.Diff(&waits, got.OwnerWaits))
			}
		case <-time.After(siteapi.MaxPollWait - 10*time.Second):
			t.Fatalf("after %s, the poll is still held, want an answer with ownerWaits = %v", after, waits)
		}
	}

	w.start(coordtest.Bob)
	r := believing(true)
	r.Wait = 0
	if got := w.SendPoll(w.den, r).OwnerWaits; got == nil || *got {
		t.Errorf("with a job of another user: got ownerWaits = %v, want false", got)
	}

	held := w.HoldPoll(w.den, believing(false))
	own := w.start(coordtest.Alice)
	want("a job of the owner", held, true)

	if got := w.den.Poll(0, 0).OwnerWaits; got != nil {
		t.Errorf("an older agent has got ownerWaits = %v, want none", *got)
	}

	held = w.HoldPoll(w.den, believing(true))
	w.send(200, coordtest.Alice, "POST /jobs/"+coordtest.JobID(own)+"/abort", "")
	want("the abort of that job", held, false)
}
