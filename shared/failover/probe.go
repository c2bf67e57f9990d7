package failover

import (
	"context"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"
)

const probeTimeout = 4 * time.Second

// health is the result of a probe.
type health int

const (
	silent    health = iota
	answering        // for example during an election, or with a full disk
	ready
)

// Leave is called after a request to a server has failed. It changes to the best other server that answers, and reports
// whether another one is current now.
func (s *Servers) Leave(ctx context.Context, server string) bool {
	return s.changeFrom(ctx, server, silent)
}

// Check leaves a server if another one works better, and reports whether it did.
func (s *Servers) Check(ctx context.Context, server string) bool {
	if len(s.others(server)) == 0 {
		return false
	}
	h := s.probe(ctx, server)
	return h != ready && s.changeFrom(ctx, server, h)
}

func (s *Servers) others(server string) []string {
	return slices.DeleteFunc(s.All(), func(other string) bool { return other == server })
}

// changeFrom changes to a server whose health is better than h. Requests that fail together cause one change.
func (s *Servers) changeFrom(ctx context.Context, server string, h health) bool {
	select {
	case s.searching <- struct{}{}:
		defer func() { <-s.searching }()
	case <-ctx.Done():
		return false
	}
	if s.Current() != server {
		return true
	}
	best, bestHealth := s.findBest(ctx, s.others(server))
	if bestHealth > h {
		s.choose(best)
	}
	return bestHealth > h
}

// findBest probes servers at the same time, until the first one is ready.
func (s *Servers) findBest(ctx context.Context, servers []string) (best string, bestHealth health) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var probes sync.WaitGroup
	var mu sync.Mutex
	for _, server := range servers {
		probes.Go(func() {
			h := s.probe(ctx, server)
			mu.Lock()
			defer mu.Unlock()
			if h > bestHealth {
				best, bestHealth = server, h
			}
			if h == ready {
				cancel()
			}
		})
	}
	probes.Wait()
	return best, bestHealth
}

func (s *Servers) probe(ctx context.Context, server string) health {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, server+"/readyz", nil)
	if err != nil {
		return silent
	}
	req.Header.Set(NodesHeader, "?")
	resp, err := s.http.Do(req)
	if err != nil {
		return silent
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, 4<<10) // so that the connection is used again

	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !slices.Contains(s.configured, server) && resp.Header.Get(ClusterHeader) != s.known.Cluster:
		return silent
	case resp.StatusCode != http.StatusOK:
		return answering
	}
	return ready
}
