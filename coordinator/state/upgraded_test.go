package state

import (
	"testing"

	"consort/coordinator/command"
)

// TestTimeOfLevel12 checks each way to the newest level, on a node that keeps running and on one that starts anew.
func TestTimeOfLevel12(t *testing.T) {
	for _, levels := range [][]uint32{{2, 11, 12, 13, 14}, {11, 13}, {12, 13}, {13}, {11, 14}, {12, 14}, {13, 14}, {14}} {
		w := newTestStore(t)
		wantTransfers := map[*Link]bool{}
		check := func(level uint32) {
			loaded, err := loadCache(w.s.current)
			if err != nil {
				t.Fatal(err)
			}
			for _, a := range []*Accounts{w.s.Accounts(), loaded.loaded} {
				if got, want := a.BeganBelowLevel12(), levels[0] < 12; got != want {
					t.Errorf("at %d of the levels %v: began below level 12: got %t, want %t", level, levels, got, want)
				}
				for link, want := range wantTransfers {
					if got := a.AllowsTransfers(link); got != want {
						t.Errorf("at %d of the levels %v: transfers of %v: got %t, want %t", level, levels, link, got, want)
					}
				}
			}
		}

		w.ok(&command.CreateCluster{ClusterId: "c", Authority: "a", Level: &command.FeatureLevel{Level: levels[0]}})
		for _, level := range levels {
			w.ok(&command.FeatureLevel{Level: level})
			w.ok(&command.RecordLogin{Method: LoginByPassword, Failed: true})
			wantTransfers[&Link{CreatedUs: w.time}] = level < 12
			check(level)
		}

		w.ok(&command.ExpireAudit{BeforeUs: w.time + 1})
		check(levels[len(levels)-1])
	}
}
