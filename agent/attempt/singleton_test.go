package attempt

import (
	"strings"
	"testing"
	"time"

	"consort/agent/attempt/job"
	"consort/shared/siteapi"
)

func TestSubmitOrder(t *testing.T) {
	created := func(second int64) *Attempt {
		return &Attempt{Job: &job.Job{Lease: siteapi.Lease{Created: time.Unix(second, 0)}}}
	}
	earlier, own, sameTime, later := created(1), created(2), created(2), created(3)
	var order submitOrder
	for _, a := range []*Attempt{earlier, own, sameTime, later} {
		order.add(a)
		order.setNames(a, []string{"chain"})
	}

	if order.setNames(earlier, nil); order.nextChange(own) == nil {
		t.Error("want a wait for an earlier job whose name is not known yet")
	}
	for name, waits := range map[string]bool{"chain": true, "other": false, "other chain": true} {
		order.setNames(earlier, strings.Fields(name))
		if got := order.nextChange(own) != nil; got != waits {
			t.Errorf("after a job with the name %q: the job waits: %t, want %t", name, got, waits)
		}
	}

	order.setNames(earlier, []string{"chain"})
	changed := order.nextChange(own)
	order.remove(earlier)
	select {
	case <-changed:
	default:
		t.Error("want a waiting job to be woken when the earlier job is submitted")
	}
	if order.nextChange(own) != nil {
		t.Error("want no wait for later jobs, or for jobs of the same time")
	}
}
