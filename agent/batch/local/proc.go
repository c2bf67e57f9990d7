package local

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/batch"
)

// tick is the unit of time in /proc/PID/stat: USER_HZ is 100 on every Linux that Go runs on.
const tick = time.Second / 100

// stat has the fields of /proc/PID/stat that are used here.
type stat struct {
	pid, parent, group, session int
	zombie                      bool
	ticks                       uint64 // start of the process, in clock ticks since the boot
	cpuTicks                    int64  // of the process, and of the children for which it has waited
}

var errStat = errors.New("not a line of /proc/PID/stat")

func readStat(pid int) (stat, error) {
	data, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "stat"))
	if err != nil {
		return stat{}, err
	}
	return parseStat(data)
}

// parseStat reads the line from its right end, because the program's name, in brackets, can have any text.
func parseStat(data []byte) (st stat, err error) {
	open, end := bytes.IndexByte(data, '('), bytes.LastIndexByte(data, ')')
	if open < 1 || end < open {
		return st, errStat
	}
	fields := strings.Fields(string(data[end+1:])) // from field 3, the state
	if len(fields) < 20 {
		return st, errStat
	}
	st.zombie = fields[0] == "Z" || fields[0] == "X"
	for _, f := range []struct {
		text string
		into *int
	}{
		{strings.TrimSpace(string(data[:open])), &st.pid},
		{fields[1], &st.parent}, {fields[2], &st.group}, {fields[3], &st.session},
	} {
		if *f.into, err = strconv.Atoi(f.text); err != nil {
			return stat{}, errStat
		}
	}
	if st.ticks, err = strconv.ParseUint(fields[19], 10, 64); err != nil { // field 22
		return stat{}, errStat
	}
	for _, text := range fields[11:15] {
		n, _ := strconv.ParseInt(text, 10, 64) // a job does not depend on its CPU time
		st.cpuTicks += n
	}
	return st, nil
}

// commandOf returns the arguments of a process, or nothing if it has ended.
func commandOf(pid int) []string {
	data, _ := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "cmdline"))
	return strings.Split(strings.TrimSuffix(string(data), "\x00"), "\x00")
}

// isWrapper reports whether a process is a wrapper, or one of its subshells.
func isWrapper(pid int, wrapper string) bool {
	return slices.Equal(commandOf(pid), []string{shell, wrapper})
}

// servesWrapper reports whether a process is a wrapper, or one of those that run it in the sandbox.
func servesWrapper(pid int, wrapper string) bool {
	command := commandOf(pid)
	return len(command) > 1 && command[len(command)-1] == wrapper
}

// findLeader returns the first process of an attempt, or nil.
func findLeader(spec batch.Spec) *process {
	leaders := slices.DeleteFunc(processesOf(markOf(spec), 0), func(st stat) bool {
		return st.pid != st.session || !servesWrapper(st.pid, spec.Wrapper)
	})
	if len(leaders) == 0 {
		return nil
	}
	first := slices.MinFunc(leaders, func(a, b stat) int { return cmp.Or(cmp.Compare(a.ticks, b.ticks), a.pid-b.pid) })
	return openProcess(first.pid, first.ticks)
}

// processes returns every process of the machine that has not ended.
func processes() []stat {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1) // after an error, those that could be read
	var all []stat
	for _, name := range names {
		pid, err := strconv.Atoi(name)
		if err != nil {
			continue
		}
		if st, err := readStat(pid); err == nil && !st.zombie {
			all = append(all, st)
		}
	}
	return all
}

// attemptMark identifies the attempt of a process. The wrapper puts it into the environment of all processes.
type attemptMark struct{ job, epoch string }

func markOf(spec batch.Spec) attemptMark {
	return attemptMark{spec.Job, strconv.FormatUint(spec.Epoch, 10)}
}

func markers(spec batch.Spec) []string {
	a := markOf(spec)
	return []string{batch.JobVariable + "=" + a.job, batch.EpochVariable + "=" + a.epoch}
}

// readMark reads the mark of a process. ok is false if it has none, or belongs to another user.
func readMark(pid int) (a attemptMark, ok bool) {
	data, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "environ"))
	if err != nil {
		return a, false
	}
	for v := range bytes.SplitSeq(data, []byte{0}) {
		if s, found := bytes.CutPrefix(v, []byte(batch.JobVariable+"=")); found {
			a.job = string(s)
		}
		if s, found := bytes.CutPrefix(v, []byte(batch.EpochVariable+"=")); found {
			a.epoch = string(s)
		}
	}
	return a, a.job != "" && a.epoch != ""
}

// ownAncestry returns this process and its ancestors. They are never killed, although the agent may itself run in a
// job.
func ownAncestry(all []stat) map[int]bool {
	parent := map[int]int{}
	for _, st := range all {
		parent[st.pid] = st.parent
	}
	own := map[int]bool{0: true, 1: true}
	for pid := os.Getpid(); !own[pid]; pid = parent[pid] {
		own[pid] = true
	}
	return own
}

// processesOf returns the processes of an attempt: those in its session and process group, those with its mark, and
// all their descendants. leader is the wrapper's pid while it runs, and 0 otherwise, because then other processes may
// have the numbers of its session and group.
func processesOf(a attemptMark, leader int) []stat {
	all := processes()
	own := ownAncestry(all)
	member := map[int]bool{}
	for _, st := range all {
		if own[st.pid] {
			continue
		}
		if leader != 0 && (st.pid == leader || st.session == leader || st.group == leader) {
			member[st.pid] = true
		} else if mark, ok := readMark(st.pid); ok && mark == a {
			member[st.pid] = true
		}
	}

	for grown := true; grown; {
		grown = false
		for _, st := range all {
			if member[st.parent] && !member[st.pid] && !own[st.pid] {
				member[st.pid], grown = true, true
			}
		}
	}

	var found []stat
	for _, st := range all {
		if member[st.pid] {
			found = append(found, st)
		}
	}
	return found
}

// signal sends a signal to the process, unless another process has its number now.
func (st stat) signal(sig syscall.Signal) {
	if now, err := readStat(st.pid); err == nil && now.ticks == st.ticks {
		_ = syscall.Kill(st.pid, sig) // it may have ended meanwhile
	}
}

// sinceBoot returns the time since the boot, including that in which the machine was suspended. The start times of
// processes include it, too.
func sinceBoot() time.Duration { return clock(unix.CLOCK_BOOTTIME) }

// suspendedTime returns how long the machine has been suspended since the boot.
func suspendedTime() time.Duration { return max(0, sinceBoot()-clock(unix.CLOCK_MONOTONIC)) }

func clock(id int32) time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(id, &ts); err != nil {
		return 0 // both are there since Linux 2.6.39
	}
	return time.Duration(ts.Nano())
}
