package meter

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const large = 100 << 20

func begin(q *Queue, user string) *Meter {
	_, m := q.Begin(context.Background(), func() bool { return false })
	m.SetUser(user)
	return m
}

func mustTake(t *testing.T, m *Meter, bytes int) {
	t.Helper()
	if err := m.Take(bytes); err != nil {
		t.Errorf("%s takes %d bytes: %v, want no error", m.user, bytes, err)
	}
}

func wantLoad(t *testing.T, q *Queue, bytes int64, waiting int) {
	t.Helper()
	if b, w := q.Load(); b != bytes || w != waiting {
		t.Errorf("%d bytes are held and %d requests wait, want %d and %d", b, w, bytes, waiting)
	}
}

func TestLimitOfARequest(t *testing.T) {
	q := NewQueue()
	m := begin(q, "alice")
	mustTake(t, m, MaxMemory)
	for _, bytes := range []int{1, -1} {
		if _, isLimit := errors.AsType[*LimitError](m.Take(bytes)); !isLimit {
			t.Errorf("%d more bytes: want a LimitError", bytes)
		}
	}
	m.Release(MaxMemory)
	wantLoad(t, q, 0, 0)
	mustTake(t, m, large)
	done := m.Keep()
	m.Close()
	wantLoad(t, q, large, 0)
	done()
	mustTake(t, m, large) // by a goroutine that outlives the request
	wantLoad(t, q, 0, 0)

	var none *Meter
	if err := errors.Join(none.Take(1<<30), none.TakeNow(1<<30), none.TakeDisk(1<<30), none.Err()); err != nil {
		t.Errorf("without a meter: %v, want no error", err)
	}
}

func TestUsersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue()
		first := begin(q, "alice")
		mustTake(t, first, large)
		var order []string
		for _, user := range []string{"alice", "alice", "alice", "bob", "bob", "carol"} {
			go func() {
				m := begin(q, user)
				defer m.Close()
				mustTake(t, m, 20<<20) // a part is held while it waits for the rest
				mustTake(t, m, large)
				order = append(order, user)
				time.Sleep(time.Millisecond) // simulated work, in which others that got their part ask for the rest
			}()
			synctest.Wait()
		}
		wantLoad(t, q, large+3*(20<<20-Free), 6)

		modestOne := begin(q, "alice")
		mustTake(t, modestOne, modest)
		modestOne.Close()

		first.Close()
		time.Sleep(time.Second)
		synctest.Wait()
		if want := []string{"bob", "carol", "alice", "bob", "alice", "alice"}; !slices.Equal(order, want) {
			t.Errorf("order of the turns: %v, want %v", order, want)
		}
		wantLoad(t, q, 0, 0)
	})
}

func TestSlowClientsKeepToTheirPart(t *testing.T) {
	q := NewQueue()
	var err error
	for n := 0; err == nil && n < 100; n++ {
		err = begin(q, "alice").TakeNow(1 << 20)
	}
	if held, _ := q.Load(); !errors.Is(err, ErrBusy) || held > userMemory {
		t.Errorf("alice holds %d bytes and gets %v, want at most %d and ErrBusy", held, err, userMemory)
	}
	mustTake(t, begin(q, "bob"), large)

	m := begin(q, "alice")
	if err := errors.Join(m.TakeDisk(userDisk-1), begin(q, "bob").TakeDisk(1<<20)); err != nil {
		t.Errorf("within their parts of the disk: %v, want no error", err)
	}
	if err := begin(q, "alice").TakeDisk(2); !errors.Is(err, ErrBusy) {
		t.Errorf("past alice's part of the disk: %v, want ErrBusy", err)
	}
	if m.Close(); begin(q, "alice").TakeDisk(2) != nil {
		t.Error("a request that has ended still counts for the disk")
	}
}

func TestSlowClientLosesTheTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue()
		slow, other := begin(q, "alice"), begin(q, "bob")
		mustTake(t, slow, large)
		time.Sleep(2 * MaxTalk)
		go mustTake(t, other, large)
		if time.Sleep(MaxTalk); slow.Talked() != nil {
			t.Errorf("another has just begun to wait: %v, want no error", slow.Talked())
		}
		if time.Sleep(time.Second); !errors.Is(slow.Talked(), ErrBusy) {
			t.Errorf("another has waited for long: %v, want ErrBusy", slow.Talked())
		}
		slow.Close()
	})
}

func TestBodiesWaitWithoutTheTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue()
		var all []*Meter
		for _, user := range []string{"a", "b", "c", "d"} {
			for m := begin(q, user); m.TakeNow(Free+step) == nil; m = begin(q, user) {
				all = append(all, m)
			}
		}
		if err := begin(q, "late").TakeShared(Free + step); err != nil {
			t.Errorf("the first body of a user, when others have all room: %v, want no error", err)
		}
		waits := begin(q, "a")
		go waits.TakeShared(Free + step)
		if synctest.Wait(); waits.HasTurn() || waits.Holds(1) {
			t.Error("a body past its user's part has memory, want that it waits")
		}
		all[0].Close()
		all[1].Close()
		if synctest.Wait(); !waits.Holds(Free + step) {
			t.Error("the body still waits, want that it gets the room of an earlier one")
		}

		for range maxWaiters {
			go begin(q, "b").TakeShared(modest)
		}
		synctest.Wait()
		begun := time.Now()
		if err := begin(q, "b").TakeShared(modest); !errors.Is(err, ErrBusy) || time.Since(begun) > 0 {
			t.Errorf("behind too many of the same user: %v after %v, want ErrBusy at once", err, time.Since(begun))
		}
		time.Sleep(2 * MaxWait)
	})
}

func TestWorkEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue()
		begun := time.Now()
		_, leaves := q.Begin(context.Background(), func() bool { return time.Since(begun) > time.Second })
		silent, talks := begin(q, "alice"), begin(q, "bob")
		mustTake(t, talks, large)
		if err := leaves.Take(large); !errors.Is(err, context.Canceled) || !errors.Is(leaves.Err(), context.Canceled) {
			t.Errorf("the client leaves while it waits: %v and %v, want context.Canceled", err, leaves.Err())
		}

		time.Sleep(MaxWork)
		if talks.Talked(); talks.Err() != nil || silent.Err() != errTime {
			t.Errorf("after the time: %v with a word from the client, %v without; want nil and the limit",
				talks.Err(), silent.Err())
		}
		if err := begin(q, "carol").Take(large); !errors.Is(err, ErrBusy) {
			t.Errorf("a wait without end: %v, want ErrBusy", err)
		}

		next := begin(q, "carol")
		go mustTake(t, next, large)
		time.Sleep(MaxWork + time.Second)
		if talks.Talked(); talks.Err() != errTime {
			t.Errorf("a long turn for which another waits: %v, want the limit of time", talks.Err())
		}
		talks.Close()
		if synctest.Wait(); next.Err() != nil {
			t.Errorf("after a long wait: %v, want that it does not count as work", next.Err())
		}
	})
}

func TestDownloadsLeaveRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = Free + 2*step
		q := NewQueue()
		fill := func(user string) (downloads []*Meter) {
			for m := begin(q, user); m.TakeDownloadNow(size) == nil; m = begin(q, user) {
				downloads = append(downloads, m)
			}
			return downloads
		}

		first := fill("alice")
		wantLoad(t, q, userMemory/4*3, 0)
		if err := begin(q, "alice").TakeDownloadNow(Free); err != nil {
			t.Errorf("a small download next to the user's large ones: %v, want no error", err)
		}
		body := begin(q, "alice")
		if err := body.TakeNow(modest); err != nil {
			t.Errorf("another request next to the user's downloads: %v, want no error", err)
		}
		body.Close()

		time.AfterFunc(time.Second, first[0].Close)
		if err := begin(q, "alice").TakeDownload(size); err != nil {
			t.Errorf("a download that waits until another ends: %v, want no error", err)
		}
		begun := time.Now()
		if err := begin(q, "alice").TakeDownload(size); err != ErrDownloads || time.Since(begun) > maxDownloadWait+time.Second {
			t.Errorf("one download too many: %v after %v, want ErrDownloads after %v", err, time.Since(begun), maxDownloadWait)
		}

		for _, user := range []string{"bob", "carol", "dave"} {
			fill(user)
		}
		if got := len(fill("erin")); got != assured/(2*step) {
			t.Errorf("a user got %d downloads when others had taken all, want %d", got, assured/(2*step))
		}
	})
}

func TestDownloadGivesUpTheTurn(t *testing.T) {
	m := begin(NewQueue(), "alice")
	mustTake(t, m, large)
	if err := m.TakeDownload(modest); err != nil || m.HasTurn() {
		t.Errorf("the download of a large request: %v, has the turn: %t; want neither", err, m.HasTurn())
	}
}
