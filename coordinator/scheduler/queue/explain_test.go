package queue

import (
	"fmt"
	"testing"
	"time"

	"consort/coordinator/shape"
	"consort/coordinator/state"
)

// TestTurn checks the place of jobs among those of their owner, and that of owners and groups.
func TestTurn(t *testing.T) {
	groups := map[string]string{"alice": "radio", "bob": "radio", "carol": "optics"}
	q := New(func(owner string) (string, int) { return groups[owner], 1 })
	now := time.Unix(1_800_000_000, 0)
	put := func(owner, id string, priority int, first bool) {
		q.Put(Job{
			ID: id, Owner: owner, Needs: shape.From(&state.Job{Owner: owner}, &state.Spec{}), Place: int64(len(q.jobs)),
			Priority: priority, First: first,
		})
	}
	for n := range 20 {
		put("alice", fmt.Sprintf("a%02d", n), n%2, false)
	}
	put("bob", "b", 0, false)
	put("carol", "c", 0, false)
	put("carol", "c-first", 0, true)
	q.SetUse("alice", 1000, 0)
	q.SetUse("bob", 10, 0)

	for job, want := range map[string]Turn{
		"a01":     {Before: 0, Group: "radio", Groups: 1, Owners: 1},
		"a03":     {Before: 1, Group: "radio", Groups: 1, Owners: 1},
		"a00":     {Before: 10, Group: "radio", Groups: 1, Owners: 1},
		"a18":     {Before: 19, Group: "radio", Groups: 1, Owners: 1},
		"b":       {Group: "radio", Groups: 1},
		"c":       {Group: "optics"},
		"c-first": {Group: "optics"},
	} {
		if got, waits := q.Turn(job, now); !waits || got != want {
			t.Errorf("%s: %+v, want %+v", job, got, want)
		}
	}
	if _, waits := q.Turn("none", now); waits {
		t.Error("an unknown job waits")
	}
}
