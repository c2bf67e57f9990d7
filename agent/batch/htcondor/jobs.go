package htcondor

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"consort/agent/batch"
)

// attributes returns the names of the fields of a struct, for the option -attributes.
func attributes[Ad any]() string {
	var names []string
	for _, f := range reflect.VisibleFields(reflect.TypeFor[Ad]()) {
		names = append(names, f.Name)
	}
	return strings.Join(names, ",")
}

// ad is a job or a slot.
type ad interface {
	// isComplete reports whether it has the attributes that HTCondor always sets.
	isComplete() bool
}

// parseAds reads the output of a command with the option -json. For an empty list, some commands print nothing.
func parseAds[Ad ad](command, out string) ([]Ad, error) {
	if strings.TrimSpace(out) == "" {
		return nil, nil
	}
	var ads []Ad
	err := json.Unmarshal([]byte(out), &ads)
	if err != nil || slices.ContainsFunc(ads, func(a Ad) bool { return !a.isComplete() }) {
		return nil, &batch.UnreadableError{
			Command: command, Output: out, Supported: "HTCondor with the JSON format of version 23",
		}
	}
	return ads, nil
}

// job has attributes of a job, by HTCondor's names. Times are in seconds since 1970.
type job struct {
	ClusterID, ProcID int
	JobBatchName      string
	ConsortIndex      int

	JobStatus, NumJobStarts                   int
	JobCurrentStartDate, EnteredCurrentStatus int64
	RemoteHost, LastRemoteHost                string // such as slot1@node7

	HoldReasonCode, LastHoldReasonCode int
	HoldReason, LastHoldReason         string
	RemoveReason, LastRejMatchReason   string

	ExitBySignal                bool
	ExitCode, ExitSignal        int
	RemoteUserCPU, RemoteSysCPU float64
	ResidentSetSize             int64 // KiB
}

// Values of JobStatus. With all others, the job is on a machine and is not suspended.
const (
	idle      = 1
	removed   = 3
	completed = 4
	held      = 5
	suspended = 7
)

// Values of HoldReasonCode. All others are failures.
const (
	heldByUser     = 1
	heldByWallTime = 3 // by periodic_hold of the submit description
	heldAtSubmit   = 15
	heldForMemory  = 34
)

func (j job) isComplete() bool { return j.ClusterID > 0 && j.JobStatus > 0 }

func (j job) ref() batch.Ref {
	return batch.Ref{ID: fmt.Sprintf("%d.%d", j.ClusterID, j.ProcID), Name: j.JobBatchName, Index: j.ConsortIndex}
}

func (j job) node() string {
	slot := cmp.Or(j.RemoteHost, j.LastRemoteHost)
	return slot[strings.LastIndex(slot, "@")+1:]
}

func (j job) start() time.Time {
	if j.JobCurrentStartDate == 0 {
		return time.Time{}
	}
	return time.Unix(j.JobCurrentStartDate, 0)
}

// interrupted is the expression for a job that has lost its machine. HTCondor would run it again, or hold it for ever.
const interrupted = "(JobStatus == 1 || JobStatus == 5) && (NumJobStarts > 0 || HoldReasonCode =?= 3)"

// isInterrupted computes the expression interrupted. HTCondor does that only from time to time.
func (j job) isInterrupted() bool {
	return (j.JobStatus == idle || j.JobStatus == held) && (j.NumJobStarts > 0 || j.HoldReasonCode == heldByWallTime)
}

func (j job) status() batch.Status {
	s := batch.Status{Ref: j.ref(), State: batch.Running, Node: j.node(), Start: j.start()}
	switch {
	case j.JobStatus == completed:
		s.State, s.Cause = batch.Ended, batch.Exited
	case j.JobStatus == removed || j.isInterrupted(): // its processes may still run
		s.State = batch.Ending
		s.Cause, s.Reason = j.cause()
	case j.JobStatus == idle:
		reason := strings.Replace(strings.TrimSpace(j.LastRejMatchReason), "no match found", "no free machine accepts it", 1)
		return batch.Status{Ref: s.Ref, State: batch.Queued, Reason: reason}
	case j.JobStatus == held && (j.HoldReasonCode == heldByUser || j.HoldReasonCode == heldAtSubmit):
		return batch.Status{Ref: s.Ref, State: batch.Held, Reason: j.HoldReason}
	case j.JobStatus == held:
		return batch.Status{Ref: s.Ref, State: batch.Stuck, Reason: j.HoldReason}
	case j.JobStatus == suspended:
		s.State = batch.Suspended
	}
	return s
}

// cause returns why a job has ended or was interrupted.
func (j job) cause() (cause batch.Cause, reason string) {
	switch {
	case j.JobStatus == completed:
		return batch.Exited, ""
	case strings.Contains(j.RemoveReason, "(by user "):
		return batch.Cancelled, j.RemoveReason
	case j.JobStatus == removed && !strings.Contains(j.RemoveReason, "job attribute PeriodicRemove"):
		return batch.Unknown, j.RemoveReason // a rule of the pool
	}

	reason = cmp.Or(j.HoldReason, j.LastHoldReason)
	switch cmp.Or(j.HoldReasonCode, j.LastHoldReasonCode) {
	case 0, heldByUser, heldAtSubmit:
		return batch.Preempted, "HTCondor evicted it from its machine"
	case heldByWallTime:
		return batch.OverRunLimit, ""
	case heldForMemory:
		return batch.OutOfMemory, reason
	}
	return batch.Unknown, reason
}

// record returns how a job of the history has ended.
func (j job) record() batch.Record {
	r := batch.Record{
		Ended: true, ID: j.ref().ID, Node: j.node(), Start: j.start(), End: time.Unix(j.EnteredCurrentStatus, 0),
		CPUSeconds: j.RemoteUserCPU + j.RemoteSysCPU, MaxRSSBytes: j.ResidentSetSize << 10,
	}
	r.Cause, r.Reason = j.cause()
	if r.Cause == batch.Exited && j.ExitBySignal {
		r.Signal = j.ExitSignal
	} else if r.Cause == batch.Exited {
		r.ExitCode = j.ExitCode
	}
	return r
}
