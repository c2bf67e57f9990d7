package launch

import (
	"strings"
	"testing"
	"time"
)

func TestSubmitOrder(t *testing.T) {
	var order Order
	join := func(second int64) *Turn {
		turn := order.Join(time.Unix(second, 0))
		turn.SetNames([]string{"chain"})
		return turn
	}
	earlier, own := join(1), join(2)
	join(2)
	join(3)

	if earlier.SetNames(nil); own.NextChange() == nil {
		t.Error("want a wait for an earlier job whose name is not known yet")
	}
	for name, waits := range map[string]bool{"chain": true, "other": false, "other chain": true} {
		earlier.SetNames(strings.Fields(name))
		if got := own.NextChange() != nil; got != waits {
			t.Errorf("after a job with the name %q: the job waits: %t, want %t", name, got, waits)
		}
	}

	earlier.SetNames([]string{"chain"})
	changed := own.NextChange()
	earlier.Leave()
	select {
	case <-changed:
	default:
		t.Error("want a waiting job to be woken when the earlier job is submitted")
	}
	if own.NextChange() != nil {
		t.Error("want no wait for later jobs, or for jobs of the same time")
	}
}
