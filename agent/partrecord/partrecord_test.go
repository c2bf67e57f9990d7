package partrecord

import (
	"testing"
	"time"

	"consort/shared/ids"
	"consort/shared/siteapi"
)

func TestStore(t *testing.T) {
	s := Store(t.TempDir())
	job := ids.NewJob(time.Now())
	want := func(isKnown bool, job string, epoch uint64, request string) {
		t.Helper()
		if _, err := s.Get(siteapi.AttemptRef{Job: job, Epoch: epoch}, request); (err == nil) != isKnown {
			t.Errorf("attempt %d of %s with request %q: %v; want known = %t", epoch, job, request, err, isKnown)
		}
	}

	var continued uint64
	for _, epoch := range []uint64{1, 3, 4} {
		if err := s.Put(siteapi.AttemptRef{Job: job, Epoch: epoch}, continued, &Record{Request: "signed"}); err != nil {
			t.Fatal(err)
		}
		continued = epoch
	}

	s.Prune(time.Now())
	want(true, job, 4, "signed")
	want(true, job, 3, "signed")
	want(false, job, 1, "signed")
	want(false, job, 4, "another row")
	want(false, ids.NewJob(time.Now()), 4, "signed")
	want(false, "./"+job, 4, "signed")

	s.Prune(time.Now().Add(Life + time.Minute))
	want(false, job, 4, "signed")
}
