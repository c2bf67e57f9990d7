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
)

var quiet = slog.New(slog.DiscardHandler)

// cluster runs the rows of a sweep in simulated time. Each row gets the first free core on a node that it does not
// avoid, and fails at once or succeeds after a while.
type cluster struct {
	nodes, cores, rows int
	takes              time.Duration // about; default 8 s
	fails              func(row int, node string) bool
	owner              func(row int) string // nil: ann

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

		for i := range cores {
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
		"two nodes":      {cluster{nodes: 2, cores: 2, rows: 60, fails: on("n2")}, []string{"n2"}, 20},
		"all rows taken": {cluster{nodes: 2, cores: 4, rows: 32, fails: on("n1")}, []string{"n1"}, 28},
		"many nodes":     {cluster{nodes: 20, cores: 1, rows: 300, fails: on("n7")}, []string{"n7"}, 10},
		"two of six":     {cluster{nodes: 6, cores: 1, rows: 100, fails: on("n1", "n2")}, []string{"n1", "n2"}, 12},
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
	for seed := range uint64(2) {
		for name, fails := range map[string]func(int, string) bool{
			"all rows": rows(0, 999), "a third": aThird(seed), "each third": func(row int, _ string) bool { return row%3 == 0 },
			"the first third": rows(0, 39), "the second third": rows(40, 79), "the last third": rows(80, 999),
			"a dozen": rows(50, 61), "most nodes": on("n1", "n2", "n3"),
		} {
			for _, c := range []cluster{
				{nodes: 2, cores: 4}, {nodes: 4, cores: 1}, {nodes: 4, cores: 3, takes: 40 * time.Second},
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
