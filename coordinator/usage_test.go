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

// federation has the sites paris, which states factors for energy, and lyon. Alice is in the group radio.
type federation struct {
	*coordtest.World
	lyon *coordtest.Site
}

// inFederation runs a test in the middle of January 2000.
func inFederation(t *testing.T, test func(*testing.T, *federation)) {
	coordtest.FakeTime(t, func(t *testing.T) {
		time.Sleep(15 * 24 * time.Hour)
		w := &federation{World: coordtest.NewWorld(t, coordtest.InMemory)}
		w.lyon = w.AddSite("lyon")
		w.Site.Energy = &siteapi.Energy{WattsPerCore: 10, PUE: 1.5, GramsPerKWh: 200}
		w.change(http.StatusCreated, "POST /groups", `{"name":"radio"}`)
		w.change(http.StatusNoContent, "PATCH /users/alice", `{"groups":["radio"]}`)
		test(t, w)
	})
}

func (w *federation) change(status int, route, body string) string {
	w.T.Helper()
	method, path, _ := strings.Cut(route, " ")
	return w.Want(status, w.Do(coordtest.Request{
		Method: method, Path: "/api/v1" + path, Token: coordtest.Operator, Type: "application/json", Body: strings.NewReader(body),
	})).Text()
}

// halfBusy are the facts of a job that has used its core for half of some hours.
func halfBusy(hours float64) siteapi.Facts {
	return siteapi.Facts{Usage: &siteapi.Usage{WallSeconds: hours * 3600, CPUSeconds: hours * 1800}}
}

// spend completes a job at a site, and returns its id.
func (w *federation) spend(token string, site *coordtest.Site, hours float64, pairs ...string) string {
	w.T.Helper()
	job := w.CreateAs(token, "trial", append(pairs, "PHASE", "RUN")...)
	site.TakeLease().Commit(halfBusy(hours), coordtest.MainOutput("42"))
	return coordtest.JobID(job)
}

// wantSums compares the names and core hours of the rows.
func (w *federation) wantSums(token, query, want string) {
	w.T.Helper()
	var sums userapi.UsageSums
	w.JSON(token, "/usage/sums?"+query, &sums)
	var rows []string
	for _, r := range sums.Rows {
		rows = append(rows, fmt.Sprint(strings.Join(usagetext.Names(&r, sums.By), " "), " ", r.CoreHours))
	}
	if got := strings.Join(rows, "; "); got != want {
		w.T.Errorf("%s asks %s: got %q, want %q", token, query, got, want)
	}
}

func TestWhoSeesWhichUse(t *testing.T) {
	inFederation(t, func(t *testing.T, w *federation) {
		alice, bob, operator := coordtest.Alice, coordtest.Bob, coordtest.Operator
		w.change(http.StatusNoContent, "PATCH /users/operator", `{"groups":["radio"]}`)
		w.spend(alice, w.Site, 1)
		w.spend(alice, w.lyon, 2)
		w.spend(bob, w.Site, 4)
		w.spend(bob, w.lyon, 8)
		w.spend(operator, w.Site, 16)
		w.spend("", w.Site, 32)

		w.wantSums(operator, "by=group,site", "anonymous paris 32; radio lyon 2; radio paris 17; users lyon 8; users paris 4")
		w.wantSums(operator, "by=month,code&after=2000-01-01&before=2000-02", "2000-01 trial 63")
		w.wantSums(operator, "by=code&after=2000-02-01", "")
		w.wantSums(operator, "by=user&site=lyon", "alice 2; bob 8")
		w.wantSums(alice, "by=site", "lyon 2; paris 1")
		w.wantSums(alice, "by=group,site", "radio lyon 2; radio paris 17")
		w.wantSums(alice, "by=user&group=radio", "alice 3")
		w.wantSums(bob, "by=group", "users 12")
		for _, query := range []string{"user=alice", "group=radio"} {
			w.Want(http.StatusForbidden, w.GetAs(bob, "/api/v1/usage/sums?by=site&"+query))
		}
		w.Want(http.StatusForbidden, w.GetAs(bob, "/usage?of=group:radio"))

		w.change(http.StatusNoContent, "PATCH /users/bob", `{"roles":["site-admin:lyon"]}`)
		w.wantSums(bob, "by=user,site", "alice lyon 2; bob lyon 8; bob paris 4")
		w.wantSums(bob, "by=code&user=alice", "trial 2")
		w.change(http.StatusNoContent, "PUT /access", `{"kind":"definition","name":"trial","users":["operator"]}`)
		w.wantSums(alice, "by=code&group=radio", "(hidden) 16; trial 3")
		w.wantSums(alice, "by=group&code=trial", "radio 3")

		for query, message := range map[string]string{
			"by=colour": "is not month, user", "before=2000-12-31": "use 2000-12-01 or 2001-01-01", "after=soon": "is not a month",
			"after=2000-02&before=2000-02": "the period is empty",
		} {
			w.WantWords(w.change(http.StatusBadRequest, "GET /usage/sums?"+query, ""), message)
		}
		const csv = "site,jobs,attempts,core_hours,gpu_hours,cpu_hours,used_share,energy_kwh,co2e_kg,core_hours_without_energy," +
			"failures,users,attempts_without_outcome\n" +
			"lyon,2,2,10,0,5,0.5,unknown,unknown,10,0,2,0\nparis,4,4,53,0,26.5,0.5,0.795,0.159,0,0,4,0\n"
		if got := w.change(http.StatusOK, "GET /usage/csv?by=site", ""); got != csv {
			t.Errorf("got\n%swant\n%s", got, csv)
		}
		coordtest.CheckHas(t, w.GetAs(operator, "/usage?by=site").Text(), "<dt>Core hours</dt><dd>63</dd>", "at least 160 g",
			"paris, Jan 2000: 53 core hours", "10 W per core, PUE 1.5, 200 g per kWh", "not stated", "These figures cover all jobs.")
		coordtest.CheckHas(t, w.GetAs(alice, "/usage").Text(), "<dt>Core hours</dt><dd>3</dd>", "group radio")
	})
}

func TestBudgetLetsJobsWait(t *testing.T) {
	inFederation(t, func(t *testing.T, w *federation) {
		const january = `"after":"2000-01-01","before":"2000-02-01"`
		w.change(http.StatusNoContent, "PUT /groups/radio/budget", `{"coreHours":10,`+january+`}`)
		w.spend(coordtest.Alice, w.Site, 7)
		coordtest.CheckHas(t, w.GetAs(coordtest.Alice, "/codes/trial").Text(),
			"<dd>The group radio has used 70 % of its budget of 10 core hours for 1 Jan 2000 to 31 Jan 2000; 3 are left.")
		coordtest.CheckHas(t, w.GetAs(coordtest.Alice, "/usage").Text(), "Runs out about 22 Jan 2000")
		submit := func() (job, warning string) {
			header := w.PostAs(coordtest.Alice, "/rest/trial", http.StatusSeeOther, "PHASE", "RUN").Header
			return header.Get("Location"), header.Get(userapi.WarningHeader)
		}
		if _, warning := submit(); warning != "" {
			t.Errorf("a warning at 70 %%: %s", warning)
		}
		w.Site.TakeLease().Commit(halfBusy(1), coordtest.MainOutput("42"))
		running, warning := submit()
		w.WantWords(warning, "has used 80 %")
		attempt := w.TakeLeaseOf(running)
		attempt.Report(state.AttemptRunning)

		submit()
		last := w.lyon.TakeLease()
		waiting, _ := submit()
		last.Fail(definition.ClassUser, "wrong", halfBusy(2))
		if leases := w.lyon.Poll(1, 5).Leases; len(leases) > 0 {
			t.Fatalf("a job has started above the budget: %+v", leases)
		}
		w.WantReason(waiting, "owner has used up its budget for", "an operator raises the budget")
		w.WantWords(w.change(http.StatusOK, "GET /attention", ""), `"kind":"budget"`, `"group":"radio"`)
		w.spend(coordtest.Bob, w.lyon, 1)
		w.WantPhase(running, "EXECUTING")
		attempt.Commit(halfBusy(1), coordtest.MainOutput("42"))
		var others userapi.BudgetList
		if w.JSON(coordtest.Bob, "/budgets", &others); len(others.Budgets) > 0 {
			t.Errorf("bob sees %+v", others)
		}

		form := []string{"group", "radio", "from", "2000-01", "to", "2000-01", "exists", "true", "was.hours", "10", "hours"}
		w.PostAs(coordtest.Alice, "/usage/budget", http.StatusForbidden, append(form, "100")...)
		w.WantWords(w.PostAs(coordtest.Operator, "/usage/budget", http.StatusBadRequest, append(form, "many")...).Text(), "core hours")
		w.PostAs(coordtest.Operator, "/usage/budget", http.StatusSeeOther, append(form, "100")...)
		w.TakeLeaseOf(waiting).Commit(halfBusy(1), coordtest.MainOutput("42"))

		w.change(http.StatusNoContent, "PUT /groups/radio/budget", `{"site":"paris","coreHours":10,`+january+`}`)
		elsewhere, _ := submit()
		if leases := w.Site.Poll(1, 5).Leases; len(leases) > 0 {
			t.Fatalf("a job has started above the budget for its site: %+v", leases)
		}
		w.WantWords(w.GetAs(coordtest.Alice, "/api/v1/jobs/"+coordtest.JobID(elsewhere)+"/why").Text(),
			`"rule":"budget"`, "owner has used up its budget for")
		w.lyon.TakeLease().Commit(halfBusy(1), coordtest.MainOutput("42"))
		w.spend(coordtest.Bob, w.Site, 1)
	})
}

func TestJobsStartWhenThePeriodOfABudgetEnds(t *testing.T) {
	for _, site := range []string{"", "paris"} {
		coordtest.FakeTime(t, func(t *testing.T) {
			end := time.Date(2000, 2, 1, 0, 0, 0, 0, time.UTC)
			time.Sleep(time.Until(end) - 2*time.Minute)
			w := &federation{World: coordtest.NewWorld(t, coordtest.InMemory)}
			w.change(http.StatusNoContent, "PUT /groups/users/budget",
				`{"site":"`+site+`","coreHours":0,"after":"2000-01","before":"2000-02"}`)
			w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
			for len(w.Site.Poll(1, 20).Leases) == 0 && time.Since(end) < time.Hour {
			}
			if late := time.Since(end); late < 0 || late > 3*time.Minute {
				t.Errorf("site %q: the job started %v after the end of the period, want within 3 minutes", site, late)
			}
		})
	}
}

func TestFootprintOfALineage(t *testing.T) {
	inFederation(t, func(t *testing.T, w *federation) {
		alice := coordtest.Alice
		from := func(job string) string { return "consort:" + job + "/answer" }
		source := w.spend(alice, w.Site, 100)
		left := w.spend(alice, w.lyon, 1, "data", from(source))
		w.Site.Energy.GramsPerKWh = 100
		right := w.spend(alice, w.Site, 200, "data", from(source))
		figure := w.spend(alice, w.Site, 20, "data", from(left), "extra", from(right))
		w.spend(alice, w.Site, 7, "data", from(figure))

		want := func(token, query, want string) {
			t.Helper()
			var f userapi.Footprint
			w.JSON(token, "/provenance/footprint?id=ent:"+figure+".r.answer"+query, &f)
			got := fmt.Sprintf("%d jobs, %v h, %s, %s, %d parts, %q", f.Total.Jobs, f.Total.CoreHours,
				usagetext.Energy(&f.Total), usagetext.CO2e(&f.Total), len(f.Parts), f.Notes)
			if got != want {
				t.Errorf("got %s\nwant %s", got, want)
			}
		}
		want(alice, "", "4 jobs, 321 h, at least 4.8 kWh, at least 630 g, 3 parts, []")
		want(alice, "&alone=true", "1 jobs, 20 h, 300 Wh, 30 g, 1 parts, []")
		coordtest.CheckHas(t, w.GetAs(alice, "/jobs/"+source).Text(), "<dt>Energy</dt><dd>1.5 kWh</dd>", "<dd>300 g</dd>",
			"paris: 10 W per core, PUE 1.5, 200 g per kWh")
		if strings.Contains(w.GetAs(alice, "/jobs/"+left).Text(), "<dt>Energy") {
			t.Error("the page of a job shows an energy that is not known")
		}
		coordtest.CheckHas(t, w.GetAs(alice, "/usage/footprint?job="+figure).Text(), "at least 630 g", "Energy is estimated")
		w.Want(http.StatusNotFound, w.GetAs(coordtest.Bob, "/usage/footprint?job="+figure))

		w.change(http.StatusNoContent, "DELETE /jobs/"+source, "")
		want(alice, "", `3 jobs, 221 h, at least 3.3 kWh, at least 330 g, 2 parts, `+
			`["Jobs that are deleted, or that you may not read, are left out: 1."]`)
	})
}

func TestNewGroupDoesNotSeeTheUseOfADeletedOne(t *testing.T) {
	inFederation(t, func(t *testing.T, w *federation) {
		w.spend(coordtest.Alice, w.Site, 1)
		w.change(http.StatusOK, "DELETE /groups/radio", "")
		w.change(http.StatusCreated, "POST /groups", `{"name":"radio"}`)
		w.change(http.StatusNoContent, "PATCH /users/bob", `{"groups":["radio"]}`)
		w.spend(coordtest.Bob, w.Site, 4)
		w.wantSums(coordtest.Bob, "by=group", "radio 4")
		w.wantSums(coordtest.Operator, "by=group", "radio 5")
	})
}
