package batch

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"consort/shared/testenv"
)

// oneAfterAnother is a launcher of two tasks. Like srun, it reports the highest status.
const oneAfterAnother = `RANK=0 "$@"; first=$?; RANK=1 "$@"; second=$?; exit $((first > second ? first : second))`

// TestStatusOfTasks: a job ends as the task that has failed first by itself, and has the words of such a task.
func TestStatusOfTasks(t *testing.T) {
	const awaitTraps = `until [ "/proc/$PPID/fd/1" -ef /dev/null ]; do sleep 0.01; done; `
	shells(t, func(t *testing.T, shell []string) {
		for _, c := range []struct {
			first, second string
			status        int
			words         string
		}{
			{"echo first >&2; exit 3", "echo second >&2; exit 9", 3, "first\n"},
			{"echo first >&2; exit 3", "echo second >&2; exit 3", 3, "first\n"},
			{"exit 3", "echo second >&2; exit 3", 3, "second\n"},
			{awaitTraps + "trap 'echo first >&2; exit 9' TERM; kill $PPID; while :; do sleep 0.01; done",
				"echo second >&2; exit 3", 3, "second\n"},
			{"exit 4", "echo second >&2", 4, ""},
		} {
			t.Run(c.first, func(t *testing.T) {
				t.Parallel()
				a := newAttempt(t, shell)
				a.HasTasks = true
				a.Args = slices.Concat([]string{"sh", "-c", oneAfterAnother, "launcher"}, shell,
					Task{Dir: a.dir, OK: []int{0, 4}}.Command()[1:],
					[]string{"sh", "-c", `if [ "$RANK" = 0 ]; then ` + c.first + "; else " + c.second + "; fi"})
				status := a.run(t).Status
				name, _ := TaskFiles(status)
				words, _ := os.ReadFile(filepath.Join(a.dir, name))
				if status != c.status || string(words) != c.words || HasTaskFailed(a.dir, status) != (c.words != "") {
					t.Errorf("status %d with %q, want %d with %q", status, words, c.status, c.words)
				}
			})
		}
	})
}

// TestControlGroups has invented files. The names of version 2 follow the source of Slurm 26.05.
func TestControlGroups(t *testing.T) {
	const scope, task = "/system.slice/slurmstepd.scope/", "/step_batch/user/task_0"
	for group, want := range map[string]bool{
		scope + "job_17" + task: true, scope + "s5K1KKYAYG5D00" + task: true,
		scope + "job_18" + task: false, "/system.slice/sshd.service": false,
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{
			"cgroup": {Data: []byte("0::" + group + "\n")}, group[1:] + "/memory.events": {Data: []byte("oom 1\noom_kill 1\n")},
		}); err != nil {
			t.Fatal(err)
		}
		script := strings.NewReplacer("/proc/self", ".", "/sys/fs/cgroup", ".").Replace(killsText + memoryText)
		cmd := exec.Command("sh", "-c", script+"\nkilled_for_memory")
		cmd.Dir, cmd.Env = dir, []string{"SLURM_JOB_ID=17"}
		if got := cmd.Run() == nil; got != want {
			t.Errorf("in %s, the kill counts for job 17: %t, want %t", group, got, want)
		}
	}
}

// TestSharedControlGroup runs lanes in an invented control group, whose count the code raises.
func TestSharedControlGroup(t *testing.T) {
	defer func(d time.Duration) { stallTime = d }(stallTime)
	stallTime = time.Second
	t.Setenv("SLURM_JOB_ID", "17")
	t.Setenv("CONSORT_LANE", "shared")

	const (
		computes = "i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done; "
		kill     = "echo oom_kill 2 1<>../job_17/step_batch/memory.events; "
	)
	for _, c := range []struct {
		script  string
		want    Cause
		isNoted bool
	}{
		{kill + "exit 137", OutOfMemory, true},
		{kill + computes + "exec sleep 3000", OutOfMemory, true},
		{"echo 'Detected 1 oom_kill event in StepId=17.0' >&2; exit 1", OutOfMemory, true},
		{kill + "exit 0", Exited, true},
		{kill + "exit 1", Exited, true},
		{"exit 137", Exited, false},
	} {
		a := newAttempt(t, nil, "sh", "-c", c.script)
		a.RunLimit = time.Minute
		text := strings.NewReplacer("kills /proc/self", "kills "+a.dir, "/sys/fs/cgroup", a.dir).Replace(a.script(a.dir))
		if err := os.CopyFS(a.dir, fstest.MapFS{
			"cgroup":                          {Data: []byte("0::/job_17/step_batch\n")},
			"job_17/step_batch/memory.events": {Data: []byte("oom_kill 1\n")},
		}); err != nil {
			t.Fatal(err)
		}
		_ = exec.Command("sh", "-c", text).Run() // the exit file has the status

		_, err := os.Stat(filepath.Join(a.dir, limitFile))
		if got, isNoted := a.exit(t).Cause, ReadSamples(a.dir).NodeRanOut; got != c.want || isNoted != c.isNoted || err == nil {
			t.Errorf("%s: %s, noted: %t, at the run limit: %t; want %s, %t, false", c.script, got, isNoted, err == nil,
				c.want, c.isNoted)
		}
	}
}

// TestKillOnAnotherNode has an invented control group, which only the task sees.
func TestKillOnAnotherNode(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a := newAttempt(t, []string{"/bin/sh"})
	task := Task{Dir: a.dir}.Command()
	task[2] = strings.NewReplacer("kills /proc/self", "kills "+a.dir, "/sys/fs/cgroup", a.dir).Replace(task[2])
	a.Args, a.Env = append(task, "sleep", "3000"), append(a.Env, "SLURM_JOB_ID=17", "SLURM_NODEID=1")
	a.HasTasks, a.RunLimit = true, time.Minute
	if err := os.CopyFS(a.dir, fstest.MapFS{
		"cgroup":                      {Data: []byte("0::/job_17/step_0\n")},
		"job_17/step_0/memory.events": {Data: []byte("oom_kill 1\n")},
	}); err != nil {
		t.Fatal(err)
	}

	cause := a.run(t).Cause
	if _, err := os.Stat(filepath.Join(a.dir, limitFile)); cause != OutOfMemory || err == nil {
		t.Errorf("got %s, at the run limit: %t; want %s before the limit", cause, err == nil, OutOfMemory)
	}
}
