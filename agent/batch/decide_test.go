package batch

import (
	"testing"
	"time"
)

// TestDecide has what a real Slurm 22.05 and the wrapper show in each situation. Each row names the command that
// produced it. Slurm's words are already translated, see package slurm. A row holds as soon as the job has ended for
// Slurm, except where it must wait for the file exit.
func TestDecide(t *testing.T) {
	began := time.Unix(1800000000, 0)
	started := &Started{Job: "j1", Epoch: 1, ID: "17", Host: "n1"}
	exit := func(status int, cause Cause) *Exit {
		return &Exit{Started: *started, Status: status, Cause: cause, Start: began, End: began.Add(time.Minute)}
	}
	ended := func(cause Cause, reason string) Status {
		return Status{Ref: Ref{ID: "17"}, State: Ended, Cause: cause, Reason: reason, Start: began}
	}

	for _, c := range []struct {
		situation, command string
		seen               evidence
		state              State
		cause              Cause
		code, signal       int
		mustWait           bool // for the file exit, until fileDelay
	}{
		{situation: "success", command: "exit 0",
			seen: evidence{status: ended(Exited, ""), started: started, exit: exit(0, Exited)}, cause: Exited},
		{situation: "failure", command: "exit 3",
			seen:  evidence{status: ended(Exited, "NonZeroExitCode"), started: started, exit: exit(3, Exited)},
			cause: Exited, code: 3},
		{situation: "killed code", command: "kill -9 $$",
			seen:  evidence{status: ended(Exited, "NonZeroExitCode"), started: started, exit: exit(137, Exited)},
			cause: Exited, signal: 9},
		{situation: "killed code, before the queue knows", command: "kill -9 $$",
			seen:  evidence{status: Status{State: Running}, started: started, exit: exit(137, Exited), exitFor: 1},
			state: Ending},
		{situation: "killed code, and nothing else is ever known", command: "kill -9 SLURMD $$",
			seen:  evidence{status: Status{State: Running}, started: started, exit: exit(137, Exited), exitFor: time.Hour},
			cause: Exited, signal: 9},
		{situation: "crashed code, before the queue knows", command: "kill -SEGV $$",
			seen:  evidence{status: Status{State: Running}, started: started, exit: exit(139, Exited)},
			cause: Exited, signal: 11},
		{situation: "killed wrapper", command: "kill -9 $PPID",
			seen: evidence{status: ended(Unknown, "JobLaunchFailure"), started: started}, cause: Unknown, mustWait: true},
		{situation: "exit file before the queue knows", command: "exit 0",
			seen:  evidence{status: Status{State: Running}, started: started, exit: exit(0, Exited)},
			cause: Exited},

		{situation: "cancelled by somebody else, the code ends", command: "scancel 17",
			seen: evidence{status: ended(Cancelled, ""), started: started, exit: exit(143, Cancelled)}, cause: Cancelled},
		{situation: "the same, before the queue knows", command: "scancel 17",
			seen:  evidence{status: Status{State: Ending}, started: started, exit: exit(143, Cancelled), exitFor: 1},
			state: Ending},
		{situation: "the same, and nothing else is ever known", command: "scancel 17; kill -STOP SLURMCTLD",
			seen:  evidence{status: Status{State: Running}, started: started, exit: exit(143, Cancelled), exitFor: time.Hour},
			cause: Unknown},
		{situation: "cancelled by somebody else, the code ignores TERM", command: "trap '' TERM; scancel 17",
			seen: evidence{status: ended(Cancelled, ""), started: started}, cause: Cancelled, mustWait: true},
		{situation: "cancelled in the queue", command: "scancel 17",
			seen:  evidence{status: Status{State: Ended, Cause: Cancelled, Reason: "BeginTime"}},
			cause: Cancelled},
		{situation: "cancelled by the agent", command: "scancel 17",
			seen: evidence{status: ended(Cancelled, ""), started: started, cancelled: true}, cause: Cancelled},
		{situation: "cancelled by the agent, but it had ended", command: "exit 0; scancel 17",
			seen: evidence{status: ended(Exited, ""), started: started, exit: exit(0, Exited), cancelled: true}, cause: Exited},

		{situation: "run limit", command: "sleep 60, with a run limit of 10 s",
			seen:  evidence{status: ended(Exited, "NonZeroExitCode"), started: started, exit: exit(143, OverRunLimit)},
			cause: OverRunLimit},
		{situation: "wall time", command: "sbatch -t 1, sleep 300",
			seen:  evidence{status: ended(OverRunLimit, "TimeLimit"), started: started, exit: exit(143, Cancelled)},
			cause: OverRunLimit},
		{situation: "wall time, the code ignores TERM", command: "sbatch -t 1, trap '' TERM",
			seen:  evidence{status: ended(OverRunLimit, "TimeLimit"), started: started},
			cause: OverRunLimit, mustWait: true},
		{situation: "wall time, but the job was suspended", command: "qsub -l h_rt=25; qmod -sj 17",
			seen:  evidence{record: Record{Ended: true, Cause: OverRunLimit}, started: started, suspended: true},
			cause: Preempted, mustWait: true},
		{situation: "a child needs too much memory", command: "tail /dev/zero; exit 0",
			seen:  evidence{status: ended(OutOfMemory, "OutOfMemory"), started: started, exit: exit(0, OutOfMemory)},
			cause: OutOfMemory},

		{situation: "preempted", command: "sbatch -p high",
			seen: evidence{status: ended(Preempted, ""), started: started, exit: exit(143, Cancelled)}, cause: Preempted},
		{situation: "queued again", command: "scontrol update job=17 requeue=1; scontrol requeue 17",
			seen: evidence{status: Status{State: Queued, Reason: "BeginTime"}, started: started, requeued: true}, state: Queued},
		{situation: "queued again, then cancelled by the agent", command: "the same; scancel 17",
			seen: evidence{status: ended(Cancelled, ""), started: started, requeued: true}, cause: Preempted},
		{situation: "node lost", command: "kill -9 SLURMD and all processes of the job",
			seen: evidence{status: ended(NodeFailed, "NodeDown"), started: started}, cause: NodeFailed, mustWait: true},
		{situation: "only slurmd lost, the code ends later", command: "kill -9 SLURMD",
			seen:  evidence{status: ended(NodeFailed, "NodeDown"), started: started, exit: exit(0, Exited)},
			cause: Exited},

		{situation: "evicted and started again", command: "kill -9 SCHEDD; condor_vacate_job 17", cause: Preempted,
			seen: evidence{record: Record{Ended: true, Cause: Exited, ExitCode: 75}, started: started, exit: exit(143, Cancelled)}},
		{situation: "evicted, the code before the wrapper", command: "condor_vacate_job -fast 17", cause: Preempted,
			seen: evidence{status: Status{State: Ending, Cause: Preempted}, started: started, exit: exit(137, Exited)}},
		{situation: "gone without a trace, so it does not run", command: "qdel 17", state: Queued},

		{situation: "held", command: "scontrol hold 17",
			seen: evidence{status: Status{State: Held, Reason: "JobHeldUser"}}, state: Held},
		{situation: "suspended", command: "scontrol suspend 17",
			seen: evidence{status: Status{State: Suspended}, started: started}, state: Suspended},
		{situation: "started since the last answer", command: "sbatch",
			seen: evidence{status: Status{State: Queued, Reason: "Priority"}, started: started}, state: Running},
		{situation: "never possible", command: "sbatch -N 5, EnforcePartLimits=NO",
			seen:  evidence{status: Status{State: Ended, Cause: Cancelled}, neverRuns: "PartitionNodeLimit"},
			cause: NeverStarts},
		{situation: "never possible, and the accounting has the agent's cancel", command: "condor_submit, error=/missing/log",
			seen:  evidence{record: Record{Ended: true, Cause: Cancelled}, neverRuns: "Failed to open", goneFor: 1},
			cause: NeverStarts},

		{situation: "forgotten by the queue, known to the accounting", command: "sbatch, MinJobAge=5",
			seen:  evidence{started: started, record: Record{Ended: true, Cause: NodeFailed, Start: began}},
			cause: NodeFailed, mustWait: true},
	} {
		t.Run(c.situation, func(t *testing.T) {
			e := c.seen
			e.queryGap, e.fileDelay, e.maxMissing = 10*time.Second, time.Minute, 10*time.Minute
			if v := decide(e); (v.State == Ended) != v.Record.Ended {
				t.Errorf("before a look for the files: %+v, want the state ended only together with a record", v)
			}
			if e.status.State == Ended || e.status.State == "" {
				e.goneFor = 1
			}
			if c.mustWait {
				if v := decide(e); v.State != Ending || v.Record.Ended {
					t.Errorf("at once: %+v", v)
				}
				e.goneFor = e.fileDelay
			}
			if c.cause != "" {
				c.state = Ended
			}

			v := decide(e)
			r := v.Record
			if v.State != c.state || r.Ended != (c.cause != "") || r.Cause != c.cause || r.ExitCode != c.code || r.Signal != c.signal {
				t.Errorf("%s: %+v", c.command, v)
			}
		})
	}
}
