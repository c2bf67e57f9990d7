package agent

import (
	"context"
	"net/http"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"consort/agent/agenttest"
	"consort/agent/batch"
	"consort/shared/siteapi"
)

func (w *world) recall(ref siteapi.AttemptRef) {
	w.c.Change(ref, func(j *agenttest.Job) { j.Recalled = true })
}

func (w *world) waitReturned(ref siteapi.AttemptRef) {
	w.t.Helper()
	j := w.c.Wait(ref, "the end of the attempt", func(j agenttest.Job) bool { return j.EndReported })
	if j.Returned == "" {
		w.t.Fatalf("the recalled attempt ended as %s %q, want its lease returned", j.Phase, j.Message)
	}
	w.c.Wait(ref, "the removal of its folder", func(agenttest.Job) bool { return !exists(w.state("attempts", folder(ref))) })
}

// refuse lets the requests fail whose path contains part, and counts them.
func (w *world) refuse(part string) *atomic.Int32 {
	refused := new(atomic.Int32)
	w.c.SetFault(func(r *http.Request) agenttest.Fault {
		if !strings.Contains(r.URL.Path, part) {
			return agenttest.None
		}
		refused.Add(1)
		return agenttest.Refuse
	})
	return refused
}

func TestRecallBeforeSubmit(t *testing.T) {
	w := newWorld(t)
	w.refuse("/content/")
	lease, started := w.c.CountingLease(agenttest.Hello)
	ref := w.c.Queue(lease)
	w.recall(ref)

	w.start()
	w.waitReturned(ref)
	if n := started(); n != 0 {
		t.Errorf("the code was started %d times, want never", n)
	}
}

// TestRecallAfterUnseenStart: the code starts while the agent still waits for the answer to its submit.
func TestRecallAfterUnseenStart(t *testing.T) {
	w := newWorld(t)
	answer := make(chan struct{})
	w.observeSubmits(func(ctx context.Context, system batch.System, spec batch.Spec) batch.Result {
		result := system.Submit(ctx, spec)
		select {
		case <-answer:
		case <-ctx.Done():
		}
		return result
	})
	lease, started, release := w.gate("", agenttest.Hello)
	ref := w.c.Queue(lease)
	w.start()
	w.c.Wait(ref, "the start of the code", func(agenttest.Job) bool { return started() > 0 })

	w.recall(ref)
	// Only the recall can end the wait for the answer.
	w.c.Wait(ref, "the report of the start", func(j agenttest.Job) bool { return j.Reported == "running" })
	close(answer)
	release()

	if j := w.c.WaitPhase(ref, "COMPLETED"); j.Returned != "" || started() != 1 {
		t.Errorf("returned as %q after %d starts, want no return and one start", j.Returned, started())
	}
}

// TestRecallOutlastsRestart: neither a restart nor a withdrawn recall lets a late batch job start the code.
func TestRecallOutlastsRestart(t *testing.T) {
	for name, lost := range map[string][]string{"with the journal": nil, "without the journal": {"journal"}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			var wrapper atomic.Pointer[string]
			w.observeSubmits(func(_ context.Context, _ batch.System, spec batch.Spec) batch.Result {
				wrapper.Store(&spec.Wrapper)
				return batch.Result{ID: "17"} // the test starts this job
			})
			returns := w.refuse("/return")
			lease, started := w.c.CountingLease(agenttest.Hello)
			ref := w.c.Queue(lease)
			stop := w.start()
			w.c.Wait(ref, "the submit", func(j agenttest.Job) bool { return j.Reported == "submitted" })

			w.recall(ref)
			w.c.Wait(ref, "a try to return the lease", func(agenttest.Job) bool { return returns.Load() > 0 })
			stop()
			w.lose(lost...)
			w.c.Change(ref, func(j *agenttest.Job) { j.Recalled = false })

			returns = w.refuse("/return")
			w.start()
			w.c.Wait(ref, "the next agent's try", func(agenttest.Job) bool { return returns.Load() > 0 })
			late := exec.Command("/bin/sh", *wrapper.Load())
			out, err := late.CombinedOutput()
			if late.ProcessState.ExitCode() != 75 || started() != 0 {
				t.Errorf("the late wrapper: %v, %s, %d starts; want the exit code 75 and no start", err, out, started())
			}

			w.c.SetFault(nil)
			w.waitReturned(ref)
		})
	}
}

// TestMoveAndReturn: a job that waits is reported, moves away with its reason, and can come back.
func TestMoveAndReturn(t *testing.T) {
	w := newWorld(t)
	w.observeSubmits(func(ctx context.Context, system batch.System, spec batch.Spec) batch.Result {
		if spec.Epoch == 1 {
			return batch.Result{ID: "17"} // it never starts
		}
		return system.Submit(ctx, spec)
	})
	lease, started := w.c.CountingLease(agenttest.Hello)
	ref := w.c.Queue(lease)
	w.c.Change(ref, func(j *agenttest.Job) { j.Moving = true })
	w.start()

	w.waitReturned(ref)
	j := w.c.WaitPhase(ref, "QUEUED")
	if !j.Moved || !strings.HasPrefix(j.Returned, "the job waited ") || started() != 0 {
		t.Errorf("returned as %q, moved: %v, %d starts; want a move with the wait, and no start", j.Returned, j.Moved, started())
	}

	lease.Epoch = 2
	lease.NeverRan = true
	back := w.c.Queue(lease)
	w.c.WaitPhase(back, "COMPLETED")
	w.c.Wait(back, "a poll with one start and no waiting job", func(agenttest.Job) bool {
		polls := w.c.Polls()
		queue := polls[len(polls)-1].Queues[0]
		return queue.StartCount == 1 && queue.Waiting == 0
	})
}
