package worldtest

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// steadySlots are those of both sites together.
const steadySlots = 2 * clusterSlots

// holdings is what a program holds at one moment.
type holdings map[resource]int

type resource string

const (
	allDescriptors    resource = "descriptors"
	uploadDescriptors resource = "descriptors in content/incoming"
	goroutines        resource = "goroutines"
	nodeHeap          resource = "KiB of heap"
	agentHeap         resource = "KiB of heap at the last collection"
	temporaryFiles    resource = "temporary files"
)

// How much more a program may hold than at rest before the load. Neither limit depends on the number of jobs.
// Afterwards, only idle connections and caches may remain: the resources that are not listed have the limit 0.
var (
	limitUnderLoad = holdings{
		allDescriptors:    20 * steadySlots,
		uploadDescriptors: 4 * steadySlots,
		goroutines:        50 * steadySlots,
		nodeHeap:          160 << 10, // the tables in memory and the caches of Badger, and a compaction
		agentHeap:         8 << 10,
		temporaryFiles:    100 * steadySlots, // includes the uploads that have ended in the last seconds
	}
	limitAfterwards = holdings{
		allDescriptors: 5 * steadySlots,
		goroutines:     10 * steadySlots,
		nodeHeap:       32 << 10,
		agentHeap:      4 << 10,
	}
)

// steadyWorld watches what the nodes and agents of a cluster hold.
type steadyWorld struct {
	*clusterWorld
	level, peak map[string]holdings // by program

	// Of node 0:
	uploaded       map[string]bool // jobs whose upload was seen there
	earlierCommits int             // before the load
	elsewhere      int             // at least so many of its uploads were committed through another node
}

// TestSteadyLoad runs a sweep while the leader changes. What nodes and agents hold must depend on the work in progress,
// and not on the number of jobs so far.
func TestSteadyLoad(t *testing.T) {
	t.Parallel()
	rows, changes := 64, 2
	if testenv.SoakTier() {
		rows, changes = 3000, 11
	}
	w := newSteadyWorld(t)

	w.cli("sweep submit row --name load --each n=1..%d", rows)
	for change := 1; change <= changes; change++ {
		w.watchUntil(change * rows / (changes + 1))
		w.changeLeader()
	}
	w.watchUntil(rows)

	t.Logf("%d rows, %d changes of leader, at least %d uploads to another node than the commit",
		rows, changes, w.elsewhere)
	if w.elsewhere == 0 {
		t.Error("want uploads to node 0 whose commits went to another node")
	}

	var after map[string]holdings
	eventually(t, "all programs are back at their level", func() error {
		after = w.measure()
		return w.checkLimits(after, limitAfterwards)
	})
	for _, name := range slices.Sorted(maps.Keys(after)) {
		for _, r := range slices.Sorted(maps.Keys(after[name])) {
			t.Logf("%s, %s: %d before, at most %d, %d afterwards", name, r, w.level[name][r], w.peak[name][r], after[name][r])
		}
	}
}

// newSteadyWorld returns a cluster at rest whose agents upload to node 0, and send their requests to other nodes.
func newSteadyWorld(t *testing.T) *steadyWorld {
	w := &steadyWorld{clusterWorld: newClusterWorld(t), peak: map[string]holdings{}, uploaded: map[string]bool{}}
	w.publishFrom(os.DirFS("testdata/steady"), "row")
	for _, site := range []string{"north", "south"} {
		w.addAgent(site, 0, "row")
	}
	for _, job := range w.runAtEachSite(w.user, "row") {
		w.wait(job, uws.Completed)
	}
	w.restartUploadNode()

	eventually(t, "the agents have removed the folders of their jobs", func() error {
		left, err := filepath.Glob(filepath.Join(w.dir, "*-work", "j*"))
		if len(left) > 0 {
			return fmt.Errorf("%q exist", left)
		}
		return err
	})
	w.level = w.measure()
	for i := range w.nodes {
		w.level[nodeName(i)][uploadDescriptors] = 0
		w.level[nodeName(i)][temporaryFiles] = 0
	}
	for name := range w.level {
		w.peak[name] = holdings{}
	}
	w.earlierCommits = w.commitsAt(0)
	return w
}

// restartUploadNode kills node 0, which leads, and starts it again when the agents have turned to other nodes. They
// have nothing to upload in that time, so their next uploads go to node 0 again.
func (w *steadyWorld) restartUploadNode() {
	other := *w.world
	other.url = w.nodes[1].farURL
	u := other.userIn(w.T)
	writeFile(w, w.startLog+".hold", "")

	w.nodes[0].kill()
	jobs := w.runAtEachSite(u, "add")
	for _, job := range jobs {
		u.waitForPhase(job, uws.Executing)
	}
	w.startNode(0)
	w.leader()

	if err := os.Remove(w.startLog + ".hold"); err != nil {
		w.Fatal(err)
	}
	for _, job := range jobs {
		w.wait(job, uws.Completed)
	}
}

func (w *steadyWorld) runAtEachSite(u *user, code string) (jobs []userapi.Ref) {
	for site := range w.agents {
		jobs = append(jobs, u.run(code, "RUNSITE", site))
	}
	return jobs
}

// changeLeader passes the leadership to the next node. Node 2 is killed instead, in the soak. The other nodes keep
// running, because a restart would hide their leaks.
func (w *steadyWorld) changeLeader() {
	old := w.leader()
	if old == 2 && testenv.SoakTier() {
		w.nodes[old].kill()
		eventually(w, "another node leads", func() error {
			if w.metricsOf(0).sum("consort_raft_leader", "")+w.metricsOf(1).sum("consort_raft_leader", "") == 0 {
				return errors.New("no leader")
			}
			return nil
		})
		w.startNode(old)
		return
	}

	next := (old + 1) % len(w.nodes)
	eventually(w, fmt.Sprintf("node %d leads instead of node %d", next, old), func() error {
		_, err := w.client.Transfer(w.Context(), w.nodes[next].peer)
		if leader := w.leader(); leader != next {
			return fmt.Errorf("node %d leads; the transfer returned %v", leader, err)
		}
		return nil
	})
}

// watchUntil checks the limits again and again, until a number of the sweep's rows have completed.
func (w *steadyWorld) watchUntil(rows int) {
	eventually(w, fmt.Sprint(rows, " rows have completed"), func() error {
		sweep, err := w.client.Sweep(w.Context(), "load")
		if err != nil {
			return err
		}
		if sweep.Counts.Ended() > sweep.Counts.Completed {
			w.Fatalf("the sweep has the failures %+v, want none", sweep.Failures)
		}

		w.countUploads()
		if err := w.checkLimits(w.measure(), limitUnderLoad); err != nil {
			w.Fatalf("after %d rows:\n%v", sweep.Counts.Completed, err)
		}
		if sweep.Counts.Completed < rows {
			return fmt.Errorf("the sweep has %+v: %s", sweep.Counts, sweep.Reason)
		}
		return nil
	})
}

// countUploads updates elsewhere. The uploads of jobs that are still in a slot may get their commit later.
func (w *steadyWorld) countUploads() {
	jobs, err := os.ReadDir(filepath.Join(w.nodes[0].data, "content", "incoming"))
	if err != nil {
		w.Fatal(err)
	}
	for _, job := range jobs {
		w.uploaded[job.Name()] = true
	}
	commits := w.commitsAt(0) - w.earlierCommits
	w.elsewhere = max(w.elsewhere, len(w.uploaded)-commits-steadySlots)
}

// checkLimits also records the peaks.
func (w *steadyWorld) checkLimits(now map[string]holdings, limits holdings) error {
	var errs []error
	for name, held := range now {
		for r, n := range held {
			w.peak[name][r] = max(w.peak[name][r], n)
			if level := w.level[name][r]; n > level+limits[r] {
				errs = append(errs, fmt.Errorf("%s has %d %s, want at most %d more than %d", name, n, r, limits[r], level))
			}
		}
	}
	return errors.Join(errs...)
}

func nodeName(i int) string { return fmt.Sprint("node ", i) }

func (w *steadyWorld) measure() map[string]holdings {
	all := map[string]holdings{}
	for i, node := range w.nodes {
		w.mustGet("http://" + node.metrics + "/debug/pprof/heap?gc=1") // so that the heap has no garbage
		metrics := w.metricsOf(i)
		open := w.openFiles(node.process)
		all[nodeName(i)] = holdings{
			allDescriptors:    len(open),
			uploadDescriptors: strings.Count(strings.Join(open, "\n"), "/content/incoming"),
			goroutines:        metrics.sum("go_goroutines", ""),
			nodeHeap:          metrics.sum("go_memstats_heap_alloc_bytes", "") >> 10,
			temporaryFiles:    w.countFiles(node.data, "content/incoming", "content/tmp"),
		}
	}
	for site, agent := range w.agents {
		text, err := os.ReadFile(filepath.Join(w.dir, site, agentMetrics))
		if err != nil {
			w.Fatal(err)
		}
		metrics := metricsText{w.T, string(text)}
		all["agent "+site] = holdings{
			allDescriptors: len(w.openFiles(agent)),
			goroutines:     metrics.sum("consort_agent_goroutines", ""),
			agentHeap:      metrics.sum("consort_agent_heap_bytes", "") >> 10,
			temporaryFiles: w.countFiles(w.dir, site, site+"-work"),
		}
	}
	return all
}

// openFiles returns the targets of a program's descriptors.
func (w *steadyWorld) openFiles(p *process) []string {
	links, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.cmd.Process.Pid))
	if err != nil || len(links) == 0 {
		w.Fatalf("%s has no descriptors, want it to run: %v", p.name, err)
	}
	var targets []string
	for _, link := range links {
		if target, err := os.Readlink(link); err == nil { // otherwise it was closed meanwhile
			targets = append(targets, target)
		}
	}
	return targets
}

// countFiles counts the files and directories in some folders below dir. It leaves out the complete files of an
// agent's cache, which keeps the outputs of jobs up to limits of its own.
func (w *steadyWorld) countFiles(dir string, folders ...string) (count int) {
	for _, folder := range folders {
		top := filepath.Join(dir, folder)
		err := filepath.WalkDir(top, func(path string, _ fs.DirEntry, err error) error {
			switch {
			case path == top:
				return err
			case strings.HasSuffix(path, "/cache/sha256"):
				return fs.SkipDir
			case err == nil:
				count++
			}
			return nil // it was removed meanwhile
		})
		if err != nil {
			w.Fatal(err)
		}
	}
	return count
}

func (w *steadyWorld) metricsOf(node int) metricsText {
	return metricsText{w.T, w.mustGet("http://" + w.nodes[node].metrics + "/metrics")}
}

// commitsAt returns how many commits a node has received since its start.
func (w *steadyWorld) commitsAt(node int) int {
	return w.metricsOf(node).sum("consort_http_request_seconds_count", `/commit"`)
}

// metricsText is in the text format of Prometheus.
type metricsText struct {
	t    *testing.T
	text string
}

// sum adds up the samples of a metric whose labels contain a text. The metric must exist.
func (m metricsText) sum(name, label string) int {
	if !strings.Contains(m.text, "\n"+name) {
		m.t.Fatalf("want the metric %s in:\n%s", name, m.text)
	}
	var sum float64
	for line := range strings.Lines(m.text) {
		if !strings.HasPrefix(line, name) || !strings.Contains(line, label) {
			continue
		}
		fields := strings.Fields(line)
		value, err := strconv.ParseFloat(fields[len(fields)-1], 64)
		if err != nil {
			m.t.Fatal(err)
		}
		sum += value
	}
	return int(sum)
}
