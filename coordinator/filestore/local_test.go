package filestore_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/filestore"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// withoutPasses shows that a repair does not wait for the next pass over all files.
func withoutPasses(c *coordinator.Config) { c.FileGrace = time.Hour }

func twoCopies(c *coordinator.Config) { c.Files.Copies = 2 }

// addFillable adds a node, and returns a function that brings its disk below the soft limit, or back.
func (w *world) addFillable() (setFull func(bool)) {
	var full atomic.Bool
	w.addNode(func(c *coordinator.Config) {
		c.SpaceLimits.Statfs = func(string) (free, total int64, err error) {
			if full.Load() {
				return 2 << 30, 1 << 40, nil
			}
			return 1 << 40, 1 << 40, nil
		}
	})
	return func(to bool) {
		full.Store(to)
		time.Sleep(time.Second) // the node remembers its free space for a moment
	}
}

func (w *world) uploadMany(node, n int) (files []file) {
	for range n {
		files = append(files, w.upload(node, random(50)))
	}
	return files
}

func TestReadyNodesHaveDefinitions(t *testing.T) {
	withLocal(t, 3, func(w *world) {
		w.stop(0)
		w.nodes[2].Create("trial")
	})
}

func TestRepair(t *testing.T) {
	testenv.Slow(t)
	withLocal(t, 3, func(w *world) {
		small, big, begun := w.upload(0, random(10)), w.upload(0, random(large)), time.Now()
		if w.waitHolders(3, small, big); time.Since(begun) > 30*time.Second {
			w.t.Errorf("the third copies took %v", time.Since(begun))
		}

		w.damage(w.pathOn(1, small), w.pathOn(1, big)) // found by reads
		w.wantReadable(1, small, big)
		w.waitHolders(3, small, big)

		w.damage(w.pathOn(0, big), w.pathOn(1, big))
		w.wantReadable(1, big)
		w.wantReadable(0, big)
		w.waitHolders(3, big)

		w.must(os.Chmod(w.pathOn(2, big), 0o600)) // a wrong size is found by the count
		w.must(os.Truncate(w.pathOn(2, big), 5))
		w.nodes[0].Cluster()
		w.waitHolders(3, small, big)

		w.stop(2) // it is away, and the slow pass finds damage
		missed := w.upload(0, random(10))
		w.damage(w.pathOn(2, big))
		w.start(2)
		w.waitHolders(3, missed, big)

		w.stop(1) // it gets a new disk for its files
		folder := filepath.Join(w.nodes[1].Config.Dir, "content", "sha256")
		w.must(os.RemoveAll(folder))
		w.must(os.Mkdir(folder, 0o700))
		w.start(1)
		w.waitHolders(3, small, big, missed)
	}, withoutPasses)
}

// TestPlacement grows a cluster from one node to five, and removes the first.
func TestPlacement(t *testing.T) {
	withLocal(t, 1, func(w *world) {
		files := w.uploadMany(0, 30)
		for range 4 {
			w.addNode()
		}
		time.Sleep(45 * time.Second)
		perNode, before := make([]int, 5), map[string][]int{}
		for _, f := range files {
			before[f.job] = w.holders(f)
			for _, node := range w.holders(f) {
				perNode[node]++
			}
			w.wantReadable(4, f)
		}
		if w.waitHolders(3, files...); slices.Min(perNode) == 0 || slices.Max(perNode) == len(files) {
			w.t.Errorf("files per node: %v", perNode)
		}

		w.must(w.nodes[1].API().RemoveNode(w.t.Context(), w.id(0), false))
		w.stop(0)
		w.must(os.RemoveAll(filepath.Join(w.nodes[0].Config.Dir, "content")))
		w.waitHolders(3, files...)
		for _, f := range files {
			if was := before[f.job]; was[0] != 0 && !slices.Equal(was, w.holders(f)) {
				w.t.Errorf("a file has moved from %v to %v", was, w.holders(f))
			}
		}
	})
}

func TestFullNodes(t *testing.T) {
	withLocal(t, 1, func(w *world) {
		setFull := []func(bool){w.addFillable(), w.addFillable()}
		setFull[0](true)
		w.wantBusy(w.tryUpload(1, random(10)))
		files := w.uploadMany(0, 8)
		w.wantReadable(1, files...)
		for _, f := range files {
			if got := w.holders(f); !slices.Equal(got, []int{0, 2}) {
				w.t.Errorf("the nodes %v have a file", got)
			}
		}
		if err := w.nodes[0].API().RemoveNode(w.t.Context(), w.id(2), false); !strings.Contains(fmt.Sprint(err), "disk space") {
			w.t.Errorf("remove the node with the second copies: %v", err)
		}

		site, output := w.nodes[0].AddSite("brest"), coordtest.MainOutput(strings.Repeat("x", siteapi.SmallResult+1))
		w.nodes[0].Create("trial", "PHASE", "RUN")
		attempt := site.TakeLease()
		attempt.PushOutputs(output)
		setFull[1](true)
		w.wantBusy(w.tryUpload(0, random(10)))
		seal := siteapi.SealRequest{Files: []siteapi.File{{Path: output.Path, SHA256: output.SHA256(), Size: siteapi.SmallResult + 1}}}
		if status, err := site.Call(attempt.Path()+"/seal", seal, nil); status != 503 {
			w.t.Errorf("a seal with one copy: %d %v", status, err)
		}

		setFull[0](false)
		if status, err := site.Call(attempt.Path()+"/seal", seal, nil); status != 200 || len(w.holders(file{data: output.Data})) != 2 {
			w.t.Errorf("the repeated seal: %d %v", status, err)
		}
		w.waitHolders(3, files...)
	}, withoutPasses)
}

// TestLateCommit: between the arrival of a log and the commit, its second copy was removed as unused.
func TestLateCommit(t *testing.T) {
	withLocal(t, 2, func(w *world) {
		site, log := w.nodes[0].AddSite("brest"), file{data: []byte("a log")}
		w.nodes[0].Create("trial", "PHASE", "RUN")
		attempt := site.TakeLease()
		facts := siteapi.Facts{Logs: []siteapi.Log{attempt.StoreLog("stdout", "a log")}}
		w.must(os.Remove(w.pathOn(1, log)))
		if attempt.Commit(facts, coordtest.MainOutput("a result")); len(w.holders(log)) != 2 {
			w.t.Error("the commit was answered with one copy")
		}
	}, withoutPasses)
}

// TestLastCopyIsAway has a file only on a node that drops all packets.
func TestLastCopyIsAway(t *testing.T) {
	var silent atomic.Value
	mayBeSilent := func(c *coordinator.Config) {
		dial := c.Dial
		c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if silent.Load() == address {
				<-ctx.Done()
			}
			return dial(ctx, network, address)
		}
	}
	withLocal(t, 3, func(w *world) {
		first, absent, site := w.nodes[0], w.id(2), w.nodes[0].AddSite("brest")
		f := w.upload(2, random(10))
		for i := range 10 {
			w.nodes[2].Create("trial", "PHASE", "RUN", "text", fmt.Sprint(i, strings.Repeat("x", 30_000)))
		}
		silent.Store(w.nodes[2].Addresses().Peer)
		w.stop(2)
		for node := range 2 {
			paths, _ := filepath.Glob(filepath.Join(w.nodes[node].Config.Dir, "content", "sha256", "*", "*"))
			for _, path := range paths {
				if data, _ := os.ReadFile(path); !bytes.HasPrefix(data, []byte("format")) { // all but the definition
					w.must(os.Remove(path))
				}
			}
		}

		w.wantBusy(first.Get(f.path))
		w.waitCount("the files count as away", func(c *userapi.Files) bool { return c.Away == 11 && c.Lost == 0 })
		if err := first.API().RemoveNode(w.t.Context(), absent, false); !strings.Contains(fmt.Sprint(err), "--force") {
			w.t.Errorf("remove the node: %v", err)
		}
		begun := time.Now()
		if w.uploadMany(0, 10); time.Since(begun) > 3*time.Second {
			w.t.Errorf("uploads took %v", time.Since(begun))
		}

		for range 3 { // the leases with large parameters are taken back meanwhile, and must not stop the next one
			site.Poll(30, 25)
		}
		first.Post(f.job+"/phase", "PHASE", "RUN")
		begun = time.Now()
		if leases := site.Poll(30, 25).Leases; len(leases) != 1 || time.Since(begun) > 10*time.Second {
			w.t.Errorf("%d leases after %v", len(leases), time.Since(begun))
		}
		if j := w.nodes[1].View(f.job); j.Phase != "QUEUED" || !strings.Contains(j.Reason, "waiting for input data") {
			w.t.Errorf("%s: %s", j.Phase, j.Reason)
		}

		w.must(first.API().RemoveNode(w.t.Context(), absent, true))
		w.waitCount("the files count as lost", func(c *userapi.Files) bool { return c.Lost == 11 })
	}, mayBeSilent, withoutPasses)
}

func TestOldCopyIsChecked(t *testing.T) {
	withLocal(t, 2, func(w *world) {
		f := w.upload(0, random(large))
		time.Sleep(time.Minute)
		w.damage(w.pathOn(1, f))
		if w.upload(0, f.data); len(w.holders(f)) != 2 {
			w.t.Error("the create was answered with one intact copy")
		}
	})
}

func TestSealedFileIsLost(t *testing.T) {
	withLocal(t, 1, func(w *world) {
		site, output := w.nodes[0].AddSite("brest"), coordtest.MainOutput("a result")
		w.nodes[0].Create("trial", "PHASE", "RUN")
		attempt := site.TakeLease()
		attempt.StageOutputs(output)
		w.must(os.Remove(w.pathOn(0, file{data: output.Data})))
		var there siteapi.OffsetResponse
		status, err := site.Call(attempt.Path()+"/offsets", siteapi.OffsetRequest{Paths: []string{output.Path}}, &there)
		if status != 200 || there.Sealed {
			w.t.Errorf("the site would not send it again: %d %v %+v", status, err, there)
		}
	})
}

func TestRemovalCopiesFirst(t *testing.T) {
	withLocal(t, 3, func(w *world) {
		files := w.uploadMany(2, 5)
		w.must(w.nodes[0].API().RemoveNode(w.t.Context(), w.id(2), false))
		for _, f := range files {
			if got := w.holders(f); len(got) != 3 {
				w.t.Errorf("the nodes %v have a file", got)
			}
		}
	}, twoCopies, withoutPasses)
}

func TestStatusOfFiles(t *testing.T) {
	withLocal(t, 2, func(w *world) {
		w.addNode(twoCopies)
		if got := fmt.Sprint(w.nodes[0].Cluster().Problems); !strings.Contains(got, "use the same [files] settings") {
			w.t.Error(got)
		}
		time.Sleep(5 * time.Second)
		w.upload(0, random(10))
		w.stop(1)
		w.stop(2)
		if got := fmt.Sprint(w.nodes[0].Cluster().Problems); !strings.Contains(got, "only one reachable copy: 2") {
			w.t.Error(got)
		}
	})
}

// TestBrokenDownload checks that a read continues when its source breaks off.
func TestBrokenDownload(t *testing.T) {
	f := file{data: random(large)}
	r, err := filestore.OpenRemote(f.sum(), func(offset int64) (io.ReadCloser, int64, error) {
		return io.NopCloser(io.LimitReader(bytes.NewReader(f.data[offset:]), 100_000)), large, nil
	}, func() { t.Error("it counts as damaged") })
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if n, err := io.Copy(io.Discard, r); n != large || err != nil {
		t.Errorf("%d bytes, %v", n, err)
	}
}
