package queue_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/coordinator/scheduler/queue"
	siteids "consort/shared/ids"
	"consort/shared/siteapi"
)

// clusters is a world whose sites report about their batch queues. It begins with two full sites, big and small.
type clusters struct {
	*world
	polls  map[string]*siteapi.PollRequest // a site without one is silent
	jobs   map[string]*queue.Movable
	leased map[string]time.Time
}

func newClusters(t *testing.T) *clusters {
	f := &clusters{newWorld(t), map[string]*siteapi.PollRequest{}, map[string]*queue.Movable{}, map[string]time.Time{}}
	f.AllowMoves(f)
	f.addFullSite("big", 32)
	f.addFullSite("small", 4)
	return f
}

func (f *clusters) Movable(ref siteapi.AttemptRef) *queue.Movable { return f.jobs[ref.Job] }
func (f *clusters) IsOffering(site string) bool                   { return f.polls[site] != nil }

func (f *clusters) addFullSite(name string, cores int) {
	f.addSite(name, cores)
	f.polls[name] = &siteapi.PollRequest{
		Free: siteapi.Capacity{Slots: cores, Cores: cores}, Queues: []siteapi.BatchQueue{{Cores: cores}},
	}
}

func node(cores int) []siteapi.NodeKind { return []siteapi.NodeKind{{Count: 1, Cores: cores}} }

func (f *clusters) batchQueue(site string) *siteapi.BatchQueue { return &f.polls[site].Queues[0] }

// waitAt adds a job that waits in the batch queue of a site from now on.
func (f *clusters) waitAt(site, id, owner string, a ask) {
	f.jobs[id] = &queue.Movable{Job: queue.Job{ID: id, Owner: owner, Needs: a.needs(owner)}}
	f.SetRun(queue.Run{Job: id, Owner: owner, Site: site, Room: a.needs(owner).Capacity(), Leased: f.now})
	f.list(site, id)
}

func (f *clusters) list(site, id string) {
	f.leased[id] = f.now
	f.polls[site].Attempts = append(f.polls[site].Attempts, siteapi.AttemptInfo{Job: id, Epoch: 1, Recallable: true})
}

func (f *clusters) poll() {
	for name, p := range f.polls {
		for i, a := range p.Attempts {
			p.Attempts[i].WaitSeconds = int64(f.now.Sub(f.leased[a.Job]).Seconds())
		}
		f.SetRoom(name, p.Free)
		f.SetReport(name, p, f.now)
	}
}

// after lets time pass, and returns the jobs that are recalled then.
func (f *clusters) after(d time.Duration) string {
	f.now = f.now.Add(d)
	f.poll()
	f.EndLateMoves(f.now)
	f.PlanMoves(f.now)

	var jobs []string
	for ref := range f.Recalls() {
		jobs = append(jobs, ref.Job)
	}
	slices.Sort(jobs)
	return strings.Join(jobs, " ")
}

func (f *clusters) giveBack(site, id string) {
	f.jobs[id].Moves++
	f.Moved(id, site, f.now)
	f.jobs[id].Since = f.now.UnixMicro()
	f.Put(f.jobs[id].Job)
}

// place returns the sites that get some queued jobs.
func (f *clusters) place(jobs ...string) string {
	var sites []string
	for _, l := range f.Place(jobs, f.now) {
		sites = append(sites, l.Site)
	}
	return strings.Join(sites, " ")
}

func TestNewJobsPreferSitesThatStartThem(t *testing.T) {
	f := newClusters(t)
	f.addSite("old", 1) // its agent sends no reports
	f.addFullSite("short", 8)
	f.batchQueue("small").Idle = node(2)
	f.batchQueue("short").Turnover = node(1)
	f.poll()

	jobs := strings.Fields("a b c d e")
	for _, id := range jobs {
		f.put(id, "x:ada", ask{})
	}
	f.want("the sites", f.place(jobs...), "small small short old big")
}

func TestJobsSpreadOverFullSites(t *testing.T) {
	f := newClusters(t)
	f.addFullSite("small", 32)
	f.poll()

	jobs := strings.Fields("a b c d")
	for _, id := range jobs {
		f.put(id, "x:ada", ask{})
	}
	f.want("the sites", f.place(jobs...), "big small big small")
}

func TestFullSiteLeavesNewJobToSiteBetweenPolls(t *testing.T) {
	f := newClusters(t)
	f.batchQueue("small").Idle = node(4)
	f.poll()
	f.Withdraw("small")

	f.put("a", "x:ada", ask{}, place(f.now.UnixMicro()))
	f.want("the full site gets", f.offer("big", 32), "")
	f.want("the sites to match again", fmt.Sprint(f.TakeDeferred()), "[big]")

	f.now = f.now.Add(queue.PreferFree)
	f.want("the full site gets later", f.offer("big", 32), "a")
}

// TestWhenJobMoves: a job of two cores waits at big, and small has four idle cores, unless a case changes that.
func TestWhenJobMoves(t *testing.T) {
	const never = 90 * time.Minute
	asks := func(a ask) func(*clusters) {
		return func(f *clusters) { f.jobs["a"].Needs = a.needs("x:ada") }
	}
	reports := func(b siteapi.BatchQueue) func(*clusters) {
		return func(f *clusters) { *f.batchQueue("small") = b }
	}
	hasWaited := func(starts ...siteapi.JobStart) func(*clusters) {
		return func(f *clusters) {
			f.now = f.now.Add(92*time.Minute - time.Second)
			f.poll()
			f.batchQueue("small").Starts = starts
			f.batchQueue("small").StartCount = uint64(len(starts))
		}
	}
	startedAfter := func(wait, age int64) func(*clusters) {
		start := siteapi.JobStart{Size: siteapi.JobSize{Cores: 2}, WaitSeconds: wait, AgeSeconds: age}
		return reports(siteapi.BatchQueue{Starts: []siteapi.JobStart{start}})
	}
	const unproven = 10*time.Minute + time.Second

	for name, c := range map[string]struct {
		change func(*clusters)
		want   time.Duration
	}{
		"idle cores":      {func(*clusters) {}, queue.MinPatience},
		"short jobs end":  {reports(siteapi.BatchQueue{Turnover: node(2)}), queue.MinPatience},
		"third move":      {func(f *clusters) { f.jobs["a"].Moves = 2 }, 4 * queue.MinPatience},
		"large input":     {func(f *clusters) { f.jobs["a"].Bytes = 300 << 20 }, queue.MinPatience + 30*time.Second},
		"long wait":       {hasWaited(), unproven},
		"with proof":      {hasWaited(siteapi.JobStart{Size: siteapi.JobSize{Cores: 2}}), time.Second},
		"smaller proof":   {hasWaited(siteapi.JobStart{Size: siteapi.JobSize{Cores: 1}}), unproven},
		"old proof":       {hasWaited(siteapi.JobStart{Size: siteapi.JobSize{Cores: 2}, AgeSeconds: 9000}), unproven},
		"larger blocked":  {reports(siteapi.BatchQueue{Idle: node(4), Blocked: []siteapi.JobSize{{Cores: 3}}}), queue.MinPatience},
		"smaller blocked": {reports(siteapi.BatchQueue{Idle: node(4), Blocked: []siteapi.JobSize{{Cores: 1}}}), never},
		"both full":       {reports(siteapi.BatchQueue{}), never},
		"scattered cores": {reports(siteapi.BatchQueue{Idle: []siteapi.NodeKind{{Count: 4, Cores: 1}}}), never},
		"idle not known":  {reports(siteapi.BatchQueue{IsIdleUnknown: true}), never},
		"pinned":          {asks(ask{wanted: []string{"big"}}), never},
		"failed there":    {asks(ask{failed: []string{"small"}}), queue.PreferOthers},
		"failed at both":  {asks(ask{failed: []string{"small", "big"}}), queue.MinPatience},
		"no free slot":    {func(f *clusters) { f.polls["small"].Free = siteapi.Capacity{} }, never},
		"started":         {func(f *clusters) { f.StartRun("a", f.now) }, never},
		"older agent":     {func(f *clusters) { f.polls["big"].Attempts[0].Recallable = false }, never},
		"own job has left room": {func(f *clusters) {
			hasWaited()(f)
			f.waitAt("small", "b", "x:ada", ask{cores: 2})
			f.StartRun("b", f.now)
			f.EndRun("b", f.now)
		}, time.Second},
		"shorter queue": {startedAfter(60, 0), queue.MinPatience + 40*time.Minute},
		"slow to start": {func(f *clusters) {
			startedAfter(60, 0)(f)
			f.batchQueue("small").Idle = node(4)
			f.batchQueue("small").Blocked = []siteapi.JobSize{{Cores: 1}}
		}, queue.MinPatience + 4*time.Minute},
		"shorter queue long ago":    {startedAfter(60, 9000), never},
		"full after a prompt start": {startedAfter(2, 0), never},
		"shorter queue, but full of own jobs": {func(f *clusters) {
			startedAfter(60, 0)(f)
			f.waitAt("small", "b", "x:ada", ask{cores: 2})
			f.StartRun("b", f.now)
		}, never},
		"owner disabled meanwhile": {func(f *clusters) {
			f.after(time.Second)
			delete(f.jobs, "a")
		}, never},
		"silent site": {func(f *clusters) {
			f.after(time.Second)
			delete(f.polls, "big")
			f.now = f.now.Add(2 * time.Minute)
		}, never},
		"next at both sites": {func(f *clusters) {
			f.polls["big"].Attempts[0].IsNext = true
			*f.batchQueue("small") = siteapi.BatchQueue{Turnover: node(2)}
		}, never},
		"listed by another site": {func(f *clusters) {
			f.addFullSite("other", 4)
			f.polls["other"].Attempts, f.polls["big"].Attempts = f.polls["big"].Attempts, nil
		}, never},
	} {
		t.Run(name, func(t *testing.T) {
			f := newClusters(t)
			f.waitAt("big", "a", "x:ada", ask{cores: 2})
			f.batchQueue("small").Idle = node(4)
			c.change(f)

			got := time.Second
			for f.after(time.Second) == "" && got < never {
				got += time.Second
			}
			if got != c.want {
				t.Errorf("the job is recalled after %v, want %v (%v means never)", got, c.want, never)
			}
		})
	}
}

func TestMovesFollowFairShareThenNewestFirst(t *testing.T) {
	f := newClusters(t)
	f.waitAt("big", "bob", "x:bob", ask{})
	for _, id := range []string{"urgent", "old", "new"} {
		f.after(time.Second)
		f.waitAt("big", id, "x:ada", ask{})
	}
	f.jobs["urgent"].Priority = 1

	for i, want := range []string{"bob", "bob urgent", "bob new urgent"} {
		f.batchQueue("small").Idle = node(i + 1)
		f.want("recalled", f.after(queue.MinPatience), want)
	}
}

// recallOne returns clusters in which the job "a" is recalled from a site for all the room of small.
func recallOne(t *testing.T, from string) *clusters {
	f := newClusters(t)
	f.addFullSite(from, 32)
	f.waitAt(from, "a", "ada", ask{cores: 4})
	f.batchQueue("small").Idle = node(4)
	f.want("recalled", f.after(queue.MinPatience), "a")
	return f
}

func TestMovedJobGetsItsRoom(t *testing.T) {
	f := recallOne(t, "big")
	f.put("b", "bob", ask{wanted: []string{"small"}})
	f.want("small gets during the recall", f.offer("small", 4), "")

	f.giveBack("big", "a")
	f.Rebuild()
	f.want("big gets", f.offer("big", 32), "")

	f.Return(f.Match("small", 1, f.now)[0]) // its poll has just ended
	f.want("big gets after a failed grant", f.offer("big", 32), "")
	f.want("small gets", f.offer("small", 4), "a")
	f.want("small gets next", f.offer("small", 4), "b")
}

func TestRoomIsReleasedWithoutMove(t *testing.T) {
	for name, end := range map[string]func(*clusters){
		"started": func(f *clusters) { f.StartRun("a", f.now) },
		"aborted": func(f *clusters) { f.EndRun("a", f.now) },
		"aborted in the queue": func(f *clusters) {
			f.giveBack("big", "a")
			f.Remove("a")
		},
		"held":         func(f *clusters) { f.leased["a"] = f.now },
		"not returned": func(f *clusters) { f.now = f.now.Add(queue.ReturnWithin) },
	} {
		t.Run(name, func(t *testing.T) {
			f := recallOne(t, "big")
			f.put("b", "bob", ask{})
			end(f)
			f.want("recalled", f.after(0), "")
			f.want("the sites to match again", fmt.Sprint(f.TakeDeferred()), "[small]")
			f.want("small gets", f.offer("small", 4), "b")
		})
	}
}

func TestMovedJobDoesNotWaitForLostSite(t *testing.T) {
	f := recallOne(t, "big")
	f.giveBack("big", "a")
	f.SetOffline("small")
	f.want("the site at first", f.place("a"), "")

	f.now = f.now.Add(queue.TakeWithin)
	f.want("the site later", f.place(f.EndLateMoves(f.now)...), "big")
}

func TestMoveOfEarlierLeaderLeavesItsSite(t *testing.T) {
	f := newClusters(t)
	f.waitAt("big", "a", "ada", ask{})
	f.giveBack("big", "a")
	f.want("the site", f.place("a"), "small")
}

func TestPersonalSiteTakesNoRoomFromOthers(t *testing.T) {
	own := siteids.PersonalSite("ada", "home")
	f := recallOne(t, own)
	f.put("b", "bob", ask{cores: 4})
	f.want("the site of another user's job", f.place("b"), "small")

	f.batchQueue("small").Idle = nil
	f.batchQueue(own).Idle = node(32)
	f.waitAt("big", "c", "bob", ask{})
	f.want("recalled", f.after(queue.MinPatience), "a")
}

func TestSiteIsNotBelievedUntilItStartsJob(t *testing.T) {
	f := recallOne(t, "big")
	f.giveBack("big", "a")
	f.want("the site", f.place("a"), "small")
	f.list("small", "a")

	f.batchQueue("small").Idle = node(8)
	f.polls["small"].Free = siteapi.Capacity{Slots: 8, Cores: 8}
	f.waitAt("big", "b", "ada", ask{cores: 4})
	f.waitAt("big", "c", "ada", ask{cores: 4})
	f.want("recalled while the moved job waits", f.after(2*siteapi.Soon), "")
	f.EndRun("a", f.now)
	f.want("recalled after its abort", f.after(time.Second), "")

	f.waitAt("big", "smaller", "bob", ask{})
	f.want("recalled of another size", f.after(queue.MinPatience), "smaller")
	f.EndRun("smaller", f.now)

	f.after(queue.DoubtPause)
	f.want("recalled for another try", f.after(time.Minute), "c")
	f.StartRun("c", f.now)

	f.waitAt("big", "d", "ada", ask{cores: 4})
	f.waitAt("small", "e", "ada", ask{cores: 4})
	f.StartRun("e", f.now)
	f.want("recalled after a start", f.after(queue.MinPatience), "b d")
}

func TestOneOldJobTriesUnprovenSite(t *testing.T) {
	f := newClusters(t)
	for _, id := range []string{"a", "b", "c"} {
		f.waitAt("big", id, "ada", ask{})
	}
	f.batchQueue("small").Idle = node(4)
	f.want("recalled at first", f.after(time.Hour), "")
	f.want("recalled later", f.after(time.Hour), "c")

	f.batchQueue("small").Starts = []siteapi.JobStart{{Size: siteapi.JobSize{Cores: 1}}}
	f.batchQueue("small").StartCount = 1
	f.want("recalled after one start", f.after(time.Second), "b c")
}

func TestMoveFollowsFreeRoom(t *testing.T) {
	f := recallOne(t, "big")
	f.batchQueue("small").Idle = nil
	f.addFullSite("third", 8)
	f.batchQueue("third").Idle = node(8)
	f.after(time.Second)

	f.giveBack("big", "a")
	f.want("the site that has become full gets", f.offer("small", 4), "")
	f.want("the site", f.place("a"), "third")
}

func TestRecallEndsWithItsTarget(t *testing.T) {
	f := recallOne(t, "big")
	delete(f.polls, "small")
	f.SetOffline("small")
	f.want("recalled", f.after(time.Second), "")
}
