package slurm_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/slurm"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/ids"
	"consort/shared/testenv"
)

// scriptSite runs job scripts through a Tracker.
type scriptSite struct {
	*testing.T
	cluster *slurmtest.Cluster
	system  *slurm.System
	tracker *batch.Tracker
	work    string
	count   int
}

func TestJobScripts(t *testing.T) {
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{Cores: 8})

	var all sync.WaitGroup // they mostly wait, so -parallel must not limit them
	defer all.Wait()
	for name, test := range map[string]func(*scriptSite){
		"environment": sameEnvironment, "signals": sameSignals, "priorities": optionPriorities, "refusals": scriptRefusals,
		"requeue": requeuedScript, "lost-answer": lostScript, "hetjob": heterogeneousScript, "resubmit": resubmittedScript,
		"limit": scriptAtLimit, "warning": warnedScript, "lost-copy": lostCopy, "killed": killedScript,
	} {
		all.Go(func() {
			t.Run(name, func(t *testing.T) {
				s := &scriptSite{T: t, cluster: cluster.For(t), work: t.TempDir()}
				s.system = slurm.New(slurm.Config{ConfFile: cluster.ConfFile})
				s.tracker = batch.NewTracker(batch.TrackerConfig{System: s.system, Work: s.work, QueryGap: 2 * time.Second})
				var running sync.WaitGroup
				running.Go(func() { s.tracker.Run(t.Context()) })
				t.Cleanup(running.Wait)
				test(s)
			})
		})
	}
}

func (s *scriptSite) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// spec writes the script job.sh and its wrapper.
func (s *scriptSite) spec(body string, header ...string) batch.Spec {
	s.count++
	job := fmt.Sprint(filepath.Base(s.Name()), s.count)
	dir := filepath.Join(s.work, job+"-1")
	start := s.TempDir()
	header = append([]string{"#SBATCH --mem=50 -o log"}, header...)
	s.must(os.MkdirAll(dir+"/meta", 0o700))
	s.must(os.WriteFile(start+"/job.sh", []byte("#!/bin/bash\n"+strings.Join(header, "\n")+"\n"+body+"\n"), 0o700))

	header = slurm.ScriptHeader(header, "job.sh", batch.Placement{Partition: "main"})
	wrapper, err := batch.WriteWrapper(dir+"/meta", batch.Program{
		Job: job, Epoch: 1, Args: []string{"./job.sh"}, WorkDir: dir, Stdout: dir + "/meta/stdout", Stderr: dir + "/meta/stderr",
		JobScript: &batch.ScriptProgram{Header: header, StartDir: start, Submitted: []string{"SEED=4\n2"}},
	})
	s.must(err)
	return batch.Spec{
		Name: ids.BatchName(job, 1), Job: job, Epoch: 1, Dir: dir + "/meta", WorkDir: dir, Wrapper: wrapper, OwnBatchJob: true,
		JobScript: &batch.JobScript{
			StartDir: start, SubmitDir: start, Header: header, Umask: "027", Limits: []string{"-n 500"},
			Env: []string{
				"PATH=" + os.Getenv("PATH"), "SLURM_CONF=" + s.cluster.ConfFile, "SEED=4\n2", "CONSORT_JOB=" + job,
				"dir=a", "job=b", "id=c", "status=d", "TMOUT=1", "LC_ALL=C.UTF-8", "BASH_FUNC_grep%%=() {  echo mine\n}",
			},
		},
	}
}

func (s *scriptSite) follow(spec batch.Spec) *batch.Job {
	return s.tracker.Follow(spec, batch.Ref{}, func() {})
}

func (s *scriptSite) submit(spec batch.Spec) *batch.Job {
	s.Helper()
	job := s.follow(spec)
	s.must(job.Submit(s.Context(), func(string) {}))
	return job
}

func (s *scriptSite) end(job *batch.Job, cause batch.Cause, code int) batch.Record {
	s.Helper()
	testenv.WaitFor(s, "the end of the job", func() bool { return job.Verdict().Record.Ended })
	end := job.Verdict().Record
	if end.Cause != cause || end.ExitCode != code {
		s.Errorf("the job has ended with %+v, want %s and the code %d", end, cause, code)
	}
	return end
}

func logOf(spec batch.Spec) string {
	text, _ := os.ReadFile(spec.JobScript.StartDir + "/log")
	return string(text)
}

func (s *scriptSite) wantLog(spec batch.Spec, want string) {
	s.Helper()
	if got := logOf(spec); !strings.Contains(got, want) {
		s.Errorf("the log is %q, want %q in it", got, want)
	}
}

// compare runs a script through sbatch, too. Both logs must be equal, and have want.
func (s *scriptSite) compare(spec batch.Spec, want string) {
	s.Helper()
	s.end(s.submit(spec), batch.Exited, 0)
	got := logOf(spec)

	direct := exec.CommandContext(s.Context(), "bash", "-c", "umask 027; ulimit -Sn 500; exec sbatch --wait job.sh")
	direct.Dir = spec.JobScript.StartDir
	direct.Env = spec.JobScript.Env
	s.must(direct.Run())
	if got != logOf(spec) {
		s.Errorf("the log is\n%s\nwant that of sbatch:\n%s", got, logOf(spec))
	}
	s.wantLog(spec, want)
}

func sameEnvironment(s *scriptSite) {
	s.compare(s.spec(`grep; umask; ulimit -n; head -1; ls /proc/self/fd; sed -n '/^Sig[IB]/p' /proc/self/status
		echo $((SLURM_TASK_PID - $$)); env | sed -E '/^(CONSORT_EPOCH|SLURM_JOB_?ID|SLURM_TASK_PID)=|_TIME=/d' | sort`,
		"#SBATCH --propagate=NOFILE --input=job.sh -w "+s.cluster.NodePrefix()+"1"), "mine\n0027\n500\n#!/bin/bash\n")

	spec := s.spec(`echo "$SEED ${dir-unset} $CONSORT_EPOCH"`, "#SBATCH --export=NONE")
	s.end(s.submit(spec), batch.Exited, 0)
	s.wantLog(spec, "4\n2 unset 1")
}

// sameSignals sends WINCH after each signal. A doubled signal would arrive before that.
func sameSignals(s *scriptSite) {
	s.compare(s.spec(`mkfifo idle$$; exec 3<>idle$$
		send() { got=; (trap '' $2; exec scancel $1 -s $2 $SLURM_JOB_ID); until [ $got ]; do read -t 0.1 -u 3 || :; done; }
		trap got=1 WINCH
		for s in INT QUIT USR1 URG ALRM TERM 40; do
			trap "echo $s; got=1" $s
			for to in -b -f; do send $to $s; send -b $(kill -l WINCH); done
		done`, "#SBATCH -e /dev/null"), "INT\nINT\nQUIT\nQUIT\nUSR1\nUSR1\nURG\n")
}

func optionPriorities(s *scriptSite) {
	const body = `echo "$SLURM_JOB_PARTITION $SLURM_JOB_NAME"`
	pbs := s.spec(body, "#PBS -q low", "#PBS -N 1st")
	login := s.spec(body, "#SBATCH -p none -J 'my fit'")
	login.JobScript.Env = append(login.JobScript.Env, "SBATCH_PARTITION=low")
	chosen := s.spec(body, "#SBATCH -M "+s.cluster.Run("sh", "-c", "scontrol show config | sed -n 's/^ClusterName.*= //p'"))
	chosen.JobScript.Arguments = []string{"-p", "none", "-N2", "-n1"}
	chosen.JobScript.Overrides = []string{"--partition=low"}

	for want, spec := range map[string]batch.Spec{"low 1st": pbs, "low my fit": login, "low job.sh": chosen} {
		job := s.submit(spec)
		s.end(job, batch.Exited, 0)
		s.wantLog(spec, want)
		if strings.Contains(job.Warning(), "1 processes on 2 nodes") != (spec.Name == chosen.Name) {
			s.Errorf("%s: the warning is %q, want one only for too many nodes", want, job.Warning())
		}
	}
}

func scriptRefusals(s *scriptSite) {
	waits := s.spec("")
	waits.JobScript.Env = append(waits.JobScript.Env, "SBATCH_WAIT=")
	for want, spec := range map[string]batch.Spec{
		"SBATCH_WAIT":                       waits,
		"only in its own cluster":           s.spec("", "#SBATCH --cluster far"),
		"unrecognized option '--connect'":   s.spec("", "#SBATCH --connect"),
		"invalid partition specified: none": s.spec("", "#SBATCH -p none"),
	} {
		err := s.follow(spec).Submit(s.Context(), func(string) {})
		if !errors.Is(err, batch.ErrRejected) || !strings.Contains(err.Error(), want) {
			s.Errorf("the submit returns %v, want a refusal with %q", err, want)
		}
	}
	failed := s.end(s.submit(s.spec("", "#SBATCH -o job.sh/log")), batch.Unknown, 0)

	job := s.submit(s.spec("", "#SBATCH -d afterok:"+failed.ID))
	testenv.WaitFor(s, "the reason", func() bool { return job.Verdict().Reason == "DependencyNeverSatisfied" })
	if state := job.Verdict().State; state != batch.Queued {
		s.Errorf("a job that cannot start is %s, want it to wait", state)
	}
	job.Cancel()
	s.end(job, batch.Cancelled, 0)
}

func requeuedScript(s *scriptSite) {
	spec := s.spec(`echo run; [ -z "$SLURM_RESTART_COUNT" ] || exit 3; trap '' TERM; scontrol requeue $SLURM_JOB_ID`,
		"#SBATCH --requeue --open-mode=append")
	s.must(os.WriteFile(spec.JobScript.StartDir+"/log", []byte("old\n"), 0o600))
	job := s.submit(spec)
	testenv.WaitFor(s, "the requeue", func() bool { return strings.Contains(job.Verdict().Reason, "requeued") })
	if isBlocked, _ := batch.BlockStart(spec.Dir); isBlocked {
		s.Error("a requeued job can be recalled, want it to count as started")
	}

	s.cluster.Run("scontrol", "update", "JobId="+job.Ref().ID, "StartTime=now+2")
	s.end(job, batch.Exited, 3)
	want := batch.LogPlace{Path: spec.JobScript.StartDir + "/log", Runs: 2, Start: 4, End: int64(len(logOf(spec)))}
	if got := batch.ReadLogPlace(spec.Dir, "stdout"); got != want || !batch.WasRequeued(spec.Dir) {
		s.Errorf("the log is at %+v, want %+v and a sign of the requeue", got, want)
	}

	job.Close()
	s.must(submitOne(s.T, s.system, spec).Err)
	testenv.WaitFor(s, "a second batch job", func() bool { return strings.Contains(logOf(spec), "has run already") })
	if runs := strings.Count(logOf(spec), "run\n"); runs != 2 {
		s.Errorf("the script has run %d times, want 2", runs)
	}
}

func lostScript(s *scriptSite) {
	spec := s.spec("exit 200", "#SBATCH --hold -J 'a|b c'")
	lost := submitOne(s.T, s.system, spec)
	job := s.follow(spec)
	if found, err := job.Find(s.Context()); !found || job.Ref().ID != lost.ID {
		s.Fatalf("Find returns %+v and %v, want %+v", job.Ref(), err, lost)
	}
	s.cluster.Run("scontrol", "release", lost.ID)
	s.end(job, batch.Exited, 200)
}

// lostCopy submits a copy of the wrapper, as the sbatch of some centres does.
func lostCopy(s *scriptSite) {
	spec := s.spec("", "#SBATCH --hold")
	dir := spec.JobScript.StartDir
	s.cluster.Run("cp", spec.Wrapper, dir+"/copy")
	s.cluster.Run("sbatch", "-D", dir, dir+"/job.sh")
	lost := s.cluster.Run("sbatch", "--parsable", "-D", dir, dir+"/copy")

	job := s.follow(spec)
	if found, err := job.Find(s.Context()); !found || job.Ref().ID != lost {
		s.Fatalf("Find returns %+v and %v, want the job %s", job.Ref(), err, lost)
	}
	s.cluster.Run("scontrol", "release", lost)
	s.end(job, batch.Exited, 0)
}

func killedScript(s *scriptSite) {
	job := s.submit(s.spec("scancel -f -s KILL $SLURM_JOB_ID; sleep 600"))
	testenv.WaitFor(s, "the end of the job", func() bool { return job.Verdict().Record.Ended })
	if r := job.Record(s.Context()); r.CPUSeconds == 0 {
		s.Errorf("the killed job has used %+v, want the CPU time of the accounting", r)
	}
}

func heterogeneousScript(s *scriptSite) {
	spec := s.spec("srun --het-group=1 echo second", "#SBATCH hetjob", "#SBATCH --mem=50 -n2")
	job := s.submit(spec)
	s.end(job, batch.Exited, 0)
	s.wantLog(spec, "second\nsecond")
	testenv.WaitFor(s, "its record in the accounting", func() bool {
		records, _ := s.system.History(s.Context(), []batch.Ref{job.Ref()})
		return records[job.Ref()].Succeeded()
	})
}

func resubmittedScript(s *scriptSite) {
	spec := s.spec("sbatch --parsable --hold -D / job.sh")
	job := s.submit(spec)
	s.end(job, batch.Exited, 0)
	left := job.LeftJobs()
	if len(left) != 1 || left[0].ID+"\n" != logOf(spec) || left[0].HasEnded {
		s.Errorf("the script has left %+v, want the waiting job %s", left, logOf(spec))
	}
}

func scriptAtLimit(s *scriptSite) {
	spec := s.spec(`trap 'wait; echo script saved; exit 0' TERM
		srun bash -c 'trap "echo task saved; exit" TERM; scontrol update JobId=$SLURM_JOB_ID EndTime=now+2; sleep 600 & wait' &
		wait`, "#SBATCH -t 5")
	s.end(s.submit(spec), batch.OverRunLimit, 0)
	for _, want := range []string{"DUE TO TIME LIMIT", "task saved", "script saved"} {
		s.wantLog(spec, want)
	}
}

func warnedScript(s *scriptSite) {
	script := s.submit(s.spec("trap 'exit 5' USR1; sleep 600 & wait", "#SBATCH -t 5 --signal=B:USR1@260"))
	step := s.submit(s.spec(`srun bash -c "trap 'exit 6' INT; sleep 600 & wait"`, "#SBATCH -t 5 --signal=INT@260"))
	s.end(script, batch.Exited, 5)
	s.end(step, batch.Exited, 6)
}
