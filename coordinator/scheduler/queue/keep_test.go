package queue_test

import (
	"fmt"
	"testing"
	"time"

	"consort/coordinator/scheduler/queue"
	"consort/shared/siteapi"
)

const hour = int(time.Hour / time.Second)

// newFullWorld returns a world where paris has 8 jobs of 10 hours, and where a job for 8 cores is the next one. Others
// have passed it for as long as makes paris keep room for it.
func newFullWorld(t *testing.T, change ...func(*queue.Job)) *world {
	w := newWorld(t)
	w.addSite("paris", 8)
	for i := range 8 {
		w.put(fmt.Sprintf("run%d", i), "x:ada", ask{limit: 10 * hour})
	}
	w.offer("paris", 8)
	for i := range 8 {
		w.StartRun(fmt.Sprintf("run%d", i), w.now)
	}
	w.put("large", "y:bob", ask{cores: 8, limit: hour}, change...)
	w.end("run0")
	w.put("passes", "x:ada", ask{limit: 10 * hour})
	w.want("a job passes", w.offer("paris", 1), "passes")
	w.StartRun("passes", w.now)
	w.now = w.now.Add(queue.Patience)
	w.KeepRoom(w.now)
	return w
}

func (w *world) end(jobs ...string) {
	for _, id := range jobs {
		w.EndRun(id, w.now)
	}
}

// TestKeepRoom: a large job gets its room. Until then, only jobs run there that end before.
func TestKeepRoom(t *testing.T) {
	w := newFullWorld(t)
	kept, ok := w.Kept("paris")
	if free := start.Add(10 * time.Hour); !ok || kept.Job != "large" || !kept.From.Equal(free) {
		t.Fatalf("%+v, want large from %s", kept, free)
	}
	w.end("run1", "run2")
	w.put("long", "x:ada", ask{limit: 10 * hour}, first)
	w.put("endless", "x:ada", ask{}, first)
	w.put("short", "x:ada", ask{limit: 8 * hour})
	w.want("the site has not offered this room yet", ids(w.Place([]string{"short", "long"}, w.now)), "")
	w.want("a short job fills the gap", w.offer("paris", 2), "short")

	w.put("short2", "x:ada", ask{limit: 8 * hour})
	w.want("the same for new jobs", ids(w.Place([]string{"long", "short2", "endless"}, w.now)), "short2")
	w.end("run3", "run4", "run5", "run6", "run7", "passes", "short")
	w.want("all but one core", w.offer("paris", 7), "")
	w.end("short2")
	w.want("the large job", w.offer("paris", 8), "large")
	if kept, ok := w.Kept("paris"); ok {
		t.Errorf("still kept: %+v", kept)
	}
}

// TestRoomIsLeft: a job that leaves enough room may run for any time.
func TestRoomIsLeft(t *testing.T) {
	w := newWorld(t)
	w.addSite("paris", 8)
	w.put("run", "x:ada", ask{cores: 7, limit: 2 * hour})
	w.want("start", w.offer("paris", 8), "run")
	w.put("large", "y:bob", ask{cores: 6, limit: hour})
	w.put("pass", "x:ada", ask{})
	w.want("pass", w.offer("paris", 1), "pass")
	w.end("pass")
	w.now = w.now.Add(queue.Patience)
	w.KeepRoom(w.now)
	if _, ok := w.Kept("paris"); !ok {
		t.Fatal("no room is kept")
	}
	for _, id := range []string{"a", "b", "c"} {
		w.put(id, "x:ada", ask{})
	}
	w.want("one endless job", w.offer("paris", 1), "a")
	w.end("run")
	w.want("the large one first, then what is left", w.offer("paris", 7), "large b")
}

// TestPassedByNewJobs: jobs that come when a site has room pass a large job too.
func TestPassedByNewJobs(t *testing.T) {
	w := newWorld(t)
	w.addSite("paris", 2)
	w.put("run", "x:ada", ask{limit: 5 * hour})
	w.want("start", w.offer("paris", 2), "run")
	w.put("large", "y:bob", ask{cores: 2})
	w.want("too large", w.offer("paris", 1), "")
	w.put("new", "x:ada", ask{limit: hour})
	w.want("new", ids(w.Place([]string{"new"}, w.now)), "new")
	w.now = w.now.Add(queue.Patience)
	w.KeepRoom(w.now)
	if kept, _ := w.Kept("paris"); kept.Job != "large" {
		t.Errorf("%+v", kept)
	}
}

// TestRoomOfReturned: a large job that cannot be given to its site now stays before the others.
func TestRoomOfReturned(t *testing.T) {
	w := newFullWorld(t)
	w.end("run1", "run2", "run3", "run4", "run5", "run6", "run7", "passes")
	w.put("a", "x:ada", ask{})
	w.SetRoom("paris", siteapi.Capacity{Slots: 8, Cores: 8})
	leases := w.Match("paris", 9, w.now)
	w.want("the large job", ids(leases), "large")
	w.Return(leases[0])
	w.SetUse("y:bob", 1e9, 0)
	w.want("again", w.offer("paris", 8), "large")
}

// TestRoomIsGivenUp: no room is kept for a job that may not start, or does not exist any more.
func TestRoomIsGivenUp(t *testing.T) {
	for name, change := range map[string]func(*world){
		"removed":  func(w *world) { w.Remove("large") },
		"blocked":  func(w *world) { w.Block(ask{}.needs("").Code(), true) },
		"offline":  func(w *world) { w.SetOffline("paris") },
		"refused":  func(w *world) { w.addSite("paris", 7) },
		"no limit": func(w *world) { w.put("large", "y:bob", ask{cores: 9}) },
	} {
		w := newFullWorld(t)
		change(w)
		w.end("run1")
		w.put("other", "x:ada", ask{code: "other"})
		if name != "offline" {
			w.want(name, w.offer("paris", 1), "other")
		}
		w.KeepRoom(w.now)
		if kept, ok := w.Kept("paris"); ok {
			t.Errorf("%s: still kept: %+v", name, kept)
		}
	}
}

// TestOneLateJob: a site keeps room for one job, an owner has one such job, and a job that can start nowhere does not
// take that place.
func TestOneLateJob(t *testing.T) {
	w := newWorld(t)
	w.addSite("paris", 4)
	w.addSite("lyon", 4)
	for _, id := range []string{"a", "b"} {
		w.put(id, "x:ada", ask{cores: 3, limit: 5 * hour})
	}
	w.want("paris", w.offer("paris", 3), "a")
	w.want("lyon", w.offer("lyon", 3), "b")
	w.put("closed", "y:bob", ask{cores: 4, code: "closed"})
	w.put("large", "y:bob", ask{cores: 4})
	w.put("second", "y:bob", ask{cores: 4})
	pass := func(id string) {
		w.put(id, "x:ada", ask{limit: 1}, first)
		w.put(id+id, "x:ada", ask{limit: 1})
		w.want("pass", w.offer("paris", 2), id+" "+id+id)
		w.end(id, id+id)
		w.now = w.now.Add(queue.Patience)
		w.KeepRoom(w.now)
	}
	pass("c")
	w.Block(ask{code: "closed"}.needs("").Code(), true)
	w.KeepRoom(w.now)
	pass("d")
	w.KeepRoom(w.now)
	kept, _ := w.Kept("paris")
	other, both := w.Kept("lyon")
	if both == (kept.Job != "") || kept.Job+other.Job != "large" {
		t.Errorf("kept: %+v, %+v", kept, other)
	}
}

// TestRoomAfterRestart: runs count also if they are known before their site.
func TestRoomAfterRestart(t *testing.T) {
	w := newWorld(t)
	w.SetRun(queue.Run{
		Job: "run", Owner: "x:ada", Site: "paris", Room: siteapi.Capacity{Slots: 1, Cores: 3}, RunLimit: int64(2 * hour), Leased: start,
	})
	w.StartRun("run", start)
	w.put("none", "x:ada", ask{})
	w.want("a site that has not reported", w.offer("paris", 4), "")
	w.addSite("paris", 4)
	w.put("large", "y:bob", ask{cores: 4})
	w.want("pass", w.offer("paris", 1), "none")
	w.end("none")
	w.now = w.now.Add(queue.Patience)
	w.KeepRoom(w.now)
	if kept, _ := w.Kept("paris"); kept.Job != "large" || !kept.From.Equal(start.Add(2*time.Hour)) {
		t.Errorf("%+v", kept)
	}
}

// TestLateRuns: room does not stay idle while a run waits in the queue of its site or exceeds its run limit. After a
// time, another site keeps room for the large job.
func TestLateRuns(t *testing.T) {
	for _, starts := range []bool{false, true} {
		w := newWorld(t)
		w.addSite("paris", 8)
		w.put("run", "x:ada", ask{cores: 4, limit: 2 * hour})
		w.want("start", w.offer("paris", 8), "run")
		if starts {
			w.StartRun("run", w.now)
		}
		w.put("large", "y:bob", ask{cores: 8, limit: hour})
		w.put("pass", "x:ada", ask{limit: 60})
		w.want("pass", w.offer("paris", 4), "pass")
		w.end("pass")
		w.now = w.now.Add(queue.Patience)
		w.KeepRoom(w.now)
		kept, _ := w.Kept("paris")
		w.want("kept", kept.Job, "large")

		w.addSite("lyon", 8)
		w.put("all", "x:ada", ask{cores: 8, limit: 50 * hour, wanted: []string{"lyon"}}, first)
		w.want("lyon is busy", w.offer("lyon", 8), "all")
		w.now = kept.From.Add(queue.MaxDelay / 2)
		w.put("short", "x:ada", ask{limit: 60})
		w.KeepRoom(w.now)
		w.want("a short job", w.offer("paris", 4), "short")
		w.end("short")

		w.now = kept.From.Add(queue.MaxDelay)
		w.KeepRoom(w.now)
		_, still := w.Kept("paris")
		if kept, _ := w.Kept("lyon"); still || kept.Job != "large" {
			t.Errorf("started %t: paris still keeps room: %t; lyon: %+v", starts, still, kept)
		}
	}
}
