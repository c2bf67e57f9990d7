package prov

import (
	"fmt"
	"runtime"
	"testing"
)

// TestMemoryOfAFile: the graph of a job with the most inputs and results must leave half of the memory of a request
// for the facts, a search or a picture. scripttest has the test in full size.
func TestMemoryOfAFile(t *testing.T) {
	const files, allowed = 2000, 1400 // bytes for an input and a result together
	live := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	job := retried()
	for i := range files {
		job.Results[0].Members = append(job.Results[0].Members, Member{
			Path: fmt.Sprintf("night-1/calibrated/frame-%05d.fits", i), MediaType: "application/fits",
			SHA256: fmt.Sprintf("%064x", i), Size: ptr(int64(i)),
		})
		name := fmt.Sprintf("raw-%05d.fits", i)
		job.Project.Files = append(job.Project.Files, ProjectFile{Access: AccessRead, Input: Input{
			Role: "night-1/" + name, Name: name, Owner: ptr("alice"), SHA256: fmt.Sprintf("%064x", files+i), Size: ptr(int64(i)),
		}})
	}
	before := live()
	g, err := FromJob(job, testAuthority)
	if err != nil {
		t.Fatal(err)
	}
	if each := (live() - before) / files; each > allowed {
		t.Errorf("an input and a result need %d bytes, want at most %d", each, allowed)
	}
	runtime.KeepAlive(g)
	runtime.KeepAlive(job)
}
