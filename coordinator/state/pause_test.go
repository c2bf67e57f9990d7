package state

import (
	"fmt"
	"strings"
	"testing"

	"consort/coordinator/command"
)

// TestPassOfPausedSweep: the log of the third release must give its old result, in which a pass aborts a leased job.
func TestPassOfPausedSweep(t *testing.T) {
	phases := map[uint32]string{command.LevelThirdRelease: "ABORTED", command.LevelFourthRelease: "QUEUED"}
	for level, want := range phases {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			w := newTestStore(t).setUp()
			w.ok(&command.FeatureLevel{Level: level})

			id := "s" + strings.Repeat("0", 26)
			job := createJob(1)
			job.Row = &command.RowOfSweep{Name: "first"}
			w.ok(&command.SaveSweep{
				Id: id, Owner: job.Owner, Name: "scan", Generation: 1, Rows: 1,
				Plan:       &command.File{Sha256: strings.Repeat("a", 64), Size: 1},
				Definition: job.Definition, Version: job.Version, Digest: job.Digest,
			})
			w.ok(&command.StartRows{Id: id, Revision: 1, Jobs: []*command.CreateJob{job}})
			w.ok(grant(1, 1))

			w.ok(&command.ChangeSweep{Id: id, Paused: new(true)})
			w.ok(&command.PassSweep{Id: id})
			site := w.phase(job.Id, want).Site

			w.reopen()
			w.view(func(v *View) error {
				surplus, err := v.SurplusAtSites(id)
				if isRecalled := len(surplus) > 0; isRecalled != (want == "QUEUED") {
					t.Errorf("after a restart, %v are recalled; want the job only if it is QUEUED", surplus)
				}
				return err
			})

			w.ok(&command.ReturnLease{Job: job.Id, Epoch: 1, Site: site})
			w.phase(job.Id, "ABORTED")

			for _, when := range []string{"before", "after"} {
				w.view(func(v *View) error {
					got := v.CountListed(ListQuery{Owner: job.Owner})
					if len(got) != 1 || got["QUEUED"] != 1 {
						t.Errorf("%s a restart, the list counts %v; want the waiting row, and not its aborted job", when, got)
					}
					return nil
				})
				w.reopen()
			}
		})
	}
}
