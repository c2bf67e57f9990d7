package oar

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/program"
)

// number is a number in OAR's JSON, where it can also be in quotes. Anything else is 0.
type number int64

func (n *number) UnmarshalJSON(data []byte) error {
	value, _ := strconv.ParseUint(strings.Trim(string(data), `"`), 10, 32)
	*n = number(value)
	return nil
}

func (n number) time() time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.Unix(int64(n), 0).UTC()
}

func unreadable(command, out string) error {
	return &batch.UnreadableError{Command: command, Output: out, Supported: "OAR 2.5, but not OAR 3"}
}

// decode returns the values of the JSON object that a command printed.
func decode[T any](command, out string) ([]T, error) {
	if out == "" { // there are no jobs
		return nil, nil
	}
	var byID map[string]T
	if err := json.Unmarshal([]byte(out), &byID); err != nil {
		return nil, unreadable(command, out)
	}
	return slices.Collect(maps.Values(byID)), nil
}

// job is a job in the output of oarstat.
type job struct {
	ID      number   `json:"Job_Id"`
	Index   number   `json:"array_index"` // 1 for a single job, too
	Name    string   `json:"name"`
	State   string   `json:"state"`
	Message string   `json:"message"`
	Nodes   []string `json:"assigned_network_address"`
	Start   number   `json:"startTime"`

	// Only with --full.
	Stop   number  `json:"stopTime"`
	Status *number `json:"exit_code"` // as wait(2) returns it
	Events []event `json:"events"`
}

type event struct {
	Type        string `json:"type"`
	Description string `json:"description"`
}

// parseJobs returns the jobs that can be of an agent, in the order of their submits.
func parseJobs(out string) ([]job, error) {
	jobs, err := decode[job]("oarstat", out)
	if slices.ContainsFunc(jobs, func(j job) bool { return j.ID == 0 || j.State == "" }) { // OAR 3 has other keys
		return nil, unreadable("oarstat", out)
	}
	slices.SortFunc(jobs, func(a, b job) int { return cmp.Compare(a.ID, b.ID) })
	return slices.DeleteFunc(jobs, func(j job) bool { return !batch.ValidName(j.Name) }), err
}

// states are OAR's states. Others are those of a job which may run, such as Launching. If a job counted as waiting
// after its wrapper has started, the Tracker would take it for a requeued one.
var states = map[string]batch.State{
	"Waiting": batch.Queued, "toLaunch": batch.Queued, "toAckReservation": batch.Queued,
	"Hold": batch.Held, "Suspended": batch.Suspended, "Resuming": batch.Suspended,
	"Finishing": batch.Ending, "toError": batch.Ending, "Terminated": batch.Ended, "Error": batch.Ended,
}

func (j job) status() batch.Status {
	s := batch.Status{Ref: batch.Ref{ID: fmt.Sprint(j.ID), Name: j.Name}, State: cmp.Or(states[j.State], batch.Running)}
	if batch.IsArrayName(j.Name) {
		s.Index = int(j.Index)
	}
	switch {
	case s.State == batch.Held:
		s.Reason = "it is held in the queue"
	case s.State == batch.Queued:
		if !strings.HasPrefix(j.Message, "R=") { // otherwise it only repeats the request
			s.Reason = j.Message
		}
	case len(j.Nodes) > 0:
		s.Node, s.Start = j.Nodes[0], j.Start.time()
	}
	return s
}

func (j job) has(eventType string) bool {
	return slices.ContainsFunc(j.Events, func(e event) bool { return e.Type == eventType })
}

// isDeletedBySite reports whether an administrator or OAR itself has deleted the running job.
func (j job) isDeletedBySite() bool {
	return j.record().Cause == batch.Cancelled && len(j.Nodes) > 0 && slices.ContainsFunc(j.Events, func(e event) bool {
		return strings.HasPrefix(e.Description, "User root ") || strings.HasPrefix(e.Description, "User oar ")
	})
}

// causes are the events that explain the state Error. The first match counts, because OAR ends a job at its wall time
// by the same request as a person does.
var causes = []struct {
	event string
	cause batch.Cause
}{
	{"WALLTIME", batch.OverRunLimit},
	{"BESTEFFORT_KILL", batch.Preempted},
	{"PING_CHECKER_NODE_SUSPECTED", batch.NodeFailed},
	{"FRAG_JOB_REQUEST", batch.Cancelled},
	{"WORKING_DIRECTORY", batch.Unknown},
	{"OUTPUT_FILES", batch.Unknown},
}

func (j job) record() batch.Record {
	s := j.status()
	r := batch.Record{ID: s.ID, Node: s.Node, Start: s.Start}
	if s.State != batch.Ended {
		return r
	}

	r.Ended, r.End, r.Cause = true, j.Stop.time(), batch.Unknown
	if j.State == "Terminated" && j.Status != nil {
		r.Cause, r.ExitCode, r.Signal = batch.Exited, int(*j.Status>>8&255), int(*j.Status&127)
		return r
	}
	for _, c := range causes {
		if j.has(c.event) {
			r.Cause, r.Reason = c.cause, c.event
			break
		}
	}
	if r.Cause == batch.Cancelled {
		r.Reason = ""
	}
	return r
}

// entries returns the records of jobs. If a node cannot start a job, OAR submits a copy with the same name. The end of
// the original is then not the end of the attempt.
func entries(jobs []job, resources []resource) (list []program.Entry) {
	for _, j := range jobs {
		r := j.record()
		isLost := func(core resource) bool { return core.Node == r.Node && core.State != "Alive" }
		if j.isDeletedBySite() && slices.ContainsFunc(resources, isLost) {
			r.Cause = batch.NodeFailed
		}
		if !j.has("RESUBMIT_JOB_AUTOMATICALLY") {
			list = append(list, program.Entry{Ref: j.status().Ref, Record: r})
		}
	}
	return list
}

// resource is a line of OAR's table of resources. One of the type default is a core.
type resource struct {
	Node      string `json:"network_address"`
	Type      string `json:"type"`
	State     string `json:"state"`
	Drain     string `json:"drain"`
	WakeUntil number `json:"available_upto"`
	Jobs      any    `json:"jobs"` // missing on a free core

	// The memory of the node, if the site has one of these properties.
	MemNode number `json:"memnode"` // in MB
	Mem     number `json:"mem"`     // in GB, rounded up, as oar_resources_init sets it
}

// memory returns the memory of the node in bytes, or 0 if it is not known.
func (r resource) memory() int64 {
	const maxGB = 8 << 10 // a greater number has another unit
	if r.MemNode == 0 && r.Mem > 0 && r.Mem < maxGB {
		return int64(r.Mem-1) << 30
	}
	return int64(r.MemNode) << 20
}

// isOperating reports whether the resource is a core that runs jobs, perhaps after OAR has switched its node on.
func (r resource) isOperating() bool {
	const never = 1<<31 - 1 // the default: OAR does not switch the node on or off
	sleeps := strings.HasPrefix(r.State, "Absent") && r.WakeUntil != never && r.WakeUntil.time().After(time.Now())
	return r.Type == "default" && r.Drain != "YES" && (r.State == "Alive" || sleeps)
}

// partition adds up the output of oarnodes. A job can get any node, so each core counts with the smallest share of
// memory that a core has.
func partition(list []resource) batch.Partition {
	cores, memory := map[string]int{}, map[string]int64{}
	for _, r := range list {
		if r.isOperating() {
			cores[r.Node]++
			memory[r.Node] = r.memory()
		}
	}

	p := batch.Partition{Name: "default", Nodes: len(cores)}
	if p.Nodes == 0 {
		p.Unavailable = "no node is in operation"
		return p
	}
	var shares []int64
	for node, n := range cores {
		p.Cores, p.NodeCores = p.Cores+n, max(p.NodeCores, n)
		shares = append(shares, memory[node]/int64(n))
	}
	share := slices.Min(shares)
	p.MemoryBytes, p.NodeMemory = share*int64(p.Cores), share*int64(p.NodeCores)
	for _, n := range cores {
		p.CountNode(n, 0, share*int64(n))
	}
	return p
}
