package nodestest

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

func TestMistakesWhenJoining(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		nodes, stranger := coordtest.NewCluster(t, 2, simulated), coordtest.New(t, simulated)
		_, err := stranger.API().InviteNode(t.Context(), userapi.InviteNode{})
		wantLine(t, err, "set peer in [cluster]")
		stop(t, stranger)
		expired, err := nodes[0].API().InviteNode(t.Context(), userapi.InviteNode{LifeSeconds: 1})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)

		// All tries have the same folder and token, and must leave both usable.
		good := coordtest.NewConfig(t, simulated, coordtest.WithPeers)
		good.Join = nodes[1].Invite()
		for want, mistake := range map[string]func(*coordinator.Config){
			"token is incomplete":        func(c *coordinator.Config) { c.Join = c.Join[:len(c.Join)-9] },
			"has expired":                func(c *coordinator.Config) { c.Join = expired.Token },
			"used already":               func(c *coordinator.Config) { c.Join = nodes[1].Config.Join },
			"belongs to cluster":         func(c *coordinator.Config) { c.Dir = stranger.Config.Dir },
			"in use by another process":  func(c *coordinator.Config) { c.Dir = nodes[1].Config.Dir },
			"cluster.peer is missing":    func(c *coordinator.Config) { c.Cluster.Peer = "" },
			"cannot connect to :7000":    func(c *coordinator.Config) { c.Cluster.Peer = ":7000" },
			"cannot reach the new node":  func(c *coordinator.Config) { c.Cluster.Advertise = stranger.Addresses().Peer },
			"set advertise in":           func(c *coordinator.Config) { c.Cluster.Advertise = nodes[0].Addresses().Peer },
			`remove the key "authority"`: func(c *coordinator.Config) { c.Authority = "https://other.example" },
			"it shows 1970-01-01":        func(c *coordinator.Config) { c.WallClock = func() time.Time { return time.Unix(9, 0) } },
			"would start a second one": func(c *coordinator.Config) {
				c.Join, c.Cluster.Nodes = "", []string{nodes[0].Addresses().Peer}
			},
		} {
			cfg := good
			mistake(&cfg)
			wantLine(t, tryStart(t, cfg), want)
		}

		third := coordtest.New(t, func(c *coordinator.Config) { *c = good })
		if status := third.Cluster(); len(status.Nodes) != 3 || len(status.Problems) > 0 {
			t.Errorf("%+v", status)
		}
		wantEqualStates(t, third, 3)
	})
}

func TestOnlyForOperators(t *testing.T) {
	n := coordtest.New(t, coordtest.WithPeers)
	for path, method := range map[string]string{
		"": "GET", "/invitations": "POST", "/transfer": "POST", "/upgrade": "POST", "/verify": "POST", "/nodes/x": "DELETE",
		"/backup": "POST",
	} {
		for token, want := range map[string]int{coordtest.Alice: http.StatusForbidden, "": http.StatusUnauthorized} {
			if a := n.Do(coordtest.Request{Method: method, Path: "/api/v1/cluster" + path, Token: token}); a.Status != want {
				t.Errorf("%s %s with token %q: %d", method, path, token, a.Status)
			}
		}
	}
}

func TestRemove(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		nodes := coordtest.NewCluster(t, 3, simulated)
		leader, last, away := idOf(nodes[0]), idOf(nodes[1]), idOf(nodes[2])
		remove := func(id string) error { return nodes[1].API().RemoveNode(t.Context(), id, false) }
		stop(t, nodes[2])
		wantLine(t, remove("other"), "has no node")
		wantLine(t, remove(leader), "the cluster would stop")
		if err := remove(away); err != nil {
			t.Fatal(err)
		}
		wantLine(t, tryStart(t, nodes[2].Config), "was removed")

		if err := nodes[0].API().RemoveNode(t.Context(), leader, false); err != nil {
			t.Fatal("the leader removes itself:", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		wantLine(t, nodes[0].Wait(ctx), "was removed")
		for _, path := range []string{"/readyz", "/api/v1/jobs"} {
			if a := nodes[0].Get(path); a.Status != http.StatusServiceUnavailable {
				t.Errorf("%s of a removed node: %d", path, a.Status)
			}
		}
		wantLine(t, remove(last), "the last voter")
		wantEqualStates(t, nodes[1], 1)

		stop(t, nodes[:2]...)
		wantLine(t, tryStart(t, nodes[0].Config), "was removed") // although no other node can say so
	})
}

// TestMostNodesMove gives new addresses to two of three nodes. No leader exists that could record them.
func TestMostNodesMove(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		nodes := coordtest.NewCluster(t, 3, simulated)
		before := nodes[0].Cluster()
		stop(t, nodes[1:]...)
		if a := nodes[0].Get("/readyz"); a.Status != http.StatusServiceUnavailable {
			t.Errorf("/readyz without a majority: %d", a.Status)
		}
		if !hasProblem(nodes[0], "there is no leader: 1 of 3 voters answer") {
			t.Errorf("%+v", nodes[0].Cluster())
		}

		twin := nodes[2].Config
		twin.Dir = filepath.Join(t.TempDir(), "copy")
		restart(t, nodes[1:])
		for i, n := range nodes[0].Cluster().Nodes {
			if n.ID != before.Nodes[i].ID || n.Address != nodes[i].Addresses().Peer || n.URL != nodes[i].URL {
				t.Errorf("node %d: %+v, before: %+v", i, n, before.Nodes[i])
			}
		}
		wantEqualStates(t, nodes[1], 3)

		if err := os.CopyFS(twin.Dir, os.DirFS(nodes[2].Config.Dir)); err != nil {
			t.Fatal(err)
		}
		wantLine(t, tryStart(t, twin), "is a copy of the data directory")
	})
}

func TestWrongClockDoesNotLead(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		var offset atomic.Int64
		wrong := coordtest.New(t, simulated, coordtest.WithPeers, func(c *coordinator.Config) {
			c.WallClock = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
		})
		id, other := idOf(wrong), wrong.AddNode(simulated)
		wrong.AddNode(simulated)

		offset.Store(int64(-2 * time.Hour))
		time.Sleep(2 * time.Second)
		if leader := leaderSeenBy(other); leader == id || leader == "" || !hasProblem(other, "its clock differs") {
			t.Errorf("%+v", other.Cluster())
		}
		_, err := other.API().Transfer(t.Context(), id)
		wantLine(t, err, "its clock differs")

		offset.Store(0)
		time.Sleep(2 * time.Second)
		wrong.Lead()
	})
}
