package cluster_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
)

func TestFilesOfOtherNodes(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, c *coordtest.Node) {
		site, job := c.AddSite("brest"), map[string]string{}
		for _, text := range []string{"read early", "read late"} {
			url := c.Create("trial", "PHASE", "RUN")
			site.Complete(url, coordtest.MainOutput(text))
			job[text] = "/rest/trial/" + coordtest.JobID(url)
		}
		read := func(text string) *coordtest.Answer {
			answer := b.Get(job[text] + "/results/result")
			if next := answer.Header.Get("Location"); next != "" {
				return b.Get(next)
			}
			return answer
		}
		if got := read("read early"); got.Text() != "read early" {
			t.Errorf("from another node: %d %s", got.Status, got.Text())
		}

		holder := []*coordtest.Node{c}
		stop(t, c)
		if got := read("read late"); got.Status != http.StatusServiceUnavailable || got.Header.Get("Retry-After") == "" {
			t.Errorf("while its node is away: %d %s", got.Status, got.Text())
		}
		restart(t, holder)
		if err := a.API().RemoveNode(t.Context(), idOf(holder[0])); err != nil {
			t.Fatal(err)
		}
		stop(t, holder...)
		if got := read("read late"); got.Text() != "read late" {
			t.Errorf("after its node was removed: %d %s", got.Status, got.Text())
		}

		a.Post(job["read early"], "ACTION", "DELETE")
		time.Sleep(90 * time.Second)
		for text, want := range map[string]bool{"read early": false, "read late": true} {
			sum := coordtest.MainOutput(text).SHA256()
			if _, err := os.Stat(filepath.Join(b.Config.Dir, "content", "sha256", sum[:2], sum)); (err == nil) != want {
				t.Errorf("%q on the disk of a follower: %v", text, err)
			}
		}
	})
}

func TestDefinitionsAreOnAllNodes(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, _ *coordtest.Node) {
		time.Sleep(2 * time.Second)
		stop(t, a)
		b.Create("trial")
	})
}

// TestSilentNodeStopsOnlyItsJobs: the large parameters of some jobs are on a node that drops all packets.
func TestSilentNodeStopsOnlyItsJobs(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		var silent atomic.Value
		w := coordtest.NewWorld(t, simulated, coordtest.WithTestDefinitions, coordtest.WithPeers, func(c *coordinator.Config) {
			dial := c.Dial
			c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if silent.Load() == address {
					<-ctx.Done()
				}
				return dial(ctx, network, address)
			}
		})
		w.AddNode(simulated)
		holder := w.AddNode(simulated)
		for i := range 10 {
			holder.Create("trial", "PHASE", "RUN", "text", fmt.Sprint(i, strings.Repeat("x", 30_000)))
		}
		silent.Store(holder.Addresses().Peer)
		stop(t, holder)
		for range 3 { // their leases are taken back meanwhile
			w.Site.Poll(30, 25)
		}

		w.Run("trial")
		begun := time.Now()
		if leases := w.Site.Poll(30, 25).Leases; len(leases) != 1 || time.Since(begun) > 10*time.Second {
			t.Errorf("%d leases after %v", len(leases), time.Since(begun))
		}
	})
}
