package picture

import (
	"fmt"
	"runtime"
	"testing"

	"consort/shared/prov"
)

// TestMemory compares the estimate with the diagram of a collection.
func TestMemory(t *testing.T) {
	job := prov.Job{ID: "j1", Definition: prov.Definition{Name: "a", Version: "1"}, Results: []prov.Result{{ID: "files"}}}
	for i := range 2000 {
		member := prov.Member{Path: fmt.Sprint("frame-", i), SHA256: fmt.Sprintf("%064x", i)}
		job.Results[0].Members = append(job.Results[0].Members, member)
	}
	g, err := prov.FromJob(job, "https://example.org/")
	if err != nil {
		t.Fatal(err)
	}
	live := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}

	before := live()
	d := newDiagram(g, Options{})
	if got := live() - before; got > Memory(g) {
		t.Errorf("the diagram needs %d bytes, want at most the estimate of %d", got, Memory(g))
	}
	runtime.KeepAlive(d)
}
