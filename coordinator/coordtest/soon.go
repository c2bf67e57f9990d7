package coordtest

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/shared/uws"
)

// Soon calls send with a time in the near future, and returns that time. On a busy machine, the time can pass before
// the coordinator reads it. Then send gets a later one. It must return the status and the body of its answer.
func Soon(t testing.TB, send func(at string) (status int, body string)) string {
	t.Helper()
	for lead := 100 * time.Millisecond; ; lead *= 2 {
		at := uws.FormatTime(time.Now().Add(lead))
		status, body := send(at)
		if status < http.StatusBadRequest {
			return at
		}
		if !strings.Contains(body, "lies in the past") || lead > time.Minute {
			t.Fatalf("want the time %s to be accepted; got status %d: %s", at, status, body)
		}
	}
}

// Expire sets the destruction time of a job to the near future.
func (n *Node) Expire(job string) {
	n.t.Helper()
	Soon(n.t, func(at string) (int, string) {
		a := n.Post(job+"/destruction", "DESTRUCTION", at)
		return a.Status, a.Text()
	})
}
