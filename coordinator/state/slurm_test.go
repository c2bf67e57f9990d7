package state

import (
	"strings"
	"testing"

	"consort/coordinator/command"
)

func TestSlurmArray(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelFifthRelease})
	id := "s" + strings.Repeat("0", 26)
	first, second := createJob(1), createJob(2)
	first.Row = &command.RowOfSweep{Name: "1"}
	second.Row = &command.RowOfSweep{Name: "2", Index: 1}
	w.ok(&command.SaveSweep{
		Id: id, Owner: first.Owner, Name: "scan", Generation: 1, Rows: 2, SlurmArray: true,
		Plan:       &command.File{Sha256: strings.Repeat("a", 64), Size: 1},
		Definition: first.Definition, Version: first.Version, Digest: first.Digest,
		Limits: &command.SweepLimits{Parallel: new(uint32(1))},
	})
	want := func(situation string, isWhole bool, recalled int) {
		t.Helper()
		w.view(func(v *View) error {
			s, _ := v.Sweep(id)
			surplus, err := v.SurplusAtSites(id)
			if _, got := v.RowsAtSites(s); got != isWhole || len(surplus) != recalled {
				t.Errorf("%s: whole is %v, and %d rows are recalled; want %v and %d", situation, got, len(surplus), isWhole, recalled)
			}
			return err
		})
	}

	w.ok(&command.StartRows{Id: id, Revision: 1, Jobs: []*command.CreateJob{first, second}})
	w.ok(grant(1, 1))
	want("one lease", false, 0)
	w.ok(grant(2, 1))
	w.ok(&command.ChangeSweep{Id: id, Paused: new(true)})
	want("paused", true, 0)

	w.ok(&command.ChangeSweep{Id: id, Paused: new(false), Limits: &command.SweepLimits{MaxFailures: new(uint32(1))}})
	want("with a limit on failures", true, 1)

	site := w.phase(first.Id, "QUEUED").Site
	w.ok(&command.ReturnLease{Job: second.Id, Epoch: 1, Site: site, ArrayRefused: true})
	w.ok(&command.ReturnLease{Job: first.Id, Epoch: 1, Site: site, ArrayRefused: true})
	w.phase(first.Id, "ABORTED") // both rows get new jobs, in their order
}

func TestReturnedJobWaitsAgain(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelFifthRelease})
	first, second := createJob(1), createJob(2)
	second.ForSlurm = true
	second.After = &command.After{All: []*command.After_Condition{{Any: []*command.Dependency{{Kind: "afterok", Source: first.Id}}}}}
	w.ok(first)
	w.ok(second)

	w.ok(&command.ResolveJob{Id: second.Id, ReadVersion: w.phase(second.Id, "QUEUED").Version, ReadUs: 1, LeftToSlurm: second.After})
	w.ok(grant(2, 1))
	w.ok(&command.ReturnLease{Job: second.Id, Epoch: 1, Site: w.phase(second.Id, "QUEUED").Site})
	if j := w.phase(second.Id, "QUEUED"); !j.Waiting || j.LeftToSlurm != nil || len(j.Awaits) != 1 {
		t.Errorf("the returned job is %v, want it to wait for the first job", j)
	}
	if open := w.s.OpenAttempts(""); len(open) > 0 {
		t.Errorf("the open attempts are %v, want none", open)
	}
}

// A site sees the dependencies of a job only if the job has ForSlurm.
func TestRowKeepsDependencyWhenArrayEnds(t *testing.T) {
	id := "s" + strings.Repeat("0", 26)
	source, row := createJob(1), createJob(2)
	row.Row = &command.RowOfSweep{Name: "1"}
	row.After = &command.After{All: []*command.After_Condition{{Any: []*command.Dependency{{Kind: "afterok", Source: source.Id}}}}}

	for _, situation := range []string{"before the hand-over", "and the site holds the row", "and the site returns the row"} {
		t.Run(situation, func(t *testing.T) {
			w := newTestStore(t).setUp()
			w.ok(&command.FeatureLevel{Level: command.LevelFifthRelease})
			w.ok(source)
			w.ok(&command.SaveSweep{
				Id: id, Owner: row.Owner, Name: "scan", Generation: 1, Rows: 1, SlurmArray: true,
				Plan:       &command.File{Sha256: strings.Repeat("a", 64), Size: 1},
				Definition: row.Definition, Version: row.Version, Digest: row.Digest,
			})
			w.ok(&command.StartRows{Id: id, Revision: 1, Jobs: []*command.CreateJob{row}})
			handOver := &command.ResolveJob{Id: row.Id, ReadVersion: w.phase(row.Id, "QUEUED").Version, ReadUs: 1, LeftToSlurm: row.After}

			phase := "QUEUED"
			if situation == "before the hand-over" {
				w.ok(&command.ChangeSweep{Id: id, NoSlurmArray: "it is too large"})
				w.ok(handOver)
			} else {
				w.ok(handOver)
				w.ok(grant(2, 1))
				isHeld := situation == "and the site holds the row"
				w.ok(&command.ReturnLease{Job: row.Id, Epoch: 1, Site: w.phase(row.Id, phase).Site, ArrayRefused: true, Hold: isHeld})
				if isHeld {
					phase = "HELD"
				}
			}

			j := w.phase(row.Id, phase)
			waitsHere := j.Waiting && !j.ForSlurm
			waitsInSlurm := j.ForSlurm && j.LeftToSlurm != nil
			if !waitsHere && !waitsInSlurm {
				t.Errorf("the row is %v, want it to wait for its source, either here or in Slurm", j)
			}
		})
	}
}
