package worldtest

import (
	"testing"

	"consort/agent/batch/slurm/slurmtest"
	"consort/agent/journal"
	"consort/shared/testenv"
	"consort/shared/uws"
)

// TestReleasedHandOver kills the agent of the current release while it takes a dependent job out of Slurm's queue for a
// retry. With today's programs, that job must run once.
func TestReleasedHandOver(t *testing.T) {
	t.Parallel()
	slurm := slurmtest.Start(t, slurmtest.Options{Nodes: 1, Cores: 16, NoAccounting: true})

	for _, c := range []struct {
		name, failpoint string
		isHeld          bool
	}{
		{"before the block", "agent-recall-before-block", false},
		{"blocked", "agent-recall-after-block", false},
		{"blocked and held", "agent-recall-after-block", true},
		{"cancelled", "agent-recall-before-return", false},
		{"returned", "agent-recall-after-return", false},
		{"returned and held", "agent-recall-after-return", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			testenv.SoakExcept(t, c.name, "blocked")
			t.Parallel()
			w := newTakeover(t, "withdrawn")
			w.slurm = slurm.For(t)
			w.continueHandOver(c.failpoint, c.isHeld)
		})
	}
}

func (w *takeover) continueHandOver(failpoint string, isHeld bool) {
	w.addDesk()
	w.startAgentOf(w.patchedAgent, failpoint)
	w.submit("consort sbatch --name retried --array=1-2 task.sh")
	w.wantRow("retried", "1", uws.Error)
	w.id = w.sh("consort sbatch --parsable --mem=100M -d afterany:retried --wrap 'echo follower >>ran'")
	eventually(w, "the follower is in Slurm's queue", func() error { return w.checkJob(w.id, `"batchId":`) })
	if isHeld {
		w.sh("scontrol uhold " + w.batchID(w.id))
	}

	w.sh("touch mended; consort sweep retry retried")
	w.upgradeAfter(crash{failpoint: failpoint, stage: journal.Submitted}, 1)
	w.wantRow("retried", "1", uws.Completed)
	w.wantPrinted("touch ran; cat ran", "")

	w.open("retried")
	if isHeld {
		w.wantRow("retried", "2", uws.Completed)
		const held = `squeue -h -o '%i %r %Z' | awk -v dir="$PWD" '$2 == "JobHeldUser" && $3 == dir { print $1 }'`
		w.waitPrinted(held+" | wc -l", "1")
		w.wantPrinted("cat ran; scontrol release $("+held+")", "")
	}
	w.wantPhase(w.id, uws.Completed)
	w.wantPrinted("cat ran", "follower")
}
