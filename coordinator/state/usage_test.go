package state

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

// TestLargestAndExpiring checks both lists of an owner while its jobs change.
func TestLargestAndExpiring(t *testing.T) {
	w := newTestStore(t).setUp()
	for n, size := range []int64{5, 30, 10, 0} {
		c := createJob(n)
		c.DestructionUs = w.time + int64(100-n)*1e9
		if size > 0 {
			c.Inputs = []*command.Input{{Name: "in", Sha256: sha(fmt.Sprint(n)), Size: size}}
		}
		w.ok(c)
	}
	other := createJob(9)
	other.Owner = "bob"
	w.ok(other)

	check := func(largest, expiring []int) {
		t.Helper()
		w.view(func(v *View) error {
			for _, list := range []struct {
				read func(string, int) ([]*Job, error)
				want []int
			}{{v.LargestJobs, largest}, {v.ExpiringJobs, expiring}} {
				found, err := list.read("alice", 3)
				var got, want []string
				for _, j := range found {
					got = append(got, j.Id)
				}
				for _, n := range list.want {
					want = append(want, jobID(n))
				}
				diff(t, want, got)
				if err != nil {
					t.Error(err)
				}
			}
			return nil
		})
	}
	check([]int{1, 2, 0}, []int{3, 2, 1})
	w.ok(&command.DeleteJobs{Ids: []string{jobID(1)}})
	w.ok(&command.UpdateJob{Id: jobID(3), DestructionUs: proto.Int64(w.time + 1e12)})
	w.ok(&command.ArchiveJobs{Ids: []string{jobID(2)}, DueUs: maxTimeUs})
	check([]int{0}, []int{0, 3})
}

// BenchmarkUsage reads what the account page shows of an owner with many jobs.
func BenchmarkUsage(b *testing.B) {
	w := newTestStore(b).setUp()
	w.addLabelledJobs(benchJobs(b))
	for b.Loop() {
		w.view(func(v *View) error {
			if _, err := v.LargestJobs("alice", 10); err != nil {
				return err
			}
			found, err := v.ExpiringJobs("alice", 10)
			if len(found) != 10 {
				b.Fatalf("%d jobs expire", len(found))
			}
			return err
		})
	}
}
