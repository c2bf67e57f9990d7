package slurm

import (
	"testing"

	"consort/agent/batch"
)

func TestRecordsOfMembers(t *testing.T) {
	list := parseHistory("2_1|FAILED|3:0|1797534193|1797534194|n1|00:00.011||None|a\n" +
		"2_1.batch|FAILED|3:0|1797534193|1797534194|n1|00:00.011|4096||batch\n" +
		"2_[1-3,6-10:2%4]|CANCELLED by 0|0:0|None|1797534195|None assigned|00:00:00||None|a\n")
	for index, want := range map[int]batch.Cause{
		0: "", 1: batch.Exited, 3: batch.Cancelled, 4: "", 7: "", 8: batch.Cancelled, 12: "",
	} {
		ref, found := batch.Ref{Name: "a", Index: index}, map[batch.Ref]batch.Record{}
		findRecords(list, []batch.Ref{ref}, found)
		if r := found[ref]; r.Cause != want || want != "" && indexOf(r.ID) != index || (r.MaxRSSBytes > 0) != (index == 1) {
			t.Errorf("member %d: %+v, want the cause %q", index, r, want)
		}
	}
}

func FuzzSelectMember(f *testing.F) {
	f.Add("2_[1-3,6-10:2%4]", 8)
	f.Add("2_[1-3:0]", 2)
	f.Fuzz(func(t *testing.T, id string, index int) {
		if selected, found := selectMember(id, index); found && indexOf(selected) != index {
			t.Errorf("selected %q", selected)
		}
	})
}
