package queue_test

import (
	"testing"
	"time"
)

// TestUseOfSilentSite: a run counts at most for its run limit, while its site is silent and after its end.
func TestUseOfSilentSite(t *testing.T) {
	for _, ended := range []bool{false, true} {
		w := newWorld(t)
		w.addSite("paris", 8)
		w.put("run", "x:ada", ask{limit: hour})
		w.want("start", w.offer("paris", 1), "run")
		w.StartRun("run", w.now)
		w.now = w.now.Add(72 * time.Hour)
		w.KeepRoom(w.now)
		if ended {
			w.end("run")
		}

		w.SetUse("y:bob", int64(10*hour), 0)
		w.put("next", "z:cat", ask{}, first)
		w.want("next", w.offer("paris", 1), "next") // the one after it is chosen by past use
		w.put("b", "y:bob", ask{})
		w.put("a", "x:ada", ask{})
		w.want("the owner with less use", w.offer("paris", 1), "a")
	}
}
