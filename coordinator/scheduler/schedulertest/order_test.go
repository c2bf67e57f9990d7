package schedulertest

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// send sends a JSON document as an operator.
func send(w *coordtest.World, method, path string, message any, status int) {
	w.T.Helper()
	body, err := json.Marshal(message)
	if err != nil {
		w.T.Fatal(err)
	}
	w.Want(status, w.Do(coordtest.Request{
		Method: method, Path: "/api/v1" + path, Token: coordtest.Operator, Type: "application/json",
		Body: strings.NewReader(string(body)),
	}))
}

// object is a JSON object.
type object = map[string]any

func setClosed(w *coordtest.World, kind, name string, closed bool) {
	w.T.Helper()
	send(w, http.MethodPut, "/closed", object{"kind": kind, "name": name, "closed": closed}, http.StatusNoContent)
}

// addGroups makes alice a member of a group with a share of 1, and bob of one with a share of 3.
func addGroups(w *coordtest.World) {
	w.T.Helper()
	for _, g := range []struct {
		user, group string
		share       int
	}{{"alice", "one", 1}, {"bob", "three", 3}} {
		send(w, http.MethodPost, "/groups", object{"name": g.group, "share": g.share}, http.StatusCreated)
		send(w, http.MethodPatch, "/users/"+g.user, object{"groups": []string{g.group}}, http.StatusNoContent)
	}
}

// take lets a site take jobs until it has so many, and confirms them. It returns the newest ones.
func take(w *coordtest.World, s *coordtest.Site, n int, journal ...siteapi.AttemptInfo) []siteapi.AttemptInfo {
	w.T.Helper()
	var taken []siteapi.AttemptInfo
	for deadline := time.Now().Add(time.Minute); len(taken) < n; {
		r := w.SendPoll(s, s.PollRequest(n-len(taken), 5, append(journal, taken...)...))
		for _, l := range r.Leases {
			taken = append(taken, siteapi.AttemptInfo{Job: l.Job, Epoch: l.Epoch})
			s.Confirm(siteapi.AttemptRef{Job: l.Job, Epoch: l.Epoch})
		}
		if time.Now().After(deadline) {
			w.T.Fatalf("%s has got %d jobs, want %d", s.Site, len(taken), n)
		}
	}
	return taken
}

// owners returns how many of some jobs are those of alice.
func countAlice(w *coordtest.World, jobs []siteapi.AttemptInfo) (alice int) {
	w.T.Helper()
	for _, a := range jobs {
		if w.GetAs(coordtest.Alice, "/rest/trial/"+a.Job).Status == http.StatusOK {
			alice++
		}
	}
	return alice
}

// restart starts the coordinator again, with the data of the earlier one.
func restart(w *coordtest.World, dir string) {
	w.T.Helper()
	if err := w.Server.Stop(context.Background()); err != nil {
		w.T.Fatal(err)
	}
	w.Node = coordtest.New(w.T, coordtest.WithTestDefinitions, inMemoryAt(dir))
	w.Site.UseNode(w.Node)
}

func inMemoryAt(dir string) func(*coordinator.Config) {
	return func(c *coordinator.Config) {
		coordtest.InMemory(c)
		c.Dir = dir
	}
}

func submit(w *coordtest.World, token string, n int) {
	w.T.Helper()
	for range n {
		w.CreateAs(token, "trial", "PHASE", "RUN")
	}
}

// TestShares: of two groups with jobs, the one with 3 times the share gets 3 times as many. A new leader knows what runs,
// so it first gives jobs to the group that has too few.
func TestShares(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		w := coordtest.NewWorld(t, inMemoryAt(dir))
		addGroups(w)
		submit(w, coordtest.Alice, 12)
		journal := take(w, w.Site, 4)

		restart(w, dir)
		submit(w, coordtest.Bob, 20)
		for _, c := range []struct{ leases, alice int }{{12, 0}, {8, 2}} {
			taken := take(w, w.Site, c.leases, journal...)
			journal = append(journal, taken...)
			if n := countAlice(w, taken); n != c.alice {
				t.Errorf("alice got %d of %d leases, want %d", n, c.leases, c.alice)
			}
		}
	})
}

// TestPastUse: a new leader knows what ended jobs have used.
func TestPastUse(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		w := coordtest.NewWorld(t, inMemoryAt(dir))
		addGroups(w) // that of alice is the first by name
		submit(w, coordtest.Alice, 2)
		a := w.Site.TakeLease()
		a.Report("running")
		time.Sleep(20 * time.Minute)
		a.Fail("user", "done", siteapi.Facts{})
		setClosed(w, "definition", "trial", true)

		restart(w, dir)
		setClosed(w, "definition", "trial", false)
		submit(w, coordtest.Bob, 1)
		if n := countAlice(w, take(w, w.Site, 1)); n != 0 {
			t.Error("alice got the first lease, though her group has used more")
		}
	})
}
