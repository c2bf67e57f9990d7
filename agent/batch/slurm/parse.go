package slurm

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
)

// squeue and sinfo print any text between fields. These two characters are in no job name that an agent uses.
const (
	recordMark = "\x1e"
	fieldMark  = "\x1f"
)

// queueFields are a record of squeue. BatchHost is the node of the wrapper, and TimeUsed leaves out suspensions.
var queueFields = []string{"JobArrayID", "Name", "State", "Reason", "BatchHost", "StartTime", "TimeUsed"}

// records splits the output of a command into records of n fields. It leaves out all others.
func records(out string, n int) (list [][]string) {
	for record := range strings.SplitSeq(out, recordMark) {
		if fields := strings.Split(record, fieldMark); len(fields) == n {
			fields[n-1], _, _ = strings.Cut(fields[n-1], "\n") // a site's script may print more
			list = append(list, fields)
		}
	}
	return list
}

func unreadable(command, out string) error {
	const supported = "Slurm from version 22.05, and wrappers around its commands that pass on all options and do " +
		"not change the output"
	return &batch.UnreadableError{Command: command, Output: out, Supported: supported}
}

var clusterLine = lazyregexp.New(`(?m)^CLUSTER: \S+$`)

// isBlank reports whether the output of a command has nothing but the name of the cluster.
func isBlank(out string) bool { return strings.TrimSpace(clusterLine.ReplaceAllString(out, "")) == "" }

// checkQueue returns an error if the output of squeue lacks the queueFields. The header shows the format also if there
// is no job, so that a site's banner is no error.
func checkQueue(out string) error {
	list := records(out, 7)
	isReadable := func(f []string) bool { return f[0] == "JOBID" || idPattern.MatchString(f[0]) && isState(f[2]) }
	for _, f := range list {
		if batch.ValidName(f[1]) && !isReadable(f) || idsOfLine(f[0]) == nil {
			return unreadable("squeue", strings.Join(f, " "))
		}
	}
	if len(list) == 0 && !isBlank(out) {
		return unreadable("squeue", out)
	}
	return nil
}

var isState = lazyregexp.New(`^[A-Z_]{3,}$`).MatchString

func parseQueue(out string) []batch.Status {
	var list []batch.Status
	all := records(out, 7)
	isIdle := !slices.ContainsFunc(all, func(f []string) bool {
		return idPattern.MatchString(f[0]) && f[2] != "PENDING" && causes[f[2]] == ""
	})
	details := detailsByID(out)
	for _, f := range all {
		id, isLeader := leaderID(f[0])
		st := batch.Status{Ref: batch.Ref{Name: f[1]}, Reason: f[3]}
		if more := details[f[0]]; more != nil {
			addDetails(&st, more)
		}
		if !idPattern.MatchString(id) || !isLeader || !batch.ValidName(st.Name) {
			continue // not a job of an agent
		}
		st.State, st.Cause = state(f[2], f[3])
		st.WaitsInVain = f[2] == "PENDING" && f[3] == neverSatisfied           // a cancelled job keeps its last reason
		if isIdle && st.State == batch.Queued && userLimit.MatchString(f[3]) { // so the job alone exceeds it
			st.State = batch.Stuck
		}
		if st.Reason == "None" || st.Cause == batch.Cancelled && !stuckReason.MatchString(st.Reason) {
			st.Reason = "" // that of a cancelled job is why it waited before
		}
		st.Reason = explain(st.Reason)
		if !isWaiting(st.State) && f[4] != "n/a" { // otherwise both are estimates, or of a job that never started
			st.Node, st.Start = f[4], parseTime(f[5])
		}
		if st.State == batch.Running || st.State == batch.Suspended {
			st.Ran, _ = parseDuration(f[6])
		}
		for _, own := range idsOfLine(id) {
			st.ID = own
			st.Index = indexOf(own)
			list = append(list, st)
		}
	}
	return list
}

const neverSatisfied = "DependencyNeverSatisfied"

// explanations are what Slurm's most frequent reasons mean, for people who do not know Slurm.
var explanations = map[string]string{
	"Resources":              "waits until enough nodes are free",
	"Priority":               "other jobs in the queue come first",
	"PartitionDown":          "the partition is closed",
	"PartitionInactive":      "the partition is closed",
	"BeginTime":              "waits for its earliest start time",
	"JobHeldUser":            "a user has put the job on hold",
	"JobHeldAdmin":           "an administrator has put the job on hold",
	"QOSMaxJobsPerUserLimit": "the site's account has too many running jobs",
	"AssocMaxJobsLimit":      "the site's account has too many running jobs",
	"Dependency":             "waits for other jobs",
	"JobArrayTaskLimit":      "the array runs as many tasks as its limit allows",
	"Reservation":            "waits for its reservation",
}

// explain returns the meaning of a reason, with Slurm's own word. An unknown reason stays as it is.
func explain(reason string) string {
	switch text := explanations[reason]; {
	case text != "":
		return text + " (" + reason + ")"
	case strings.HasPrefix(reason, "Nodes required for job are DOWN"):
		return "the nodes are busy, reserved or out of order"
	case strings.HasPrefix(reason, "ReqNodeNotAvail"):
		return "the nodes are not available (" + reason + ")"
	}
	return reason
}

func isWaiting(s batch.State) bool { return s == batch.Queued || s == batch.Held || s == batch.Stuck }

// states are Slurm's states of jobs that have not ended. An unknown state is that of a job which may run.
var states = map[string]batch.State{
	"PENDING": batch.Queued, "CONFIGURING": batch.Queued, "REQUEUED": batch.Queued, "REQUEUE_FED": batch.Queued,
	"EXPEDITING": batch.Queued, // requeued, with the highest priority

	"REQUEUE_HOLD": batch.Held, "SPECIAL_EXIT": batch.Held, "RESV_DEL_HOLD": batch.Stuck,
	"SUSPENDED": batch.Suspended, "STOPPED": batch.Suspended,
	"COMPLETING": batch.Ending, "STAGE_OUT": batch.Ending,
}

// causes are Slurm's states of jobs that have ended.
var causes = map[string]batch.Cause{
	"COMPLETED": batch.Exited, "FAILED": batch.Exited, "TIMEOUT": batch.OverRunLimit, "CANCELLED": batch.Cancelled,
	"OUT_OF_MEMORY": batch.OutOfMemory, "NODE_FAIL": batch.NodeFailed, "BOOT_FAIL": batch.NodeFailed,
	"PREEMPTED": batch.Preempted, "DEADLINE": batch.Cancelled, "REVOKED": batch.Unknown, "LAUNCH_FAILED": batch.Unknown,
}

var (
	heldReason = lazyregexp.New(`^JobHeld(User|Admin)$|requeued in held state`)

	// userLimit are the reasons for a limit on the resources of all running jobs of a user.
	userLimit = lazyregexp.New(`^QOSMax(Cpu|Node|Memory|GRES|Billing)PerUser(Limit)?$`)

	// stuckReason are reasons that end only when a person changes the job or the site's limits.
	stuckReason = lazyregexp.New(`^(BadConstraints|Partition(TimeLimit|NodeLimit|Config)|DependencyNeverSatisfied|` +
		`JobHoldMaxRequeue|Invalid(Account|QOS)|(QOS|Account)NotAllowed|ReservationDeleted|MaxMemPerLimit|` +
		`(Assoc|QOS)(Max\w+Per(Job|Node)(Limit)?|Min\w+))$|launch failed requeued held`)
)

// state returns the state of a job, and the cause of its end, from Slurm's words.
func state(word, reason string) (batch.State, batch.Cause) {
	if cause, found := causes[word]; found {
		return batch.Ended, endCause(cause, word, reason)
	}
	s, found := states[word]
	switch {
	case !found:
		return batch.Running, ""
	case isWaiting(s) && stuckReason.MatchString(reason):
		return batch.Stuck, ""
	case isWaiting(s) && heldReason.MatchString(reason):
		return batch.Held, ""
	}
	return s, ""
}

func endCause(cause batch.Cause, word, reason string) batch.Cause {
	switch {
	case word != "FAILED":
		return cause
	case stuckReason.MatchString(reason):
		return batch.NeverStarts
	case reason == "JobLaunchFailure": // also if a signal ended the wrapper
		return batch.Unknown
	}
	return cause
}

// historyFormat has the job's name last, because it can have any characters, also the separator.
const historyFormat = "JobID,State,ExitCode,Start,End,NodeList,TotalCPU,MaxRSS,Reason,JobName"

// historyLine matches the header of sacct, or the beginning of a job's line.
var historyLine = lazyregexp.New(`(?m)^(JobID\|State\|ExitCode|[0-9][^|\n]*\|[A-Z_]+[^|\n]*\|[0-9]+:[0-9]+)` +
	`(\|[^|\n]*){7}`)

// checkHistory is like checkQueue, for sacct and historyFormat.
func checkHistory(out string) error {
	if !isBlank(out) && !historyLine.MatchString(out) {
		return unreadable("sacct", out)
	}
	return nil
}

// entry is a job in the accounting. A job that was requeued has several.
type entry struct {
	name   string
	record batch.Record

	// The record of a run that was requeued lacks these.
	end time.Time
	cpu time.Duration
}

// parseHistory returns the jobs in the output of sacct. After the line of a job follow those of its steps, which have
// the peak memory.
func parseHistory(out string) []entry {
	var list []entry
	for line := range strings.Lines(out) {
		f := strings.SplitN(strings.TrimSuffix(line, "\n"), "|", 10)
		if len(f) < 10 {
			continue // the rest of a name with a line feed
		}
		id, _, isStep := strings.Cut(f[0], ".")
		switch {
		case !isStep && idPattern.MatchString(id):
			cpu, _ := parseDuration(f[6])
			list = append(list, entry{f[9], parseRecord(f), parseTime(f[4]), cpu})
		case isStep && len(list) > 0 && list[len(list)-1].record.ID == id:
			last := &list[len(list)-1].record
			last.MaxRSSBytes = max(last.MaxRSSBytes, parseSize(f[7]))
		}
	}
	return list
}

// launchFailure is the exit code of a job that Slurm could not start, for example because its folder was missing.
const launchFailure = "0:53"

func parseRecord(f []string) batch.Record {
	word, _, _ := strings.Cut(f[1], " ") // "CANCELLED by 1000"
	r := batch.Record{ID: f[0], Node: firstNode(f[5])}
	if r.Node != "" { // otherwise it did not start, although some of such jobs have a time
		r.Start = parseTime(f[3])
	}
	s, cause := state(word, f[8])
	// A controller that has lost its state marks all open jobs so. After a cancel by a person, "by" follows.
	isLost := f[1] == "CANCELLED" && r.Node == ""
	if s != batch.Ended || isLost {
		return r
	}

	r.Ended, r.Cause, r.End = true, cause, parseTime(f[4])
	if r.Node == "" && word == "FAILED" { // sbatch refused it
		r.Cause = batch.NeverStarts
	}
	if f[2] == launchFailure {
		r.Cause = batch.Unknown
	}

	cpu, _ := parseDuration(f[6])
	r.CPUSeconds = cpu.Seconds()
	r.Reason = f[1]
	if r.Cause == batch.Exited {
		r.ExitCode, r.Signal = parseExit(f[2], word)
	}
	return r
}

// findRecords adds the records of refs to found.
func findRecords(list []entry, refs []batch.Ref, found map[batch.Ref]batch.Record) {
	byName := map[string][]batch.Record{}
	for _, e := range list {
		byName[e.name] = append(byName[e.name], e.record)
	}
	for _, ref := range refs {
		if ref.IsScript {
			if r, isFound := findScriptRecord(list, ref); isFound {
				found[ref] = r
			}
			continue
		}
		for _, r := range byName[ref.Name] {
			id, isSelected := selectMember(r.ID, ref.Index)
			old, exists := found[ref]
			if !isSelected || exists && id != r.ID { // the line for several members can be out of date
				continue
			}
			r.ID = id
			if (ref.ID == "" || ref.ID == r.ID) && (!exists || program.IsBetter(r, old)) {
				found[ref] = r
			}
		}
	}
}

// parseExit returns exit code and signal from sacct's CODE:SIGNAL. sacct subtracts 128 from codes above 127. So 139,
// which a shell returns for signal 11, looks like exit code 11. Only the wrapper's file exit has the real code.
func parseExit(text, word string) (code, signal int) {
	before, after, _ := strings.Cut(text, ":")
	c, _ := strconv.ParseUint(before, 10, 8)
	s, _ := strconv.ParseUint(after, 10, 7)
	if word == "FAILED" && c == 0 && s == 0 {
		return 128, 0
	}
	return int(c), int(s)
}

var nodePattern = lazyregexp.New(`^([A-Za-z0-9._-]+)(?:\[([0-9]+))?`)

// firstNode returns the first node of a list such as "n[3-5,7],m1".
func firstNode(list string) string {
	m := nodePattern.FindStringSubmatch(list)
	if m == nil || strings.HasPrefix(list, "None") {
		return ""
	}
	return m[1] + m[2]
}

// parseTime reads seconds since 1970. It returns zero for "Unknown", "None" and "N/A".
func parseTime(text string) time.Time {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n <= 0 || n > math.MaxUint32 {
		return time.Time{}
	}
	return time.Unix(n, 0).UTC()
}

var durationPattern = lazyregexp.New(
	`^(?:([0-9]{1,5})-)?(?:([0-9]{1,6}):)?([0-9]{1,6}):([0-9]{2}(?:\.[0-9]{1,6})?)$`)

// parseDuration reads DAYS-HOURS:MINUTES:SECONDS, where days and hours may be missing.
func parseDuration(text string) (time.Duration, bool) {
	m := durationPattern.FindStringSubmatch(text)
	if m == nil {
		return 0, false
	}
	days, _ := strconv.Atoi(m[1])
	hours, _ := strconv.Atoi(m[2])
	minutes, _ := strconv.Atoi(m[3])
	seconds, _ := strconv.ParseFloat(m[4], 64)
	return time.Duration(days*24+hours)*time.Hour + time.Duration(minutes)*time.Minute +
		time.Duration(math.Round(seconds*1e6))*time.Microsecond, true
}

var sizePattern = lazyregexp.New(`^([0-9]{1,12}(?:\.[0-9]+)?)([KMGT]?)$`)

// parseSize reads a number of bytes, such as 3280896 or 3204K.
func parseSize(text string) int64 {
	m := sizePattern.FindStringSubmatch(text)
	if m == nil {
		return 0
	}
	n, _ := strconv.ParseFloat(m[1], 64)
	return int64(n * float64(int64(1)<<(10*strings.Index("_KMGT", m[2]))))
}
