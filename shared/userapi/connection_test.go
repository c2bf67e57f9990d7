package userapi

import (
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestRetryUsesNewConnection: when a laptop changes its network, all open connections go silent, and new ones work. The
// server offers HTTP/2, as proxies do.
func TestRetryUsesNewConnection(t *testing.T) {
	const open = 3
	var arrived sync.WaitGroup
	var old sync.Map
	var hasMoved atomic.Bool
	var unanswered atomic.Int32
	arrived.Add(open)

	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if !hasMoved.Load() {
			old.Store(r.RemoteAddr, true)
			arrived.Done()
			arrived.Wait()
			return
		}
		_, isOld := old.Load(r.RemoteAddr)
		if isOld && unanswered.Add(1) == 1 { // a further request is answered, so that a failure does not take long
			<-r.Context().Done()
		}
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()

	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	c, err := New(Config{Server: server.URL, RootCAs: roots, RetryFor: time.Minute, AcceptsOlderServer: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	get := func(stallAfter time.Duration) {
		if err := c.do(t.Context(), &request{method: "GET", path: "/", repeatable: true, stallAfter: stallAfter}); err != nil {
			t.Error(err)
		}
	}

	var requests sync.WaitGroup
	for range open {
		requests.Go(func() { get(time.Minute) })
	}
	requests.Wait()

	hasMoved.Store(true)
	get(time.Second)
	if n := unanswered.Load(); n != 1 {
		t.Errorf("%d requests were sent over old connections, want only the first try", n)
	}
}
