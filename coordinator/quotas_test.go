package coordinator_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/usagetext"
	"consort/shared/userapi"
)

func (w *federation) wantRunLimit(token, job, when string, seconds int64) userapi.Job {
	w.T.Helper()
	var j userapi.Job
	w.JSON(token, "/jobs/"+coordtest.JobID(job), &j)
	if j.RunLimitSeconds != seconds {
		w.T.Errorf("%s: the run limit is %d s, want %d s", when, j.RunLimitSeconds, seconds)
	}
	return j
}

func (w *federation) sendAs(token string, status int, route, body string) string {
	w.T.Helper()
	method, path, _ := strings.Cut(route, " ")
	return w.Want(status, w.Do(coordtest.Request{
		Method: method, Path: "/api/v1" + path, Token: token, Type: "application/json", Body: strings.NewReader(body),
	})).Text()
}

func TestLongestRunLimit(t *testing.T) {
	inFederation(t, func(t *testing.T, w *federation) {
		alice, bob := coordtest.Alice, coordtest.Bob
		draft := w.CreateAs(bob, "trial", "EXECUTIONDURATION", "7200")
		w.change(http.StatusNoContent, "PATCH /groups/anonymous", `{"maxRunLimitSeconds":600}`)
		w.change(http.StatusNoContent, "PATCH /groups/users", `{"maxRunLimitSeconds":1200}`)
		w.change(http.StatusNoContent, "PATCH /groups/radio", `{"maxRunLimitSeconds":5400}`)

		for token, want := range map[string][2]int64{"": {600, 600}, bob: {1200, 1200}, alice: {3600, 5400}} {
			job := w.CreateAs(token, "trial")
			if j := w.wantRunLimit(token, job, "by default", want[0]); len(j.Notes) > 0 {
				t.Errorf("a job with the default has the notes %q, want none", j.Notes)
			}
			for _, asked := range []string{"0", "7000", "100000"} {
				w.wantRunLimit(token, w.CreateAs(token, "trial", "EXECUTIONDURATION", asked), "created with "+asked, want[1])
				w.PostAs(token, job+"/executionduration", http.StatusSeeOther, "EXECUTIONDURATION", "60")
				w.PostAs(token, job+"/executionduration", http.StatusSeeOther, "EXECUTIONDURATION", asked)
				w.wantRunLimit(token, job, "changed to "+asked, want[1])
			}
		}
		warning := w.PostAs("", "/rest/trial", http.StatusSeeOther, "EXECUTIONDURATION", "601").Header.Get(userapi.WarningHeader)
		w.WantWords(warning, "time limit of 10 m", "without a login")

		const longer = `"settings":{"EXECUTIONDURATION":1201}}`
		id := coordtest.JobID(draft)
		w.WantWords(w.sendAs(bob, http.StatusBadRequest, "POST /jobs", `{"definition":"trial",`+longer), "at most 20 m")
		w.WantWords(w.sendAs(bob, http.StatusBadRequest, "PATCH /jobs/"+id, `{`+longer), "at most 20 m")
		w.WantWords(w.change(http.StatusBadRequest, "PATCH /jobs/"+id, `{`+longer), "at most 20 m")
		w.WantWords(w.sendAs(bob, http.StatusBadRequest, "POST /jobs/"+id+"/repeat", `{}`), "at most 20 m")
		w.WantWords(w.GetAs(bob, "/api/v1/definitions/trial/schema").Text(), `"maximum":1200`)
		coordtest.CheckHas(t, w.GetAs(bob, "/codes/trial").Text(), "At most 20 m for your account", `value="20m"`)
		coordtest.CheckHas(t, w.GetAs("", "/codes/trial").Text(), "At most 10 m without a login")
		w.WantWords(w.PostAs(bob, "/codes/trial", http.StatusUnprocessableEntity, "EXECUTIONDURATION", "21m").Text(), "1s to 20m for your account")

		w.PostAs(bob, draft+"/phase", http.StatusSeeOther, "PHASE", "RUN")
		if lease := w.TakeLeaseOf(draft); lease.RunLimitSeconds != 1200 {
			t.Errorf("an older draft reaches its site with %d s, want 1200 s", lease.RunLimitSeconds)
		}
		w.WantWords(fmt.Sprint(w.wantRunLimit(bob, draft, "an older draft", 1200).Notes), "lowered from 2 h to 20 m")
		w.PostAs(bob, draft+"/executionduration", http.StatusSeeOther, "EXECUTIONDURATION", "0") // it changes nothing

		w.wantRunLimit(bob, w.CreateAs(bob, "trial", "RUNSITE", "laptop.bob"), "at a personal site", 3600)
		w.wantRunLimit(bob, w.CreateAs(bob, "trial", "RUNSITE", "laptop.bob", "RUNSITE", "paris"), "at both kinds of site", 1200)
		moved := w.CreateAs(bob, "trial", "RUNSITE", "laptop.bob")
		w.PostAs(bob, moved+"/parameters", http.StatusSeeOther, "RUNSITE", "paris", "PHASE", "RUN")
		w.wantRunLimit(bob, moved, "after a change to a shared site", 1200)

		w.change(http.StatusNoContent, "PATCH /users/alice", `{"maxRunLimitSeconds":60}`)
		w.wantRunLimit(alice, w.CreateAs(alice, "trial"), "with a limit on the user", 60)
		w.change(http.StatusNoContent, "PATCH /users/alice", `{"maxRunLimitSeconds":-1}`)
		w.wantRunLimit(alice, w.CreateAs(alice, "trial", "EXECUTIONDURATION", "0"), "without a limit", 7200)
		for _, body := range []string{`{"maxRunLimitSeconds":-2}`, `{"maxRunLimitSeconds":9000000000000}`, `{"maxCoreHours":-0.5}`} {
			w.change(http.StatusBadRequest, "PATCH /groups/radio", body)
		}
	})
}

// takeAll confirms the leases that lyon gets for many free slots, and adds them to those that it has.
func (w *federation) takeAll(has []*coordtest.Attempt) []*coordtest.Attempt {
	for {
		var infos []siteapi.AttemptInfo
		for _, a := range has {
			infos = append(infos, siteapi.AttemptInfo{Job: a.Job, Epoch: a.Epoch, Watching: true})
		}
		leases := w.lyon.Poll(50, 3, infos...).Leases
		if len(leases) == 0 {
			return has
		}
		for _, l := range leases {
			w.lyon.Confirm(siteapi.AttemptRef{Job: l.Job, Epoch: l.Epoch})
			has = append(has, &coordtest.Attempt{Site: w.lyon, Lease: l})
		}
	}
}

func TestMonthlyCoreHours(t *testing.T) {
	inFederation(t, func(t *testing.T, w *federation) {
		alice := coordtest.Alice
		w.change(http.StatusNoContent, "PATCH /groups/radio", `{"maxCoreHours":10}`)
		w.change(http.StatusNoContent, "DELETE /jobs/"+w.spend(alice, w.Site, 5), "")
		const left = "5 of the account&#39;s 10 core hours for this month are left; they renew on 1 Feb 2000 (UTC)"
		for _, path := range []string{"/codes/trial", "/account", "/usage"} {
			coordtest.CheckHas(t, w.GetAs(alice, path).Text(), left)
		}

		var last string
		for range 20 {
			last = w.CreateAs(alice, "trial", "resource_cores", "2", "PHASE", "RUN") // each reserves 2 core hours
		}
		w.CreateAs(coordtest.Bob, "trial", "resource_cores", "2", "PHASE", "RUN")
		running := w.takeAll(nil)
		if len(running) != 4 {
			t.Fatalf("%d jobs have started, want 3 of alice for her 5 core hours, and that of bob", len(running))
		}
		w.WantReason(last, "is reserved for jobs that are at sites")

		var hers []*coordtest.Attempt
		for _, a := range running {
			if a.Owner == "alice" {
				hers = append(hers, a)
			} else {
				a.Commit(halfBusy(1), coordtest.MainOutput("42"))
			}
		}
		hers[0].Commit(halfBusy(0.25), coordtest.MainOutput("42"))
		if hers = w.takeAll(hers[1:]); len(hers) != 3 {
			t.Fatalf("after a short job, %d jobs are at the site, want 3 again", len(hers))
		}
		for _, a := range hers {
			a.Commit(halfBusy(1), coordtest.MainOutput("42"))
		}
		if started := w.takeAll(nil); len(started) > 0 {
			t.Fatalf("%d jobs have started after 11.5 of 10 core hours", len(started))
		}
		w.WantReason(last, "are used up", "waits until 1 Feb 2000")
		w.WantWords(w.PostAs(alice, "/rest/trial", http.StatusForbidden, "PHASE", "RUN").Text(), "10 core hours", "renew on 1 Feb 2000")
		w.PostAs(alice, w.CreateAs(alice, "trial")+"/phase", http.StatusForbidden, "PHASE", "RUN")

		var account userapi.Account
		w.JSON(alice, "/account", &account)
		if m := account.Month; account.MaxCoreHours != 10 || m.UsedCoreHours != 11.5 || m.State != userapi.BudgetUsedUp {
			t.Errorf("the account has %v core hours and %+v, want 10, of which 11.5 are used", account.MaxCoreHours, m)
		}
		w.change(http.StatusNoContent, "PATCH /users/alice", `{"maxCoreHours":15}`)
		if started := w.takeAll(nil); len(started) != 2 {
			t.Errorf("%d jobs have started for 3.5 further core hours, want 2", len(started))
		}
	})
}

func TestAbortedJobKeepsItsHoursUntilItIsCounted(t *testing.T) {
	inFederation(t, func(t *testing.T, w *federation) {
		w.change(http.StatusNoContent, "PATCH /groups/radio", `{"maxCoreHours":1}`)
		first := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
		w.TakeLeaseOf(first).Report(state.AttemptRunning)
		w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
		w.PostAs(coordtest.Alice, first+"/phase", http.StatusSeeOther, "PHASE", "ABORT")
		if started := w.takeAll(nil); len(started) > 0 {
			t.Fatal("a job has started while the use of an aborted job was neither reserved nor counted")
		}
		w.change(http.StatusNoContent, "DELETE /jobs/"+coordtest.JobID(first), "")
		w.lyon.TakeLease()
	})
}

func TestGuestsShareHoursThatRenew(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		end := time.Date(2000, 2, 1, 0, 0, 0, 0, time.UTC)
		time.Sleep(time.Until(end) - 2*time.Minute)
		w := &federation{World: coordtest.NewWorld(t, coordtest.InMemory)}
		w.change(http.StatusNoContent, "PATCH /groups/anonymous", `{"maxCoreHours":1}`)
		w.Run("trial")
		waiting := w.Run("trial")
		w.Site.TakeLease().Commit(halfBusy(1), coordtest.MainOutput("42"))
		w.WantReason(waiting, "that guests share are used up")
		for len(w.Site.Poll(1, 20).Leases) == 0 && time.Since(end) < time.Hour {
		}
		if late := time.Since(end); late < 0 || late > 3*time.Minute {
			t.Errorf("the job started %v after the end of the month, want within 3 minutes", late)
		}
	})
}

func TestAuthorSeesTotalsOfTheCode(t *testing.T) {
	inFederation(t, func(t *testing.T, w *federation) {
		alice, bob := coordtest.Alice, coordtest.Bob
		w.spend(alice, w.Site, 1)
		w.spend(alice, w.lyon, 2)
		w.spend("", w.Site, 4)
		for _, class := range []definition.Class{definition.ClassUser, definition.ClassRunLimit} {
			w.CreateAs(alice, "trial", "PHASE", "RUN")
			w.Site.TakeLease().Fail(class, "wrong", halfBusy(8))
		}
		w.spend(bob, w.Site, 32)
		want := func(token, query, want string) {
			t.Helper()
			var sums userapi.UsageSums
			w.JSON(token, "/usage/sums?"+query, &sums)
			u := sums.Total
			failures := usagetext.Failures(&u, func(n int64) string { return fmt.Sprint(n) })
			if got := fmt.Sprintf("%d jobs, %s failures, %d users, %v h", u.Jobs, failures, u.Users, u.CoreHours); got != want {
				t.Errorf("%s asks %s: got %s, want %s", token, query, got, want)
			}
		}
		const own, all = "1 jobs, 0 failures, 1 users, 32 h", "6 jobs, 2 failures, 3 users, 55 h"
		want(coordtest.Operator, "by=site", all)
		want(bob, "code=trial", own)

		w.change(http.StatusNoContent, "PATCH /users/bob", `{"roles":["author:trial"]}`)
		want(bob, "code=trial", all)
		want(bob, "code=trial&by=month,code", all)
		for _, query := range []string{"by=code", "code=trial&by=user", "code=trial&by=group", "code=trial&by=site", "code=trial&site=paris"} {
			want(bob, query, own)
		}
		for _, query := range []string{"user=alice", "group=radio"} {
			w.Want(http.StatusForbidden, w.GetAs(bob, "/api/v1/usage/sums?code=trial&"+query))
		}
		shown := w.GetAs(bob, "/usage?of=code:trial&by=user").Text()
		coordtest.CheckHas(t, shown, "<dt>Core hours</dt><dd>55</dd>", "Failures in all: 2. Users in all: 3.", "code trial")
		if strings.Contains(shown, "alice") {
			t.Error("the page of the author names a user of the code")
		}
	})
}
