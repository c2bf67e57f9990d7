package slurm

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"consort/agent/batch"
	"consort/shared/lazyregexp"
)

// warning returns what a job with checkpoints needs to get its signal when a preemption begins.
//
// At the start of a grace time, Slurm sends the signal of --signal if the site has send_user_signal, and otherwise TERM
// to the steps. At its end, or at once without one, the batch script and the steps get TERM, and KILL after KillWait.
func (l *layout) warning(spec batch.Spec, s Settings) (q request) {
	if spec.Notice == 0 {
		return q
	}
	if s.Environment["SBATCH_SIGNAL"] == "" {
		q.add("--signal=B:USR1@0") // with 0, Slurm does not send it before the time limit
	}
	mayPreempt, grace := l.preemption(spec.Placement.Partition)
	if !mayPreempt {
		return q
	}

	var words []string
	parameters := strings.ToLower(l.global["PreemptParameters"] + l.global["SlurmctldParameters"])
	warnsScript := strings.Contains(parameters, "send_user_signal")
	if !warnsScript {
		words = append(words, batch.TermToSteps)
	}
	if l.signalsAllProcesses() {
		killWait, _ := strconv.Atoi(strings.TrimSuffix(l.global["KillWait"], " sec"))
		isShort := grace < max(1, killWait)
		if isShort {
			words = append(words, batch.TermToCode)
		}
		if isShort || !warnsScript {
			words = append(words, batch.TermToTasks)
		}
	}
	q.variables = []string{batch.PreemptionVariable + "=" + strings.Join(words, ",")}
	return q
}

// preemption returns whether Slurm may end a job in a list of partitions for another one, and the seconds of grace time
// that are certain then. Those of a QoS are not known.
func (l *layout) preemption(partitions string) (isPossible bool, grace int) {
	switch l.global["PreemptType"] {
	case "preempt/none", "(null)":
		return false, 0
	case "preempt/partition_prio":
	default:
		return true, 0
	}
	for _, p := range l.selected(partitions) {
		own := l.configuration.partitions[p.Name]
		if mode := own["PreemptMode"]; mode == "OFF" || strings.Contains(mode, "SUSPEND") {
			continue
		}
		if seconds := own.number("GraceTime"); !isPossible || seconds < grace {
			isPossible, grace = true, seconds
		}
	}
	return isPossible, grace
}

// signalsAllProcesses reports whether TERM for a step reaches the children of its tasks, too.
func (c configuration) signalsAllProcesses() bool {
	tracker := c.global["ProctrackType"]
	return tracker != "" && tracker != "proctrack/cgroup" || c.signalsChildren
}

var signalsChildrenLine = lazyregexp.New(`(?im)^[^#\n]*\bSignalChildrenProcesses\s*=\s*"?(yes|up|true|1)\b`)

// signalsChildren reads cgroup.conf next to a slurm.conf, or else the copy of a machine without a configuration.
func signalsChildren(confFile string) bool {
	for _, dir := range []string{filepath.Dir(confFile), "/run/slurm/conf"} {
		if text, err := os.ReadFile(filepath.Join(dir, "cgroup.conf")); err == nil {
			return signalsChildrenLine.Match(text)
		}
	}
	return false
}
