package queue_test

import (
	"strings"
	"testing"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/scheduler/queue"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// start is the beginning of a week.
var start = time.UnixMicro(2900 * queue.HalfLife.Microseconds())

// groupOf returns the group of an owner like "physics:ada". "physics*3:ada" gives it a share of 3.
func groupOf(owner string) (name string, share int) {
	name, _, _ = strings.Cut(owner, ":")
	if strings.HasSuffix(name, "*3") {
		return name, 3
	}
	return name, 1
}

// world is a Queue with a clock.
type world struct {
	*testing.T
	*queue.Queue
	now time.Time
}

func newWorld(t *testing.T) *world { return &world{t, queue.New(groupOf), start} }

// ask is what a test job asks for. The zero value is one core without a run limit.
type ask struct {
	cores, limit    int
	code            string
	wanted, avoided []string
	failed          []string
}

func (a ask) needs(owner string) *shape.Needs {
	return shape.From(
		&state.Job{Definition: a.code, Owner: owner, RunLimitSeconds: int64(a.limit), FailedSites: a.failed},
		&state.Spec{
			Resources:  &command.Resources{Cores: int32(max(1, a.cores))},
			SiteChoice: &command.SiteChoice{Wanted: a.wanted, Avoided: a.avoided},
		},
	)
}

// put adds a job. Jobs have the order in which they are added, unless change says otherwise.
func (w *world) put(id, owner string, a ask, change ...func(*queue.Job)) {
	j := queue.Job{ID: id, Owner: owner, Needs: a.needs(owner), Place: int64(w.Len())}
	for _, c := range change {
		c(&j)
	}
	w.Put(j)
}

// addSite adds an idle site.
func (w *world) addSite(name string, cores int, change ...func(*siteapi.PollRequest)) {
	total := siteapi.Capacity{Slots: cores, Cores: cores}
	poll := &siteapi.PollRequest{Total: total, Accepts: []siteapi.AcceptRule{{}}}
	for _, c := range change {
		c(poll)
	}
	w.SetSite(shape.Site{Name: name, Poll: poll})
	if w.Stale() {
		w.Rebuild()
	}
	w.SetRoom(name, total)
}

// offer lets a site offer some free cores. It returns the ids of the jobs that it gets.
func (w *world) offer(site string, cores int) string {
	w.SetRoom(site, siteapi.Capacity{Slots: cores, Cores: cores})
	return ids(w.Match(site, 100, w.now))
}

func (w *world) want(what, got, want string) {
	w.Helper()
	if got != want {
		w.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func ids(leases []queue.Lease) string {
	var found []string
	for _, l := range leases {
		found = append(found, l.Job.ID)
	}
	return strings.Join(found, " ")
}

func row(j *queue.Job) { j.IsRow = true }

func priority(n int) func(*queue.Job) { return func(j *queue.Job) { j.Priority = n } }
func place(n int64) func(*queue.Job)  { return func(j *queue.Job) { j.Place = n } }
func first(j *queue.Job)              { j.First = true }

// TestOrder: each rule of the order decides, if the rules before it do not.
func TestOrder(t *testing.T) {
	for name, c := range map[string]struct {
		fill func(*world)
		want string
	}{
		"age": {func(w *world) {
			w.put("b", "x:ada", ask{}, place(2))
			w.put("a", "x:ada", ask{}, place(3))
			w.put("c", "x:ada", ask{code: "other"}, place(1))
		}, "c b a"},
		"the id, for equal age": {func(w *world) {
			w.put("b", "x:ada", ask{code: "other"}, place(1))
			w.put("c", "x:ada", ask{}, place(1))
			w.put("a", "x:ada", ask{}, place(1))
		}, "a b c"},
		"own priority before age": {func(w *world) {
			w.put("a", "x:ada", ask{})
			w.put("b", "x:ada", ask{}, priority(1))
			w.put("c", "x:ada", ask{code: "other"}, priority(-1))
			w.put("d", "x:ada", ask{code: "other"}, priority(2))
		}, "d b a c"},
		"single jobs before rows of the same priority": {func(w *world) {
			w.put("a", "x:ada", ask{}, row, place(1))
			w.put("b", "x:ada", ask{}, row, place(2), priority(1))
			w.put("c", "x:ada", ask{}, place(3), priority(-1))
			w.put("d", "x:ada", ask{}, place(4))
		}, "b d a c"},
		"use of the owner before the priority": {func(w *world) {
			w.SetUse("x:ada", 1e6, 0)
			w.put("a", "x:ada", ask{}, priority(9))
			w.put("b", "x:bob", ask{})
		}, "b a"},
		"use of the group before that of the owner": {func(w *world) {
			w.SetUse("x:ada", 1e6, 0)
			w.SetUse("y:cat", 1e5, 0)
			w.put("a", "x:bob", ask{})
			w.put("b", "y:cat", ask{})
		}, "b a"},
		"an operator before all": {func(w *world) {
			w.SetUse("x:ada", 1e6, 0)
			w.put("a", "y:bob", ask{}, priority(9))
			w.put("b", "x:ada", ask{}, first)
			w.put("c", "y:cat", ask{}, first, priority(9)) // the priority is only for the owner's own jobs
		}, "b c a"},
	} {
		w := newWorld(t)
		c.fill(w)
		w.addSite("paris", 8)
		w.want(name, w.offer("paris", 8), c.want)
		w.want(name+": nothing is left", w.offer("paris", 8), "")
	}
}

// TestShares: of two groups that always have jobs, the one with 3 times the share gets 3 times as much. One that has
// used much before still gets every second one.
func TestShares(t *testing.T) {
	for used, want := range map[int64][2]int{0: {75, 25}, 1e9: {50, 50}} {
		w := newWorld(t)
		w.SetUse("x*3:ada", used, 0)
		for i := range 200 {
			id := string(rune('A'+i/20)) + string(rune('a'+i%20))
			w.put("3"+id, "x*3:ada", ask{})
			w.put("1"+id, "y:bob", ask{})
		}
		w.addSite("paris", 100)
		got := w.offer("paris", 100)
		if n := [2]int{strings.Count(got, "3"), strings.Count(got, "1")}; max(n[0]-want[0], want[0]-n[0]) > 2 {
			t.Errorf("used %d: the groups got %d jobs, want %d", used, n, want)
		}
	}
}

// TestGPUsCount: an hour with a GPU counts more than an hour with 8 cores, while it runs, after it, and at a new leader.
func TestGPUsCount(t *testing.T) {
	for _, when := range []string{"running", "ended", "loaded"} {
		w := newWorld(t)
		w.addSite("paris", 8)
		for owner, room := range map[string]siteapi.Capacity{"x:ada": {Cores: 1, GPUs: 1}, "y:bob": {Cores: 8}} {
			if when == "loaded" {
				w.SetUse(owner, int64(room.Cores)*3600, int64(room.GPUs)*3600)
				continue
			}
			w.SetRun(queue.Run{Job: owner, Owner: owner, Site: "paris", Room: room, Leased: w.now.Add(-time.Hour)})
			w.StartRun(owner, w.now.Add(-time.Hour))
			if when == "ended" {
				w.EndRun(owner, w.now)
			}
		}
		w.put("a", "x:ada", ask{})
		w.put("b", "y:bob", ask{})
		w.want(when, w.offer("paris", 1), "b")
	}
}

// TestHalving: use of earlier weeks counts half for each week, and that of an ended run counts as long as its code ran.
func TestHalving(t *testing.T) {
	for name, c := range map[string]struct {
		wait time.Duration
		want string
	}{
		"the same week":     {0, "b a"},
		"a week later":      {queue.HalfLife, "b a"},
		"three weeks later": {3 * queue.HalfLife, "a b"},
	} {
		w := newWorld(t)
		w.addSite("paris", 8)
		w.put("old", "x:ada", ask{cores: 8})
		w.want(name, w.offer("paris", 8), "old")
		w.now = w.now.Add(time.Hour) // at the site, before its code starts
		w.StartRun("old", w.now)
		w.now = w.now.Add(10 * time.Hour)
		w.EndRun("old", w.now) // 80 core-hours

		w.now = w.now.Add(c.wait)
		w.Match("paris", 0, w.now)                            // from now on, the week counts
		w.SetUse("y:bob", 15*int64(time.Hour/time.Second), 0) // less than 80/4, more than 80/8
		w.put("next", "z:cat", ask{}, first)
		w.want(name, w.offer("paris", 1), "next") // the one after it is chosen by past use
		w.put("a", "x:ada", ask{})
		w.put("b", "y:bob", ask{})
		w.want(name, w.offer("paris", 2), c.want)
	}
}

// TestSites: a job goes only to sites that it and its user want, and not to one where it failed if there is another one.
func TestSites(t *testing.T) {
	for name, c := range map[string]struct {
		ask         ask
		paris, lyon bool // who can get it
	}{
		"any":                {ask{}, true, true},
		"wanted":             {ask{wanted: []string{"lyon"}}, false, true},
		"wanted tag":         {ask{wanted: []string{"gpu"}}, true, false},
		"avoided":            {ask{avoided: []string{"lyon"}}, true, false},
		"failed":             {ask{failed: []string{"paris"}}, false, true},
		"failed at both":     {ask{failed: []string{"lyon", "paris"}}, true, true},
		"failed at the only": {ask{failed: []string{"lyon"}, wanted: []string{"lyon"}}, false, true},
		"refused":            {ask{code: "secret"}, false, true},
		"too long":           {ask{limit: 7200}, false, true},
	} {
		for site, want := range map[string]bool{"paris": c.paris, "lyon": c.lyon} {
			w := newWorld(t)
			w.put("job", "x:ada", c.ask)
			w.addSite("paris", 2, func(p *siteapi.PollRequest) {
				p.Tags = []string{"gpu"}
				p.Capabilities.MaxSeconds = 3600
				p.Accepts = []siteapi.AcceptRule{{Definition: c.ask.code}}
				if c.ask.code == "secret" {
					p.Accepts[0].Definition = "other"
				}
				if c.ask.limit == 0 {
					p.Capabilities.MaxSeconds = 0
				}
			})
			w.addSite("lyon", 2)
			if got := w.offer(site, 2) != ""; got != want {
				t.Errorf("%s: %s gets the job: %t", name, site, got)
			}
		}
	}
}

// TestBlock: jobs of a blocked code do not start, also if they come later, or if a site keeps room for one.
func TestBlock(t *testing.T) {
	w := newWorld(t)
	bad := ask{code: "bad"}
	w.addSite("paris", 9)
	w.put("a", "x:ada", bad)
	w.Block(bad.needs("").Code(), true)
	w.put("b", "x:ada", bad)
	w.put("c", "x:ada", ask{code: "good"})
	w.put("d", "x:ada", ask{code: "bad", cores: 2})
	w.want("blocked", w.offer("paris", 9), "c")
	w.want("blocked and new", ids(w.Place([]string{"a", "b"}, w.now)), "")
	w.Rebuild()
	w.want("after Rebuild", w.offer("paris", 9), "")
	w.Block(bad.needs("").Code(), false)
	w.want("not blocked any more", w.offer("paris", 9), "a b d")
}

// TestRegroup: a user who moves to another group takes the past use along.
func TestRegroup(t *testing.T) {
	groups := map[string]string{"ada": "x", "bob": "x", "cat": "y"}
	w := &world{t, queue.New(func(owner string) (string, int) { return groups[owner], 1 }), start}
	w.SetUse("ada", 1e6, 0)
	w.SetUse("cat", 1e5, 0)
	for _, owner := range []string{"ada", "bob", "cat"} {
		w.put(owner+"1", owner, ask{})
	}
	groups["ada"] = "y"
	w.Regroup()
	w.addSite("paris", 1)
	w.want("the group without use", w.offer("paris", 1), "bob1")
	w.put("next", "dan", ask{}, first)
	w.offer("paris", 1)
	w.want("the owner with less use", w.offer("paris", 1), "cat1")
	w.want("the last one", w.offer("paris", 1), "ada1")
}

// TestRebuild: a site with a new kind of rule gets no job before the queue is sorted again.
func TestRebuild(t *testing.T) {
	w := newWorld(t)
	w.put("a", "x:ada", ask{limit: 100})
	w.put("b", "x:ada", ask{limit: 10})
	site := shape.Site{Name: "paris", Poll: &siteapi.PollRequest{
		Total: siteapi.Capacity{Slots: 4}, Accepts: []siteapi.AcceptRule{{MaxSeconds: 60}},
	}}
	for range 2 { // a second poll with the same rules changes nothing
		w.SetSite(site)
		w.want("before", w.offer("paris", 4), "")
	}
	if !w.Stale() {
		t.Fatal("the queue does not notice the new limit")
	}
	w.Rebuild()
	w.want("after", w.offer("paris", 4), "b")
}

// TestPlace: new jobs have the same order as others, and go to the site that has their inputs, or most room.
func TestPlace(t *testing.T) {
	w := newWorld(t)
	digest := func(j *queue.Job) { j.Inputs = "abc\n" }
	w.addSite("paris", 3)
	w.addSite("lyon", 2)
	w.put("old", "x:ada", ask{wanted: []string{"lyon"}}, digest)
	w.put("new", "x:ada", ask{}, digest)
	w.put("other", "x:ada", ask{})
	sites := map[string]string{}
	for _, l := range w.Place([]string{"other", "new", "old", "gone", "new"}, w.now) {
		sites[l.Job.ID] = l.Site
	}
	if sites["old"] != "lyon" || sites["new"] != "lyon" || sites["other"] != "paris" || len(sites) != 3 {
		t.Errorf("%v", sites)
	}

	w.SetUse("x:ada", 1e6, 0)
	var fresh []string
	for _, id := range []string{"a", "b", "c", "d"} {
		w.put(id, "x:ada", ask{})
		w.put(id+id, "y:bob", ask{}, first)
		fresh = append(fresh, id, id+id)
	}
	w.want("two cores are left", ids(w.Place(fresh, w.now)), "aa bb")
	w.want("the others wait", w.offer("lyon", 2), "cc dd")
}

// TestReplace: a job that changes is in the queue once, and one that is returned has its place again.
func TestReplace(t *testing.T) {
	w := newWorld(t)
	w.put("a", "x:ada", ask{}, place(1))
	w.put("b", "x:ada", ask{}, place(2))
	w.put("a", "x:ada", ask{cores: 2}, place(3))
	w.Remove("nothing")
	if w.Len() != 2 {
		t.Errorf("%d jobs", w.Len())
	}
	w.addSite("paris", 9)
	leases := w.Match("paris", 1, w.now)
	w.want("first", ids(leases), "b")
	w.Return(leases[0])
	w.want("again", w.offer("paris", 9), "b a")
	if w.Len() != 0 || !w.HasRun("a") || !w.HasRun("b") {
		t.Error("the jobs do not run")
	}
}
