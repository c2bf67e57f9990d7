package pbs

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/batch"
	"consort/shared/lazyregexp"
)

// attributes describe a job, a queue, a node or the server.
type attributes map[string]string

// title is the key for the name or id in the first line.
const title = ""

// parseAttributes reads the output of qstat -f and pbsnodes. Each object has a line with its name, and then indented
// lines "key = value". qstat continues a long value in lines that begin with a tab. Slurm's qstat begins all with a
// tab.
func parseAttributes(out string) (list []attributes) {
	if strings.Contains(out, "\n    ") {
		out = strings.ReplaceAll(out, "\n\t", "")
	}
	isBetween := true // a value can have a line feed, so only an empty line ends an object
	for line := range strings.Lines(out) {
		words := strings.Fields(line)
		key, value, isAttribute := strings.Cut(strings.TrimSpace(line), " = ")
		switch {
		case len(words) == 0:
			isBetween = true
		case isBetween || strings.HasPrefix(line, "Job Id:"):
			list, isBetween = append(list, attributes{title: words[len(words)-1]}), false
		case isAttribute && strings.HasPrefix(value, "["): // a limit can have a line for each user or group
			list[len(list)-1][key] += value
		case isAttribute:
			list[len(list)-1][key] = value
		}
	}
	return list
}

func unreadable(command, out string) error {
	const supported = "OpenPBS, and PBS Professional from version 13"
	return &batch.UnreadableError{Command: command, Output: out, Supported: supported}
}

// checkReadable returns an error if a command has printed something, but no object with all the keys.
func checkReadable(command, out string, keys ...string) error {
	list := parseAttributes(out)
	hasKeys := func(a attributes) bool {
		return !slices.ContainsFunc(keys, func(key string) bool { return a[key] == "" })
	}
	if len(list) > 0 && !slices.ContainsFunc(list, hasKeys) {
		return unreadable(command, out)
	}
	return nil
}

var (
	tableRule = lazyregexp.New(`(?m)^---[- ]*$`)
	tableRow  = lazyregexp.New(`(?m)^[0-9]+[.\s\[]`)
)

// checkTable returns an error unless the output of qstat -u is empty, only the head of a table, or has rows of jobs.
func checkTable(out string) error {
	parts := tableRule.Split(out, 2)
	if rows := parts[len(parts)-1]; strings.TrimSpace(rows) != "" && !tableRow.MatchString(rows) {
		return unreadable("qstat", out)
	}
	return nil
}

var listedID = lazyregexp.New(`(?m)^([0-9]+)[.\s]`)

// listedIDs returns the numbers of the jobs in the output of qstat -u or qselect.
func listedIDs(out string) (ids []string) {
	for _, m := range listedID.FindAllStringSubmatch(out, -1) {
		ids = append(ids, m[1])
	}
	return ids
}

// job is a job in the output of qstat -f.
type job attributes

// parseJobs returns the jobs that can be of an agent.
func parseJobs(out string) (jobs []job) {
	for _, a := range parseAttributes(out) {
		a[title], _, _ = strings.Cut(a[title], ".")
		if idPattern.MatchString(a[title]) && batch.ValidName(a["Job_Name"]) {
			jobs = append(jobs, job(a))
		}
	}
	return jobs
}

// states are the letters of job_state. An unknown one is that of a job which may run.
var states = map[string]batch.State{
	"Q": batch.Queued, "W": batch.Queued, "T": batch.Queued, "H": batch.Held, "S": batch.Suspended, "U": batch.Suspended,
	"E": batch.Ending, "F": batch.Ended, "C": batch.Ended,
}

// stuckComment are comments of jobs that wait until a person changes the job or the site.
var stuckComment = lazyregexp.New(`^Can Never Run|too many failed attempts`)

func (j job) status() batch.Status {
	s := batch.Status{Ref: batch.Ref{ID: j[title], Name: j["Job_Name"]}}
	s.State = cmp.Or(states[j["job_state"]], batch.Running)
	switch s.State {
	case batch.Queued, batch.Held:
		s.Reason = strings.TrimPrefix(j["comment"], "Not Running: ")
		if stuckComment.MatchString(s.Reason) {
			s.State = batch.Stuck
		}
		return s
	case batch.Running, batch.Suspended:
		s.Ran = parseDuration(j["resources_used.walltime"])
	}
	s.Node, _, _ = strings.Cut(j["exec_host"], "/")
	s.Start = parseTime(j["stime"])
	return s
}

// causes are the values of Exit_status by which PBS reports its own reasons.
var causes = map[int]batch.Cause{
	-4: batch.NodeFailed, -14: batch.NodeFailed, -20: batch.NodeFailed,
	-26: batch.OutOfMemory, -27: batch.OutOfMemory, -28: batch.OverRunLimit, -29: batch.OverRunLimit,
}

const (
	signalBase = 256  // a greater Exit_status is this plus the number of a signal
	deleted    = "91" // the substate of a job after qdel
)

// preempted are comments of preempted jobs. With preempt_order = D, the scheduler deletes a job as a person would.
var preempted = lazyregexp.New(`(?i:preempt)|terminated by Scheduler@`)

func (j job) record() batch.Record {
	s := j.status()
	r := batch.Record{ID: s.ID, Node: s.Node, Start: s.Start}
	if s.State != batch.Ended {
		return r
	}
	r.Ended, r.End, r.Reason = true, parseTime(cmp.Or(j["obittime"], j["mtime"])), j["comment"]
	r.CPUSeconds, r.MaxRSSBytes = parseDuration(j["resources_used.cput"]).Seconds(), parseSize(j["resources_used.mem"])

	status, err := strconv.Atoi(j["Exit_status"])
	wall := parseDuration(j["Resource_List.walltime"])
	switch {
	case status < 0:
		r.Cause = cmp.Or(causes[status], batch.Unknown)
	case status > 128 && wall > 0 && parseDuration(j["resources_used.walltime"]) >= wall: // older versions have no -29
		r.Cause = batch.OverRunLimit
	case preempted.MatchString(r.Reason):
		r.Cause = batch.Preempted
	case j["substate"] == deleted:
		r.Cause = batch.Cancelled
	case err != nil || status == signalBase:
		r.Cause = batch.Unknown
	case status > signalBase:
		r.Cause, r.Signal = batch.Exited, status-signalBase
	default:
		r.Cause, r.ExitCode = batch.Exited, status
	}
	return r
}

// parseTime returns zero for a missing time. qstat prints times in its own time zone, which is UTC.
func parseTime(text string) time.Time {
	t, _ := time.Parse(time.ANSIC, text)
	return t
}

var durationPattern = lazyregexp.New(`^([0-9]+):([0-9]{2}):([0-9]{2})$`)

// parseDuration reads HOURS:MINUTES:SECONDS. Anything else is 0.
func parseDuration(text string) time.Duration {
	m := durationPattern.FindStringSubmatch(text)
	if m == nil {
		return 0
	}
	d, _ := time.ParseDuration(m[1] + "h" + m[2] + "m" + m[3] + "s")
	return d
}

var sizePattern = lazyregexp.New(`^([0-9]+)([kmgt]?)b$`)

// parseSize reads a number of bytes, such as 3204kb. Anything else is 0.
func parseSize(text string) int64 {
	m := sizePattern.FindStringSubmatch(strings.ToLower(text))
	if m == nil {
		return 0
	}
	shift := 10 * strings.Index("_kmgt", m[2])
	n, _ := strconv.ParseUint(m[1], 10, 50-shift) // at most 1 PiB
	return int64(n << shift)
}

func parseCount(text string) int {
	n, _ := strconv.ParseUint(text, 10, 20)
	return int(n)
}

func isTrue(text string) bool { return text == "True" || text == "yes" }
