package state

import (
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"
)

func TestInOrderReadsTheSame(t *testing.T) {
	w := newTestStore(t).setUp()
	for n := 2; n <= 80; n += 2 {
		w.completed(n)
	}
	w.archive(6)
	w.purgeAll(100)

	// Missing, repeated, near, far and earlier ids, and ids after the last one.
	for _, numbers := range [][]int{{1, 2, 2, 3, 4, 6, 8, 70, 10, 71, 72, 80, 81, 99, 4}, {99, 2}, {6}} {
		read := func(v *View) (all []proto.Message) {
			add := func(m proto.Message, err error) {
				if err != nil && !errors.Is(err, ErrNotFound) {
					t.Fatal(err)
				}
				all = append(all, m)
			}
			for _, n := range numbers {
				add(v.JobOrDeleted(jobID(n)))
				add(v.Results(jobID(n)))
				add(v.Attempt(jobID(n), 1))
				add(readOne(v, keyActive(jobID(n)), new(Job))) // was deleted when the job ended
			}
			return all
		}
		w.view(func(v *View) error {
			want := read(v)
			return v.InOrder(func(v *View) error {
				for i, got := range read(v) {
					if !proto.Equal(got, want[i]) {
						t.Errorf("read %d of the jobs %v: got %v, want %v", i, numbers, got, want[i])
					}
				}
				return nil
			})
		})
	}
}
