package upload

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/staging"
	"consort/shared/siteapi"
)

// deadPusher sends nothing until its context ends.
type deadPusher struct{}

func (deadPusher) Push(ctx context.Context, _ staging.Upload) ([]staging.ManifestFile, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// TestStallMeter: only time counts in which the coordinators answered but accepted no data.
func TestStallMeter(t *testing.T) {
	u := &Uploader{Job: jobtest.New(t), Node: func() string { return "" }}
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		const outage = 72 * time.Hour
		u.Pusher = deadPusher{}
		u.Silence = func() time.Duration {
			if since := time.Since(begun); since < outage {
				return since
			}
			return 0
		}
		_, err := sending{Uploader: u}.pushFiles(t.Context(), []job.Output{{ManifestFile: siteapi.ManifestFile{Path: "answer.txt"}}}, []int{0})
		took := time.Since(begun)
		var failure *job.Failure
		if !errors.As(err, &failure) || failure.Class != "transfer" {
			t.Errorf("got %v", err)
		}
		if took < outage+maxUploadStall-time.Hour || took > outage+maxUploadStall+time.Hour {
			t.Errorf("given up after %s", took)
		}
	})
}

func TestWatchStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s stallMeter
		looks := func(d time.Duration) (over bool) {
			for end := time.Now().Add(d); time.Now().Before(end) && !over; time.Sleep(stallCheckInterval) {
				over = s.check(0)
			}
			return over
		}
		if looks(maxUploadStall - time.Hour) {
			t.Error("given up too early")
		}
		s.reset() // a byte was accepted
		if looks(maxUploadStall - time.Hour) {
			t.Error("given up although bytes were accepted")
		}
		time.Sleep(100 * time.Hour) // nothing was looked at, as while the attempt waited for something else
		if s.check(0) {
			t.Error("given up for time without an upload")
		}
		if !looks(2 * time.Hour) {
			t.Error("not given up")
		}
	})
}
