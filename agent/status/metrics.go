package status

import (
	"fmt"
	"maps"
	"os"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"time"
)

// labelEscapes makes a text the value of a label.
var labelEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// WriteMetrics replaces a file for the textfile collector of Prometheus's node exporter. freeBytes has the free space
// of the agent's folders by their keys. The file names no job and no user, because the exporter must be able to read it.
//
// It does not use Prometheus's library, so that the program stays small.
func WriteMetrics(path string, s *Status, freeBytes map[string]int64) error {
	var text strings.Builder
	head := func(name, help string) {
		fmt.Fprintf(&text, "# HELP consort_agent_%s %s\n# TYPE consort_agent_%[1]s gauge\n", name, help)
	}
	sample := func(name string, value int64, labels ...string) {
		fmt.Fprintf(&text, `consort_agent_%s{site="%s"`, name, s.Site)
		for pair := range slices.Chunk(labels, 2) {
			fmt.Fprintf(&text, `,%s="%s"`, pair[0], labelEscapes.Replace(pair[1]))
		}
		fmt.Fprintf(&text, "} %d\n", value)
	}
	gauge := func(name, help string, value int64, labels ...string) {
		head(name, help)
		sample(name, value, labels...)
	}
	gauges := func(name, help, label string, values map[string]int64) {
		head(name, help)
		for _, key := range slices.Sorted(maps.Keys(values)) {
			sample(name, values[key], label, key)
		}
	}

	stages := map[string]int64{}
	for _, j := range s.Jobs {
		stages[j.Stage]++
	}
	gauge("info", "Always 1.", 1, "version", s.Version, "batch_system", s.BatchSystem)
	gauge("running", "0 after the agent was stopped, otherwise 1. An agent that was killed leaves the value 1.", oneIf(s.Running))
	gauge("updated_timestamp_seconds", "When the agent wrote this file.", seconds(s.Updated))
	gauge("contact_timestamp_seconds", "Time of the last response from a coordinator; 0 if none has responded "+
		"since the agent started.", seconds(s.LastContact))
	gauge("accepts_jobs", "1 if the site takes new jobs.", oneIf(s.Running && s.Problem == ""))
	gauge("drained", "1 if the administrator has drained the site.", oneIf(s.Drained))
	gauge("blocked_rules", "Number of policy rules under which the site accepts no jobs at present, because of a "+
		"problem.", int64(len(s.BlockedRules)))
	gauge("suspected_nodes", "Number of compute nodes that may be broken, because jobs keep failing there.", int64(len(s.SuspectedNodes)))
	gauge("slots", "Maximum number of jobs that the site takes at the same time.", int64(s.Slots))
	gauge("free_slots", "Number of further jobs that the site can take now.", int64(s.FreeSlots))
	gauges("jobs", "Jobs at the site.", "stage", stages)
	gauges("disk_free_bytes", "Free disk space in each of the agent's directories.", "folder", freeBytes)
	gauge("goroutines", "Number of goroutines in the agent.", int64(runtime.NumGoroutine()))
	gauge("heap_bytes", "Memory that the agent's data used at the last garbage collection.", liveHeap())

	// The exporter reads only *.prom, so it never sees half a file.
	if err := os.WriteFile(path+".new", []byte(text.String()), 0o600); err != nil {
		return err
	}
	if err := os.Chmod(path+".new", 0o644); err != nil { // whatever the umask is
		return err
	}
	return os.Rename(path+".new", path)
}

func liveHeap() int64 {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64())
}

func seconds(t time.Time) int64 { return max(0, t.Unix()) }

func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
