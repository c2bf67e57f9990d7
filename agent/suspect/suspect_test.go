package suspect

import (
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"consort/agent/batch"
	"consort/shared/testenv"
)

var quiet = slog.New(slog.DiscardHandler)

// cluster runs the rows of a sweep in simulated time. Each row gets the first free core on a node that it does not
// avoid, and fails at once or succeeds after a while.
type cluster struct {
	nodes, cores, rows int
	takes              time.Duration // about; default 8 s
	fails              func(row int, node string) bool
	owner              func(row int) string // nil: ann
	packs              bool                 // the other nodes get rows only while n1 is avoided or busy for long

	*Watch
	failed map[string]int
	blamed []string // at any time
}

const step = 500 * time.Millisecond

func (c *cluster) avoids(node, owner string) bool {
	return slices.ContainsFunc(c.Avoidances(), func(a batch.Avoidance) bool {
		return a.Node == node && (a.ForAll || a.Owner == owner)
	})
}

func (c *cluster) run(seed uint64) {
	type core struct {
		Job
		left  time.Duration
		fails bool
	}
	if c.Watch == nil {
		c.Watch = New(nil, quiet)
	}
	c.failed, c.blamed = map[string]int{}, nil
	random, takes := rand.New(rand.NewPCG(seed, 0)), cmp.Or(c.takes, 8*time.Second)
	cores := make([]*core, c.nodes*c.cores)
	for row, idle := 0, time.Duration(0); idle < time.Minute; idle += step {
		var running []Job
		for i, r := range cores {
			if r != nil {
				if r.Ran, r.left = r.Ran+step, r.left-step; r.left <= 0 {
					c.Ended(r.Job, r.fails)
					if cores[i] = nil; r.fails {
						c.failed[r.Node]++
					}
				} else {
					running = append(running, r.Job)
				}
			}
		}
		c.Review(func() []Job { return running })
		for _, s := range c.Blamed(nil) {
			if !slices.Contains(c.blamed, s.Node) {
				c.blamed = append(c.blamed, s.Node)
			}
		}

		time.Sleep(time.Millisecond)
		isBusy := !slices.ContainsFunc(cores[:c.cores], func(r *core) bool { return r == nil || r.Ran == 0 })
		for i := range cores {
			if c.packs && i >= c.cores && !isBusy && !c.avoids("n1", "ann") && row < c.rows {
				continue
			}
			job := Job{ID: fmt.Sprint(row), Owner: "ann", Code: "fit", Work: "fit", Node: fmt.Sprint("n", i/c.cores+1)}
			if c.owner != nil {
				job.Owner = c.owner(row)
			}
			if cores[i] == nil && row < c.rows && !c.avoids(job.Node, job.Owner) {
				cores[i] = &core{job, takes + time.Duration(random.Int64N(int64(takes/4))), c.fails(row, job.Node)}
				if row++; cores[i].fails {
					cores[i].left = step
				}
			}
			if cores[i] != nil || row < c.rows {
				idle = 0
			}
		}
		time.Sleep(step)
	}
}

func on(nodes ...string) func(int, string) bool {
	return func(_ int, node string) bool { return slices.Contains(nodes, node) }
}

func rows(first, last int) func(int, string) bool {
	return func(row int, _ string) bool { return first <= row && row <= last }
}

func aThird(seed uint64) func(int, string) bool {
	random := rand.New(rand.NewPCG(seed, 1))
	return func(int, string) bool { return random.IntN(3) == 0 }
}

func TestBrokenNodeIsFound(t *testing.T) {
	third := aThird(1)
	for name, c := range map[string]struct {
		cluster
		want       []string
		mostFailed int // on the first of them
	}{
		"two nodes":              {cluster{nodes: 2, cores: 2, rows: 60, fails: on("n2")}, []string{"n2"}, 20},
		"all rows taken":         {cluster{nodes: 2, cores: 4, rows: 32, fails: on("n1")}, []string{"n1"}, 8},
		"the other node is idle": {cluster{nodes: 2, cores: 4, rows: 32, packs: true, fails: on("n1")}, []string{"n1"}, 12},
		"many nodes":             {cluster{nodes: 20, cores: 1, rows: 300, fails: on("n7")}, []string{"n7"}, 10},
		"two of six":             {cluster{nodes: 6, cores: 1, rows: 100, fails: on("n1", "n2")}, []string{"n1", "n2"}, 12},
		"long jobs": {
			cluster{nodes: 4, cores: 1, rows: 30, takes: 5 * time.Minute, fails: on("n1")}, []string{"n1"}, 20,
		},
		"a third fails anyway": {cluster{nodes: 4, cores: 2, rows: 300, fails: func(row int, node string) bool {
			return node == "n1" || third(row, node)
		}}, []string{"n1"}, 40},
		"breaks later": {cluster{nodes: 3, cores: 1, rows: 100, fails: func(row int, node string) bool {
			return row > 20 && node == "n3"
		}}, []string{"n3"}, 25},
		"one job for each owner": {
			cluster{nodes: 4, cores: 1, rows: 50, fails: on("n1"), owner: func(row int) string { return fmt.Sprint(row) }},
			[]string{"n1"}, 12,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.run(1)
			if slices.Sort(c.blamed); !slices.Equal(c.blamed, c.want) || c.failed[c.want[0]] > c.mostFailed {
				t.Errorf("%s: blamed %v after the failures %v; want %v after at most %d",
					name, c.blamed, c.failed, c.want, c.mostFailed)
			}
		})
	}
}

func TestHealthyNodeIsNotBlamed(t *testing.T) {
	testenv.Slow(t)
	for seed := range uint64(2) {
		for name, fails := range map[string]func(int, string) bool{
			"all rows": rows(0, 999), "a third": aThird(seed), "each third": func(row int, _ string) bool { return row%3 == 0 },
			"the first third": rows(0, 39), "the second third": rows(40, 79), "the last third": rows(80, 999),
			"a dozen": rows(50, 61), "the first eight": rows(0, 7), "most nodes": on("n1", "n2", "n3"),
		} {
			for _, c := range []cluster{
				{nodes: 2, cores: 4}, {nodes: 4, cores: 1}, {nodes: 4, cores: 3, takes: 40 * time.Second},
				{nodes: 2, cores: 4, packs: true},
			} {
				synctest.Test(t, func(t *testing.T) {
					c.rows, c.fails = 120, fails
					if c.run(seed); len(c.blamed) > 0 {
						t.Errorf("%s, %d nodes of %d cores, seed %d: blamed %v, want none", name, c.nodes, c.cores, seed, c.blamed)
					}
				})
			}
		}
	}
}

// TestCourseOfSuspicion: who avoids a node, for how long, and what ends that.
func TestCourseOfSuspicion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{nodes: 3, cores: 1, rows: 30, fails: on("n1")}
		want := func(when string, ann, eve bool, blamed int) {
			t.Helper()
			a, e, b := c.avoids("n1", "ann"), c.avoids("n1", "eve"), len(c.Blamed(nil))
			if a != ann || e != eve || b != blamed {
				t.Errorf("%s: ann avoids it: %v, eve: %v, %d are blamed; want %v, %v, %d", when, a, e, b, ann, eve, blamed)
			}
		}
		c.run(1)
		want("at first", true, true, 1)
		saved, err := c.Save()
		if err != nil {
			t.Fatal(err)
		}
		if got := New(saved, quiet).Blamed([]string{"n1"}); len(got) != 1 || got[0].Until.IsZero() {
			t.Errorf("after a restart: %+v, want n1 avoided", got)
		}

		time.Sleep(blamedPeriod)
		want("after the period", false, false, 1)
		if c.run(1); c.failed["n1"] != trialFailures {
			t.Errorf("%d jobs failed in the trial, want %d", c.failed["n1"], trialFailures)
		}
		time.Sleep(time.Hour)
		want("in the second period", true, false, 1)
		c.Resume("n1")
		c.Review(func() []Job { return nil })
		want("resumed", false, false, 0)
		c.run(1)
		want("blamed again by the same owner", true, false, 1)

		c.owner = func(int) string { return "bob" }
		c.run(1)
		want("blamed by a second owner", true, true, 1)

		time.Sleep(longestPeriod)
		c.fails, c.owner = on(), func(row int) string { return []string{"ann", "bob"}[min(1, row/15)] }
		c.run(1)
		want("repaired", false, false, 0)
	})
}

// TestEarlierSuccessesBlameNoNode: good jobs fill one node, and wrong ones that come later all fail on the other.
func TestEarlierSuccessesBlameNoNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, begun := New(nil, quiet), time.Now()
		job := func(id int, node string, ran time.Duration) Job {
			return Job{ID: fmt.Sprint(id), Owner: "ann", Work: "fit", Node: node, Ran: ran}
		}
		for tick := range 120 {
			var good []Job
			for id := 0; id < 4 && tick <= 30; id++ {
				if good = append(good, job(id, "n1", time.Since(begun))); tick == 30 {
					w.Ended(job(id, "n1", time.Second), false) // seen late
				}
			}
			for id := 0; id < 12 && tick == 2; id++ {
				w.Ended(job(100+id, "n2", 0), true)
			}
			w.Review(func() []Job { return good })
			time.Sleep(step)
		}
		if blamed, all := w.Blamed(nil), w.Avoidances(); len(blamed) > 0 || len(all) != 1 || all[0].ForAll {
			t.Errorf("blamed %+v, avoided %+v; want only a trial for the owner", blamed, all)
		}
	})
}

// TestTrialDelaysLittle: a code that fails everywhere has one trial, also if no other node takes its jobs.
func TestTrialDelaysLittle(t *testing.T) {
	for nodes, most := range map[int]time.Duration{1: firstPeriod + 2*time.Minute, 2: 2 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			c, begun := cluster{nodes: nodes, cores: 4, rows: 200, packs: true, fails: rows(0, 999)}, time.Now()
			if c.run(1); time.Since(begun) > most || len(c.blamed) > 0 {
				t.Errorf("%d nodes: blamed %v after %v, want none within %v", nodes, c.blamed, time.Since(begun), most)
			}
			time.Sleep(trialPause)
			c.nodes, c.rows, c.fails = 2, 32, on("n1")
			if c.run(1); c.failed["n1"] > 12 {
				t.Errorf("%d nodes: later, %d jobs failed on a broken node, want a new trial", nodes, c.failed["n1"])
			}
		})
	}
}
