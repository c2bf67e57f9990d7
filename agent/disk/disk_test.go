package disk

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"consort/shared/room"
	"consort/shared/siteapi"
)

// site has a disk of 1,100 bytes, of which the agent keeps 100.
type site struct {
	*Disk
	t             *testing.T
	used, cached  atomic.Int64
	looks, counts atomic.Int64
}

func (s *site) OnDisk() int64 { return s.cached.Load() }

func (s *site) Evict(bytes int64) bool {
	bytes = min(bytes, s.cached.Load())
	s.cached.Add(-bytes)
	return bytes > 0
}

func withSite(t *testing.T, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t}
		s.Disk = New(func() (room.Disk, error) {
			s.looks.Add(1)
			return room.Disk{Free: 1100 - s.used.Load() - s.cached.Load(), Size: 1100}, nil
		}, 100, s)
		test(s)
	})
}

type job struct {
	*Hold
	site   *site
	files  atomic.Int64
	answer chan error
	abort  context.CancelFunc
}

// ask adds an attempt that asks for room, and lets some seconds pass.
func (s *site) ask(inputs, scratch int64) *job {
	j := &job{site: s, answer: make(chan error, 1)}
	j.Hold = s.Add(func() int64 {
		s.counts.Add(1)
		return j.files.Load()
	})
	ctx, abort := context.WithCancel(s.t.Context())
	j.abort = abort
	go func() { j.answer <- j.Await(ctx, inputs, scratch, 0, func(*room.Shortage) {}) }()
	pass()
	return j
}

func pass() { time.Sleep(5 * time.Second) }

func (j *job) write(bytes int64) {
	j.files.Add(bytes)
	j.site.used.Add(bytes)
	pass()
}

func (j *job) leave() {
	j.site.used.Add(-j.files.Swap(0))
	j.Remove()
	pass()
}

func (j *job) wantRoom(what string) *job {
	j.site.t.Helper()
	select {
	case err := <-j.answer:
		if err != nil {
			j.site.t.Fatalf("%s: %v, want room", what, err)
		}
	default:
		j.site.t.Fatalf("%s waits, want room", what)
	}
	return j
}

func (j *job) wantWait(what string) *job {
	j.site.t.Helper()
	if j.WaitsSince().IsZero() {
		j.site.t.Fatalf("%s does not wait, want that it does", what)
	}
	return j
}

func TestScratchSpaceCountsOnce(t *testing.T) {
	withSite(t, func(s *site) {
		running := s.ask(100, 500).wantRoom("the first job")
		running.write(100)
		running.Keep(100, 500)
		running.write(400)
		s.ask(400, 0).wantRoom("a job that fits beside what the first may still write").leave()

		running.write(-400)
		next := s.ask(401, 0).wantWait("a job that needs the room of files which the first has deleted")
		running.leave()
		next.wantRoom("that job, after the first has left")
	})
}

func TestDeletedFilesKeepTheirRoom(t *testing.T) {
	withSite(t, func(s *site) {
		running := s.ask(0, 600).wantRoom("the first job")
		running.Keep(0, 600)
		running.write(600)
		if _, err := s.Claim(300); err != nil {
			t.Fatalf("a claim that fits beside the first job: %v", err)
		}
		running.files.Store(0)
		s.used.Store(0)
		if _, err := s.Claim(300); err == nil {
			t.Error("a claim has got the room of files that were deleted after their count, want a shortage")
		}
	})
}

func TestJobThatFitsCostsLittle(t *testing.T) {
	withSite(t, func(s *site) {
		s.ask(0, 0).wantRoom("a job without needs")
		if looks := s.looks.Load(); looks > 0 {
			t.Errorf("a job without needs has measured the disk %d times, want never", looks)
		}
		s.ask(100, 100).wantRoom("a small job")
		if counts := s.counts.Load(); counts > 0 {
			t.Errorf("files were counted %d times, want never while there is room", counts)
		}
	})
}

func TestLargeJobNeitherStarvesNorBlocks(t *testing.T) {
	withSite(t, func(s *site) {
		first := s.ask(0, 600).wantRoom("the first job")
		large := s.ask(900, 0).wantWait("the large job")
		s.ask(100, 0).wantRoom("a job that will fit beside the large one")
		medium := s.ask(200, 0).wantWait("a job that would keep the large one out")
		small := s.ask(10, 0).wantRoom("a small job")

		first.leave()
		large.wantWait("the large job, while the small one runs")
		late := s.ask(10, 0).wantWait("a small job, when only its like keep the large one out")
		small.leave()
		large.wantRoom("the large job").leave()
		medium.wantRoom("the medium job")
		late.wantRoom("the late job")
	})
}

func TestAbortEndsTheWait(t *testing.T) {
	withSite(t, func(s *site) {
		s.ask(0, 600).wantRoom("the first job")
		large := s.ask(900, 0).wantWait("the large job")
		medium := s.ask(200, 0).wantWait("a job behind it")
		large.abort()
		pass()
		medium.wantRoom("that job, after the abort of the large one")
	})
}

func TestHopelessJobs(t *testing.T) {
	withSite(t, func(s *site) {
		if lack, _ := errors.AsType[*room.Shortage](<-s.ask(900, 101).answer); lack == nil || !lack.Never {
			t.Errorf("a job that is larger than the disk got %v, want a refusal for good", lack)
		}

		s.used.Store(500) // by somebody else
		s.ask(0, 300).wantRoom("the first job")
		hopeful, hopeless := s.ask(400, 0), s.ask(600, 0)
		s.ask(100, 0).wantRoom("a job behind one that cannot get its room")
		time.Sleep(MaxVainWait)
		hopeful.wantWait("a job that fits after the first")
		if lack, _ := errors.AsType[*room.Shortage](<-hopeless.answer); lack == nil || lack.Never {
			t.Errorf("a job for which others have left too little got %v, want a shortage", lack)
		}
	})
}

func TestPausedJobLendsItsRoom(t *testing.T) {
	withSite(t, func(s *site) {
		idle := s.ask(0, 800).wantRoom("the first job")
		next := s.ask(800, 0).wantWait("the second job")
		idle.Pause()
		pass()
		next.wantRoom("the second job, while the first is idle")
		if idle.Grow(0) == nil {
			t.Error("the first job has its room again, want a shortage")
		}
	})
}

func TestCacheGivesWayOnlyIfThatHelps(t *testing.T) {
	withSite(t, func(s *site) {
		s.cached.Store(900)
		s.ask(0, 400).wantRoom("a job that needs room of the cache")
		s.ask(700, 0).wantWait("a job that needs more than all of it")
		if cached := s.cached.Load(); cached != 600 {
			t.Errorf("the cache has %d bytes, want 600", cached)
		}
	})
}

func TestOffer(t *testing.T) {
	withSite(t, func(s *site) {
		s.ask(512, 100).wantRoom("the first job").write(512)
		now := room.Disk{Free: 1100 - 512, Size: 1100}
		if got, want := s.Offer(now), (siteapi.DiskOffer{Bytes: 1000, Room: 960}); got != want {
			t.Errorf("got the offer %+v, want the room after the first job: %+v", got, want)
		}
		s.ask(512, 0).wantWait("the second job")
		if got := s.Offer(now); got.Room > 388 {
			t.Errorf("got the offer %+v while a job waits, want at most the 388 bytes that are spare", got)
		}
	})
}

func TestInputsLeaveTheDefaultScratchSpace(t *testing.T) {
	withSite(t, func(s *site) {
		s.UsualScratch = 300
		first := s.ask(0, 0).wantRoom("a job with the default scratch space")
		reader := s.ask(701, 0).wantWait("a job whose inputs would take that space")
		others := []*job{s.ask(0, 0).wantRoom("a second such job"), s.ask(0, 0).wantRoom("a third")}
		first.leave()
		reader.wantRoom("the job with large inputs, after those before it have left").leave()

		s.ask(501, 0).wantWait("a job that needs more than half of the room beside two such jobs").abort()
		pass()
		half := s.ask(500, 0).wantRoom("a job that needs half of it")
		if half.Grow(501) == nil {
			t.Error("a download has grown into the scratch space of others, want a shortage")
		}
		others[0].leave()
		if err := half.Grow(700); err != nil {
			t.Errorf("a download beside one such job: %v, want room", err)
		}
	})
}

// TestOfferLetsTheWaitingEnd has a row of a sweep that is about to get its room. If the next row could come, some row
// would always wait, and a larger job would never be sent.
func TestOfferLetsTheWaitingEnd(t *testing.T) {
	withSite(t, func(s *site) {
		running := s.ask(0, 900).wantRoom("the first job")
		row := s.ask(0, 600).wantWait("a row")
		running.Remove()
		if offer := s.Offer(room.Disk{Free: 1100, Size: 1100}); offer.Room >= 600 {
			t.Errorf("the offer has room for %d bytes, want less than a second row needs", offer.Room)
		}
		pass()
		row.wantRoom("the row")
	})
}
