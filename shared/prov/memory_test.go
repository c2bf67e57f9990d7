package prov

import (
	"fmt"
	"runtime"
	"testing"
)

// TestMemoryOfAFile: the graph of the most files that a job can have, and an answer with the same statements, must fit
// into the memory of one request.
func TestMemoryOfAFile(t *testing.T) {
	const files, allowed = 2000, 2300 // bytes for a file
	live := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	before, job := live(), retried()
	for i := range files {
		job.Results[0].Members = append(job.Results[0].Members, Member{
			Path: fmt.Sprintf("night-1/calibrated/frame-%05d.fits", i), MediaType: "application/fits",
			SHA256: fmt.Sprintf("%064x", i), Size: ptr(int64(i)),
		})
	}
	g, err := FromJob(job, testAuthority)
	if err != nil {
		t.Fatal(err)
	}
	answer, _ := New()
	if err := answer.Merge(g); err != nil {
		t.Fatal(err)
	}
	if each := (live() - before) / files; each > allowed {
		t.Errorf("a file needs %d bytes, want at most %d", each, allowed)
	}

	id := MemberID(job.ID, job.Results[0].ID, "night-1/calibrated/frame-00000.fits")
	added := Attr{nameLabel, String("only in the answer")}
	if err := answer.Add(Statement{Kind: Entity, ID: id, Attrs: []Attr{added}}); err != nil {
		t.Fatal(err)
	}
	shared, _ := g.Get(Entity, id)
	if changed, _ := answer.Get(Entity, id); len(changed.Attrs) != len(shared.Attrs)+1 {
		t.Errorf("attributes: %v in the answer and %v in its source, want one more only there", changed.Attrs, shared.Attrs)
	}
	runtime.KeepAlive(job)
}
