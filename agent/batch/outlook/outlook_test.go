package outlook

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"consort/shared/siteapi"
)

var oneCore = siteapi.Resources{Cores: 1}.Demand()

const hour = 3600

// site is a cluster with one node, whose time passes in whole seconds.
type site struct {
	cores       int
	others      int  // cores of other people's jobs
	othersWait  bool // other people's jobs take each core that becomes free
	delay       int  // seconds that each batch job waits at least
	maxRunning  int  // limit of the account; 0: none
	maxRunLimit int  // longer jobs wait for a reservation; 0: there is none
	packs       bool // the room of an ended job goes to the next one without the delay
	hidesIdle   bool

	t       *testing.T
	queue   Queue
	now     time.Time
	nodes   Nodes
	jobs    []Job
	seconds map[siteapi.AttemptRef]int // run times
	report  Report
}

func (s *site) since(t time.Time) int { return int(s.now.Sub(t).Seconds()) }

// submit adds jobs with one core and a run limit of an hour, which run for some seconds.
func (s *site) submit(count, seconds int) {
	for range count {
		id := siteapi.AttemptRef{Job: fmt.Sprintf("%05d", len(s.seconds))}
		s.seconds[id] = seconds
		s.jobs = append(s.jobs, Job{ID: id, Code: fmt.Sprint(seconds), Demand: oneCore, RunLimit: hour, Ready: s.now})
	}
}

func (s *site) moveAway() {
	s.jobs = slices.DeleteFunc(s.jobs, func(j Job) bool { return j.Started.IsZero() })
}

func (s *site) pass(seconds int) {
	for range seconds {
		s.now = s.now.Add(time.Second)
		running := s.schedule()

		age := s.since(s.nodes.Asked)
		if !s.hidesIdle && (age >= 15 || age >= 5 && s.report.NeedsNodes) {
			free := siteapi.NodeKind{Count: 1, Cores: s.cores - s.others - running}
			s.nodes = Nodes{Idle: Merge([]siteapi.NodeKind{free}), Asked: s.now}
		}
		s.report = s.queue.Report(s.now, s.nodes, s.jobs)
		s.jobs = slices.DeleteFunc(s.jobs, func(j Job) bool { return !j.Ended.IsZero() })
	}
}

func (s *site) schedule() (running int) {
	freed := 0
	for i, j := range s.jobs {
		switch {
		case j.Started.IsZero():
		case s.since(j.Started) >= s.seconds[j.ID]:
			s.jobs[i].Ended = s.now
			freed++
		default:
			running++
		}
	}
	if s.othersWait {
		s.others = s.cores - running
	}

	for i, j := range s.jobs {
		hasRoom := running < siteapi.Lower(s.maxRunning, s.cores) && running+s.others < s.cores
		isDue := s.since(j.Ready) >= s.delay || s.packs && freed > 0
		isAllowed := !j.Ready.IsZero() && int(j.RunLimit) <= cmp.Or(s.maxRunLimit, hour)
		if j.Started.IsZero() && hasRoom && isDue && isAllowed {
			s.jobs[i].Started = s.now
			s.jobs[i].IsPacked = s.packs
			running++
			freed--
		}
	}
	return running
}

// seen is what a report says about jobs like those of submit.
type seen struct {
	places, waiting, next int
	turnover, blocked     bool
}

// after lets some seconds pass, and checks the report.
func (s *site) after(seconds int, want seen) {
	s.t.Helper()
	s.pass(seconds)

	now, soon := s.report.Places(oneCore, hour)
	got := seen{places: now, waiting: s.report.Waiting, turnover: soon > 0, blocked: len(s.report.Blocked) > 0}
	for _, isNext := range s.report.Next {
		if isNext {
			got.next++
		}
	}
	if got != want {
		s.t.Errorf("after %d more seconds: got %+v, want %+v", seconds, got, want)
	}
}

func (s *site) begin(t *testing.T) {
	s.t = t
	s.now = time.Unix(1e9, 0)
	s.seconds = map[siteapi.AttemptRef]int{}
	s.pass(1)
}

func TestSites(t *testing.T) {
	for _, c := range []struct {
		name  string
		site  site
		story func(*site)
	}{
		{"own starts and ends count at once", site{cores: 4}, func(s *site) {
			s.submit(3, 40)
			s.after(1, seen{places: 1})
			s.after(39, seen{places: 1})
			s.after(1, seen{places: 4})
		}},
		{"jobs in preparation take room", site{cores: 4}, func(s *site) {
			s.jobs = []Job{{Demand: oneCore}}
			s.after(60, seen{places: 3})
		}},
		{"a wait for a slot blocks nothing", site{cores: 4, delay: hour}, func(s *site) {
			s.jobs = []Job{{Demand: oneCore, Ready: s.now, NeedsSlot: true}}
			s.after(60, seen{places: 4, waiting: 1})
		}},
		{"full, and then empty", site{cores: 16, others: 16}, func(s *site) {
			s.submit(5, 600)
			s.after(hour, seen{waiting: 5})
			s.others = 0
			s.after(15, seen{places: 11})
		}},
		{"filled just after the query", site{cores: 16}, func(s *site) {
			s.others = 16
			s.submit(5, 600)
			s.after(10, seen{waiting: 5})
			s.moveAway()
			s.others = 0
			s.after(15, seen{places: 16})
		}},
		{"nearly full", site{cores: 16, others: 15}, func(s *site) {
			s.submit(16, 8)
			s.after(1, seen{waiting: 15})
			s.after(16, seen{waiting: 13, next: 2})
		}},
		{"slow to start", site{cores: 4, delay: 30}, func(s *site) {
			s.submit(12, 5)
			s.after(10, seen{waiting: 12, blocked: true})
			s.after(32, seen{blocked: true})
			s.after(14*60, seen{blocked: true})
			s.after(60, seen{places: 4})

			s.submit(1, 5)
			s.after(29*60, seen{blocked: true})
			s.after(2*60, seen{places: 4})
		}},
		{"slow to start, with runners", site{cores: 4, delay: 30, packs: true}, func(s *site) {
			s.submit(8, 5)
			s.after(36, seen{blocked: true, turnover: true})
			s.submit(4, 5)
			s.after(11, seen{blocked: true, turnover: true})
			s.after(5, seen{blocked: true})
		}},
		{"moved away before it is overdue", site{cores: 4, delay: 30}, func(s *site) {
			s.submit(1, 5)
			s.after(5, seen{places: 3, waiting: 1, next: 1})
			s.moveAway()
			s.after(5, seen{blocked: true})
			s.after(60, seen{places: 4})
		}},
		{"an ordinary scheduling cycle", site{cores: 4, delay: 15}, func(s *site) {
			s.submit(1, 600)
			s.after(17, seen{places: 3})
		}},
		{"reservation", site{cores: 4, maxRunLimit: 600}, func(s *site) {
			s.submit(2, 300)
			s.jobs[1].RunLimit = 600
			s.after(10, seen{waiting: 1, blocked: true})
			if now, _ := s.report.Places(oneCore, 600); now != 3 {
				s.t.Errorf("got %d places for jobs that end before the reservation, want 3", now)
			}
			s.moveAway()
			s.after(60, seen{blocked: true})

			s.maxRunLimit = 0
			s.submit(1, 300)
			s.after(2, seen{places: 2})
		}},
		{"limit of the account", site{cores: 100, maxRunning: 2}, func(s *site) {
			s.submit(20, 8)
			s.after(17, seen{waiting: 14, next: 4, blocked: true})
			s.moveAway()
			s.after(120, seen{blocked: true, turnover: true})
			s.submit(2, 8)
			s.after(3, seen{blocked: true, turnover: true})
		}},
		{"long jobs", site{cores: 2}, func(s *site) {
			s.submit(4, 600)
			s.after(590, seen{waiting: 2})
			s.after(500, seen{})
			s.after(100, seen{turnover: true})
		}},
		{"other people take the room", site{cores: 2}, func(s *site) {
			s.submit(6, 5)
			s.pass(7)
			s.othersWait = true
			s.after(25, seen{waiting: 2})
		}},
		{"idle nodes are unknown", site{cores: 2, hidesIdle: true}, func(s *site) {
			s.submit(4, 5)
			s.after(7, seen{turnover: true})
			s.after(60, seen{})
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.site.begin(t)
			c.story(&c.site)
		})
	}
}

// TestNeverRunsDry: a site gets the jobs that it has places for, and each move takes some seconds.
func TestNeverRunsDry(t *testing.T) {
	const moveSeconds = 4
	for _, seconds := range []int{2, 5, 10} {
		s := site{cores: 4}
		s.begin(t)

		for range 100 {
			now, soon := s.report.Places(oneCore, hour)
			s.pass(moveSeconds - 1)
			s.submit(now+soon, seconds)
			s.pass(1)

			isPastFirstRound := s.report.StartCount > 4
			if running := len(s.jobs) - s.report.Waiting; isPastFirstRound && running < 4 {
				t.Fatalf("jobs of %d s: %d run after %d starts, want 4", seconds, running, s.report.StartCount)
			}
			if wait := s.report.LongestWaitSeconds; wait > 20 {
				t.Fatalf("jobs of %d s: one has waited %d s, want at most 20", seconds, wait)
			}
		}
		if got, want := int(s.report.StartCount), 4*380/seconds; got < want {
			t.Errorf("jobs of %d s: got %d starts, want at least %d", seconds, got, want)
		}
	}
}

func TestStarts(t *testing.T) {
	s := site{cores: 4, delay: 3}
	s.begin(t)
	s.submit(2, 5)
	s.pass(63)

	want := []siteapi.JobStart{{Size: oneCore.Size(hour), WaitSeconds: 3, AgeSeconds: 60}}
	if r := s.report; !slices.Equal(r.Starts, want) || r.StartCount != 2 || r.UsualWaitSeconds != 3 {
		t.Errorf("got %+v, want two starts, a usual wait of 3 s, and %+v", r, want)
	}
	if r := s.queue.Report(s.now.Add(memoryTime), s.nodes, nil); len(r.Starts) > 0 {
		t.Errorf("after a day: got the starts %+v, want none", r.Starts)
	}
}

func TestNews(t *testing.T) {
	s := site{cores: 1000, others: 500}
	s.begin(t)
	sent := s.report
	check := func(what string, seconds int, want bool) {
		t.Helper()
		s.pass(seconds)
		if got := s.report.IsNews(&sent); got != want {
			t.Errorf("%s: IsNews is %v, want %v", what, got, want)
		}
		if want {
			sent = s.report
		}
	}

	s.others = 560
	check("a few cores less", 15, false)
	s.others = 1000
	check("full", 15, true)
	s.submit(1, 5)
	check("a job has just been submitted", 1, false)
	check("it waits", 2, true)
	check("it still waits", 600, false)
	s.moveAway()
	check("no job waits any more", 1, true)
	s.others = 999
	check("a core is free", 15, true)
}

func TestMerge(t *testing.T) {
	nodes := []siteapi.NodeKind{{Count: 3, Cores: 128, MemoryBytes: 512 << 30}, {Count: 1, Cores: 8, GPUs: 2, MemoryBytes: 1 << 30}}
	for i := range 2000 {
		nodes = append(nodes, siteapi.NodeKind{Count: 1, Cores: 1 + i%24, MemoryBytes: int64(1+i%97) << 30})
	}
	merged := Merge(nodes)
	if len(merged) > siteapi.MaxKinds {
		t.Errorf("got %d kinds, want at most %d", len(merged), siteapi.MaxKinds)
	}

	for _, r := range []siteapi.Resources{{Cores: 1}, {Cores: 128}, {Cores: 1, GPUs: 1}, {Cores: 4, MemoryBytes: 16 << 30}} {
		got, real := r.Demand().CountIn(merged), r.Demand().CountIn(nodes)
		if got > real || 2*got < real {
			t.Errorf("%+v: got %d places, want between half and all of the %d real ones", r, got, real)
		}
	}
}
