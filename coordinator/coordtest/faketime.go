package coordtest

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator"
	"consort/shared/testenv/memnet"
)

// FakeTime runs a test with the simulated time of testing/synctest, in which hours take less than a second.
// Coordinators in such a test need the option InMemory, because simulated time stops while something waits for a real
// network.
func FakeTime(t *testing.T, f func(*testing.T)) {
	t.Helper()
	startClock(t)
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // runs last: some goroutines of fasthttp end within 10 s
		f(t)
	})
}

// startClock starts the clock of fasthttp, which runs until the process ends. So it must start outside of simulated
// time.
func startClock(t *testing.T) {
	clock.Do(func() {
		n := New(t)
		n.Get("/healthz")
		if err := n.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

var clock sync.Once

// InMemory is an option of New for simulated time. The coordinator uses a network in memory.
func InMemory(c *coordinator.Config) { c.Listen, c.Dial, c.NoMerges = memory.Listen, memory.Dial, true }

var memory = memnet.New()
