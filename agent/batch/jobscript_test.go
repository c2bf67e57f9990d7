package batch

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// scriptJob is a job script in place, whose wrapper runs without Slurm.
type scriptJob struct {
	*testing.T
	dir, start string
}

func newScriptJob(t *testing.T, body string) scriptJob {
	folder := filepath.Join(t.TempDir(), "j1-1")
	s := scriptJob{t, folder + "/meta", t.TempDir()}
	script := folder + "/job.sh"
	s.must(os.MkdirAll(s.dir, 0o700))
	s.must(os.WriteFile(script, []byte(body), 0o600))

	p := Program{
		Job: "j1", Epoch: 1, Args: []string{"bash", script}, WorkDir: folder, Stdout: s.dir + "/stdout", Stderr: s.dir + "/stderr",
		JobScript: &ScriptProgram{StartDir: s.start, IsInPlace: true, RerunFiles: []RerunFile{{script, body}}},
	}
	s.must(os.WriteFile(s.start+"/spooled", []byte(p.script(s.dir)), 0o600))
	return s
}

func (s scriptJob) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s scriptJob) command(id, restarts string) *exec.Cmd {
	cmd := exec.Command("bash", "-p", "spooled")
	cmd.Dir = s.start
	cmd.Env = []string{"PATH=/usr/bin:/bin", "SLURMD_NODENAME=n1", "SLURM_JOB_ID=" + id, "SLURM_RESTART_COUNT=" + restarts}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

func TestJobScriptGetsPairsOfSignals(t *testing.T) {
	t.Parallel()
	s := newScriptJob(t, `for s in CONT USR1 TERM; do trap "echo $s" $s; done
		exec <> <(:); echo ready; while :; do read -t 0.01; done`)
	cmd := s.command("7", "0")
	out, err := cmd.StdoutPipe()
	s.must(err)
	s.must(cmd.Start())
	kill := func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	defer func() { _ = cmd.Wait() }()
	defer kill()
	defer time.AfterFunc(30*time.Second, kill).Stop()

	lines := bufio.NewScanner(out)
	lines.Scan()
	for i := range 40 {
		for name, first := range map[string]syscall.Signal{"CONT": syscall.SIGCONT, "USR1": syscall.SIGUSR1} {
			time.Sleep(20 * time.Millisecond) // a signal merges with an equal one whose trap still runs
			s.must(cmd.Process.Signal(first))
			gap := time.Duration(i*i) * time.Microsecond / 4
			for begun := time.Now(); time.Since(begun) < gap; {
				continue
			}
			s.must(cmd.Process.Signal(syscall.SIGTERM))

			var got []string
			for len(got) < 2 && lines.Scan() {
				got = append(got, lines.Text())
			}
			if !slices.Contains(got, name) || !slices.Contains(got, "TERM") {
				t.Fatalf("the script has got %q, want %s and, %s later, TERM", strings.Join(got, " "), name, gap)
			}
		}
	}
}

// run runs the wrapper with an empty log, which must then be one line for each of want.
func (s scriptJob) run(id, restarts string, want ...string) {
	s.Helper()
	log, err := os.Create(s.start + "/log")
	s.must(err)
	defer log.Close()
	cmd := s.command(id, restarts)
	cmd.Stdout = log
	cmd.Stderr = log
	_ = cmd.Run() // the log shows what has happened

	got, _ := os.ReadFile(log.Name())
	if !slices.EqualFunc(slices.Collect(strings.Lines(string(got))), want, strings.Contains) {
		s.Errorf("batch job %s, restart %s: the log is %q, want lines with %q", id, restarts, got, want)
	}
}

func TestRequeueAfterTheEnd(t *testing.T) {
	const hint = "consort job logs j1"
	s := newScriptJob(t, "#!/bin/bash\necho 'run' $SLURM_RESTART_COUNT of $CONSORT_JOB\n")
	s.run("7", "0", "run 0")
	s.must(AllowRerun(s.dir))
	s.must(os.RemoveAll(filepath.Dir(s.dir)))
	s.run("7", "1", hint, "run 1 of j1")
	s.run("7", "2", hint, "run 2 of j1")
	s.run("8", "1", hint)

	recalled := newScriptJob(t, "echo run")
	_, err := HoldStart(recalled.dir)
	s.must(err)
	s.must(AllowRerun(recalled.dir))
	s.must(os.RemoveAll(filepath.Dir(recalled.dir)))
	recalled.run("7", "1", hint)
}

func TestRunsOfJobScript(t *testing.T) {
	s := newScriptJob(t, `[ $SLURM_RESTART_COUNT = 1 ] || echo Detected 1 oom_kill event in StepId=7.0.`)
	s.run("7", "0", "oom_kill")
	if !hasFile(s.dir, memoryKillFile) {
		t.Error("a step was killed for its memory, want a file that says so")
	}
	start := time.Now().Add(-10 * time.Hour)
	s.must(os.Chtimes(filepath.Join(s.dir, StartedFile), start, start))
	s.must(os.Chtimes(filepath.Join(s.dir, endedFile), start, start.Add(time.Hour)))

	s.run("7", "1")
	if hasFile(s.dir, memoryKillFile) {
		t.Error("the kill of the first run still counts, want it forgotten")
	}
	var r Record
	evidence{earlier: readEarlierRuns(s.dir)}.addEarlierRuns(&r)
	if r.Ran.Round(time.Hour) != time.Hour || r.CPUSeconds == 0 {
		t.Errorf("the runs have used %+v, want the hour and the CPU time of the first", r)
	}
}
