package gridengine

import (
	"encoding/xml"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
)

// listing is the output of qstat -xml. It has queue instances with the option -f.
type listing struct {
	XMLName   xml.Name    `xml:"job_info"`
	Running   []listedJob `xml:"queue_info>job_list"`
	Waiting   []listedJob `xml:"job_info>job_list"`
	Instances []instance  `xml:"queue_info>Queue-List"`
}

type listedJob struct {
	Number   string `xml:"JB_job_number"`
	Task     string `xml:"tasks"`
	Name     string `xml:"JB_name"`
	State    string `xml:"state"`
	Start    string `xml:"JAT_start_time"`
	Instance string `xml:"queue_name"`
	Requests []struct {
		Name  string `xml:"name,attr"`
		Value string `xml:",chardata"`
	} `xml:"hard_request"`

	isNodeSilent bool
}

// isLost reports whether the node of a job does not answer, although the job is deleted or its wall time is over. Grid
// Engine lists such a job until the node is back. Before that time, the code may still run well.
func (j listedJob) isLost(now time.Time) bool {
	isOver := parseState(j.State) == batch.Ending
	for _, r := range j.Requests {
		start, wall := parseTime(j.Start), parseWall(r.Value)
		isOver = isOver || r.Name == "h_rt" && wall > 0 && !start.IsZero() && now.Sub(start) > wall
	}
	return j.isNodeSilent && isOver
}

// jobs returns all jobs of the listing.
func (l listing) jobs() []listedJob {
	jobs := slices.Concat(l.Running, l.Waiting)
	for _, in := range l.Instances {
		for _, j := range in.Jobs {
			j.Instance, j.isNodeSilent = in.Name, strings.Contains(in.State, "u")
			jobs = append(jobs, j)
		}
	}
	return jobs
}

func parseListing(out string) (listing, error) {
	var l listing
	err := xml.Unmarshal([]byte(strings.ToValidUTF8(out, "?")), &l)
	if strings.Contains(out, "<comunication_error") { // qstat spells it so
		return listing{}, fmt.Errorf("%w: qstat reports a communication error", batch.ErrUnavailable)
	}

	jobs := l.jobs()
	isIncomplete := func(j listedJob) bool { return j.Number == "" || j.Name == "" || j.State == "" }
	if err != nil || len(jobs) < strings.Count(out, "<JB_job_number") || slices.ContainsFunc(jobs, isIncomplete) {
		return listing{}, &batch.UnreadableError{
			Command: "qstat", Output: out, Supported: "Grid Engine with the XML format of version 8.1",
		}
	}
	return l, nil
}

func parseQueue(out string, now time.Time) ([]batch.Status, error) {
	l, err := parseListing(out)
	var list []batch.Status
	for _, j := range l.jobs() {
		s := batch.Status{Ref: newRef(j.Number, j.Task, j.Name), State: parseState(j.State), Start: parseTime(j.Start)}
		_, s.Node, _ = strings.Cut(j.Instance, "@")
		if s.State == batch.Stuck {
			s.Reason = "it is in the error state " + j.State
		}
		if j.isNodeSilent { // the Tracker ends the job if that lasts
			s.Cause, s.Reason = batch.NodeFailed, "its node does not answer"
		}
		if j.isLost(now) {
			s.State = batch.Ended
		}
		list = append(list, s)
	}
	return list, err
}

// newRef returns a Ref with an id such as "17", or "17.3" for a task of an array.
func newRef(number, task, name string) batch.Ref {
	if index, err := strconv.Atoi(task); err == nil && index > 0 {
		return batch.Ref{ID: number + "." + task, Name: name, Index: index}
	}
	return batch.Ref{ID: number, Name: name}
}

func jobNumber(id string) string {
	number, _, _ := strings.Cut(id, ".")
	return number
}

// parseState reads letters such as hqw. A hold does not affect a job that runs already.
func parseState(letters string) batch.State {
	has := func(any string) bool { return strings.ContainsAny(letters, any) }
	switch {
	case has("d"):
		return batch.Ending
	case has("E"):
		return batch.Stuck
	case has("sST"):
		return batch.Suspended
	case !has("qw"):
		return batch.Running
	case has("h"):
		return batch.Held
	}
	return batch.Queued
}

var errorLine = lazyregexp.New(`(?m)^job_number: +(\d+)|^error reason +\d+: +(?:.*?\]: )?(?:error: )?(.*)`)

// parseErrors returns why jobs are in the error state, by job number, from the output of qstat -j.
func parseErrors(out string) map[string]string {
	reasons, number := map[string]string{}, ""
	for _, m := range errorLine.FindAllStringSubmatch(out, -1) {
		if m[1] != "" {
			number = m[1]
		} else {
			reasons[number] = m[2]
		}
	}
	return reasons
}

// parseFields reads lines of a name and a value.
func parseFields(text string) map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, " ")
		fields[name] = strings.TrimSpace(value)
	}
	return fields
}

// parseHistory reads the output of qacct -j.
func parseHistory(out string) (entries []program.Entry) {
	for block := range strings.SplitSeq(out, "=====\n") {
		f := parseFields(block)
		if f["jobnumber"] == "" || f["exit_status"] == "" {
			continue
		}
		ref := newRef(f["jobnumber"], f["taskid"], f["jobname"])
		r := batch.Record{
			Ended: true, ID: ref.ID, Node: f["hostname"], Start: parseTime(f["start_time"]), End: parseTime(f["end_time"]),
			CPUSeconds: parseAmount(f["cpu"]),
			// This is a number of KiB, also where qacct prints it like a number of bytes.
			MaxRSSBytes: int64(parseAmount(f["ru_maxrss"]) * 1024),
		}
		r.Cause, r.Reason = cause(f, r.End.Sub(r.Start))
		if r.Cause == batch.Exited {
			r.ExitCode = int(parseAmount(f["exit_status"]))
		}
		entries = append(entries, program.Entry{Ref: ref, Record: r})
	}
	return entries
}

// Values of the field failed; see sge_status(5).
const (
	notFailed     = 0
	unknownToNode = 22
	migrated      = 24
	rescheduled   = 25
	overLimit     = 37
	bySignal      = 100
)

var wallRequest = lazyregexp.New(`h_rt=(\d+)\b`)

// cause returns why a job ended, from the fields of its record.
func cause(f map[string]string, ran time.Duration) (cause batch.Cause, reason string) {
	failed := int(parseAmount(f["failed"]))
	isKilled := failed == bySignal && parseAmount(f["exit_status"]) == 128+9
	wall := wallRequest.FindStringSubmatch(f["category"])
	reason = "Grid Engine reports the failure " + strings.Join(strings.Fields(f["failed"]), " ")

	switch {
	case failed == notFailed:
		return batch.Exited, ""
	case (failed == overLimit || isKilled) && wall != nil && ran.Seconds()+1 >= parseAmount(wall[1]):
		return batch.OverRunLimit, ""
	case failed == overLimit && strings.Contains(f["category"], "h_vmem="):
		return batch.OutOfMemory, reason
	case isKilled: // the wrapper was killed, not only the code
		return batch.Cancelled, "by qdel or by the signal KILL"
	case failed == migrated || failed == rescheduled:
		return batch.Preempted, reason
	case failed == unknownToNode:
		return batch.NodeFailed, reason
	}
	return batch.Unknown, reason
}

// parseTime reads a time of qstat or qacct. Open Cluster Scheduler has the last format, with microseconds. It returns
// the zero time for other text.
func parseTime(text string) time.Time {
	for _, layout := range []string{"2006-01-02T15:04:05", time.ANSIC, time.DateTime} {
		if t, err := time.Parse(layout, text); err == nil {
			return t
		}
	}
	return time.Time{}
}

var amountPattern = lazyregexp.New(`^(\d+(?:\.\d+)?)([KMGT]?)`)

// parseAmount reads the number at the beginning of a text, such as 0.5s or 23.5G. It returns 0 if there is none.
func parseAmount(text string) float64 {
	m := amountPattern.FindStringSubmatch(text)
	if m == nil {
		return 0
	}
	n, _ := strconv.ParseFloat(m[1], 64)
	return n * math.Pow(1024, float64(strings.Index(" KMGT", m[2])))
}
