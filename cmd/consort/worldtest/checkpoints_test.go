package worldtest

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"consort/agent"
	"consort/agent/batch"
	"consort/agent/batch/slurm/slurmtest"
	"consort/agent/policy"
	"consort/shared/backupfile"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// newPartsWorld returns a world with one more code.
func newPartsWorld(t *testing.T, files fs.FS, code string) *stayWorld {
	w := &stayWorld{user: newInProcess(t).userIn(t), stops: map[string]func(){}}
	w.publishFrom(files, code)
	return w
}

func (u *user) publishFrom(files fs.FS, code string) {
	u.Helper()
	bundle, err := definition.Load(files, code)
	if err == nil {
		_, err = u.client.Publish(u.Context(), bundle, false)
	}
	if err != nil {
		u.Fatal(err)
	}
}

// addSite starts a site with a policy. With a cluster, it uses Slurm.
func (w *stayWorld) addSite(name string, p policy.Policy, cluster *slurmtest.Cluster) {
	invitation, err := w.client.AddSite(w.Context(), userapi.AddSite{Name: name})
	if err != nil {
		w.Fatal(err)
	}
	site := agent.EnrolConfig{Server: w.url, Token: invitation.Token, Version: "test", Dir: filepath.Join(w.dir, name),
		Batch: agent.Batch{Slots: 8, Cores: 8}}
	if cluster != nil {
		site.Work, site.Batch = filepath.Join(cluster.Dir, name), slurmBatch(cluster)
	}
	writePolicy(w, enrolAgent(w, site), &p)
	w.startSite(name)
	w.Cleanup(func() { w.stops[name]() })
}

func allowFor(code string, longest time.Duration) policy.Policy {
	return policy.Policy{Format: policy.Format, Allow: []policy.Rule{
		{Definition: code, Versions: []string{policy.AnyVersion}, MaxDuration: config.Duration(longest)},
	}}
}

// wantTrace checks from which attempts a job of the code "count" has its result.
func (w *stayWorld) wantTrace(job userapi.Ref, want string) {
	w.Helper()
	w.wait(job, uws.Completed)
	w.verify(job.ID)
	if got := w.readResults(job)["trace"]; got != want {
		w.Errorf("the trace is %q, want %q; attempts: %+v", got, want, w.job(job).Attempts)
	}
}

// stopPart waits until the code of an attempt at the site "long" has written the file ready, and then does what
// the end of its wall time would do. So no assertion depends on how fast the code starts or ends.
func (w *stayWorld) stopPart(job userapi.Ref, epoch int) {
	w.Helper()
	dir := filepath.Join(w.dir, "long", "state", "attempts", fmt.Sprint(job.ID, "-", epoch))
	eventually(w, "the code is ready for the signal", func() error {
		_, err := os.Stat(filepath.Join(dir, "work", "ready"))
		return err
	})
	if err := batch.RequestNotice(filepath.Join(dir, "meta"), batch.NoticeWallTime); err != nil {
		w.Fatal(err)
	}
}

func TestCheckpoints(t *testing.T) {
	t.Parallel()
	all := newPartsWorld(t, os.DirFS("testdata/checkpoints"), "count")
	all.addSite("short", allowFor("count", 4*time.Second), nil)
	all.addSite("long", allowFor("count", time.Hour), nil)
	all.addSite("closing", allowFor("count", 0), nil)
	limited := all.run("count", "RUNSITE", "short", "parts", "99", "EXECUTIONDURATION", "7")
	ignores := all.run("count", "RUNSITE", "short", "first", "ignores")
	saves := all.run("count", "RUNSITE", "long")
	crashes := all.run("count", "RUNSITE", "long", "later", "crashes")
	dies := all.run("count", "RUNSITE", "long", "later", "dies")
	for epoch := 1; epoch <= 4; epoch++ {
		all.stopPart(crashes, epoch)
		all.stopPart(dies, epoch)
		if epoch <= 2 {
			all.stopPart(saves, epoch)
		}
	}

	t.Run("a downtime is announced while the job runs", func(t *testing.T) {
		w := all.in(t)
		job := w.run("count", "RUNSITE", "closing", "RUNSITE", "spare", "parts", "2")
		w.readLogUntil(job, "stdout", "ready")
		soon := time.Now().Add(4 * time.Second)
		downtime := userapi.Downtime{Start: soon, End: soon.Add(time.Hour), Reason: "new disks"}
		if err := w.client.PlanDowntime(t.Context(), "closing", downtime); err != nil {
			t.Fatal(err)
		}
		all.addSite("spare", allowFor("count", 0), nil)
		w.wantTrace(job, "1\n2\n")
		if a := w.job(job).Attempts; a[0].Stopped != "stopped before a planned downtime" || a[1].Site != "spare" {
			t.Errorf("the attempts are %+v, want a stop for the downtime, and then the other site", a)
		}
	})

	t.Run("all interfaces show the parts", func(t *testing.T) {
		w := all.in(t)
		w.wantTrace(saves, "1\n2\n3\n")
		j := w.job(saves)
		if a := j.Attempts[1]; a.State != "stopped" || a.Part != 2 || a.Continues != 1 || a.Error != nil ||
			a.Checkpoint == nil || a.Checkpoint.Size != 4 || j.Checkpoint != nil {
			t.Errorf("the second attempt is %+v, and the job has kept %+v; want a part of 4 bytes, and nothing", a, j.Checkpoint)
		}
		w.wantIn(w.consort("job", "get", saves.ID), "stopped before the end of its wall time of 1 h")
		w.wantIn(w.mustGet("/jobs/"+saves.ID), "3, from the checkpoint of attempt 2")
		w.readProvenance(saves)
		for _, statement := range []string{
			"wasGeneratedBy(ent:ID.checkpoint.2, job:ID.a2", "used(job:ID.a3, ent:ID.checkpoint.2",
			"wasInformedBy(job:ID.a3, job:ID.a2, [prov:type='fed:continues'])",
		} {
			w.wantIn(w.mustGet(jobPath(saves, "/provn")), strings.ReplaceAll(statement, "ID", saves.ID))
		}
		if report, err := w.client.Verify(t.Context(), saves.ID); err != nil || !report.OK {
			t.Errorf("verify: %+v, %v", report, err)
		}
	})

	t.Run("the run limit counts all parts", func(t *testing.T) {
		w := all.in(t)
		w.wait(limited, uws.Aborted)
		j := w.job(limited)
		w.wantIn(j.Reason, "reached its run limit of 7")
		if len(j.Attempts) > 4 {
			t.Errorf("the attempts are %+v, want at most 4 parts of at least 2 s", j.Attempts)
		}
	})

	t.Run("three parts without a checkpoint", func(t *testing.T) {
		w := all.in(t)
		for reason, job := range map[string]userapi.Ref{"after the signal USR1: ": crashes, "must catch": dies} {
			w.waitForPhase(job, uws.Held)
			j := w.job(job)
			w.wantIn(j.Reason, reason)
			w.wantIn(w.readLogUntil(job, "stdout", "\n"), "trace: 1 4\n")
			if len(j.Attempts) != 4 || j.Checkpoint == nil || j.Checkpoint.Epoch != 1 {
				t.Errorf("the job has %d attempts and %+v, want 4 and the first checkpoint", len(j.Attempts), j.Checkpoint)
			}
		}

		w.waitForPhase(ignores, uws.Held)
		w.wantIn(w.consort("job", "get", ignores.ID), "did not end within 2 s")

		w.consort("job", "run", dies.ID)
		w.stopPart(dies, 5)
		eventually(t, "the job has run again from its checkpoint, twice", func() error {
			if a := w.job(dies).Attempts; len(a) < 6 || a[5].Continues != 1 {
				return fmt.Errorf("its attempts are %+v", a)
			}
			return nil
		})
		w.consort("job", "abort", dies.ID)
		w.waitForNoProcess(dies)
	})

	t.Run("quota, backup and deletion", func(t *testing.T) {
		w := all.in(t)
		usedBytes := func() int64 {
			usage, err := w.client.Usage(t.Context(), "")
			if err != nil {
				t.Fatal(err)
			}
			return usage.UsedBytes
		}
		backup := filepath.Join(t.TempDir(), "backup")
		w.consort("cluster", "backup", backup)
		if !backupHas(t, backup, "1\n") {
			t.Error("the backup does not have the checkpoint of a held job")
		}

		w.consort("job", "rm", "--yes", dies.ID) // its outputs may still arrive
		before, logs := usedBytes(), 0
		for _, attempt := range []string{"1", "2", "3", "4"} {
			for _, stream := range []string{"stdout", "stderr"} {
				logs += len(w.mustGet("/api/v1/jobs/" + crashes.ID + "/logs/" + stream + "?attempt=" + attempt))
			}
		}
		w.consort("job", "rm", "--yes", crashes.ID)
		if freed := before - usedBytes(); freed != int64(2+logs) {
			t.Errorf("the deletion of a held job has freed %d bytes of the quota, want the 2 of its checkpoint and the %d of "+
				"its logs", freed, logs)
		}
	})
}

// TestUntidyCheckpoint: the first part saves a link to a folder. The second one saves, but forgets its exit code.
func TestUntidyCheckpoint(t *testing.T) {
	t.Parallel()
	const source = `format = 2
name = "untidy"
version = "1"
title = "Untidy"
files = ["run.sh"]
output = [{ name = "trace", main = true, file = "state/1/trace" }]
run.command = ["sh", "run.sh"]
resources.memory = "50 MiB"
checkpoint = { files = ["state"], signal = "USR1", notice = "2s", exit = 85 }
`
	const script = `if [ -e state ]; then trap 'exit 0' USR1; else trap 'exit 85' USR1; fi
mkdir -p state/1
ln -s 1 state/latest
echo part >>state/1/trace
touch ready
while :; do sleep 0.2; done
`
	files := fstest.MapFS{"untidy/definition.toml": {Data: []byte(source)}, "untidy/run.sh": {Data: []byte(script)}}
	w := newPartsWorld(t, files, "untidy")
	w.addSite("long", allowFor("untidy", time.Hour), nil)
	job := w.run("untidy")
	w.stopPart(job, 1)
	w.stopPart(job, 2)
	w.wait(job, uws.Completed)
	shown := w.consort("job", "get", job.ID)
	w.wantIn(shown, `"state/latest" is not in the checkpoint`)
	w.wantIn(shown, "exited with 0 instead of 85, so it is treated as finished")
}

// TestCodeEndsPart: a code that watches the clock ends with the exit code for "saved", without a signal.
func TestCodeEndsPart(t *testing.T) {
	t.Parallel()
	const source = `format = 2
name = "clock"
version = "1"
title = "Clock"
files = ["run.sh"]
duration = { default = "10d" }
parameter = [{ name = "saves", type = "int" }]
output = [{ name = "trace", main = true, file = "trace" }]
run.command = ["sh", "run.sh", "{param.saves}"]
resources.memory = "50 MiB"
checkpoint = { files = ["trace"], signal = "USR1", notice = "2s", exit = 85 }
`
	const script = `left=$((CONSORT_PART_END - $(date +%s)))
[ $left -gt 3000 ] && [ $left -le 3600 ] || { echo "$left s are left, want an hour" >&2; exit 1; }
[ $CONSORT_EPOCH -le $1 ] || exit 85
echo $CONSORT_EPOCH >>trace
[ $CONSORT_EPOCH = 3 ] && [ $1 = 3 ] || exit 85
`
	files := fstest.MapFS{"clock/definition.toml": {Data: []byte(source)}, "clock/run.sh": {Data: []byte(script)}}
	w := newPartsWorld(t, files, "clock")
	w.addSite("long", allowFor("clock", time.Hour), nil)
	always, once, never := w.run("clock", "saves", "3"), w.run("clock", "saves", "1"), w.run("clock", "saves", "0")
	endless := w.run("clock", "saves", "100")

	w.wantTrace(always, "1\n2\n3\n")
	w.wantIn(w.job(always).Attempts[0].Stopped, "stopped by the code itself")

	w.waitForPhase(once, uws.Held)
	if j := w.job(once); len(j.Attempts) != 4 || j.Checkpoint == nil {
		t.Errorf("the job has %d attempts and %+v, want 4 and its first checkpoint", len(j.Attempts), j.Checkpoint)
	}
	w.wait(never, uws.Error)
	w.wantIn(w.consort("job", "get", never.ID), "wrote none of its checkpoint files")

	for _, parts := range []int{5, 10} {
		eventually(t, "the job is held for its short parts", func() error {
			if j := w.job(endless); len(j.Attempts) != parts || !strings.Contains(j.Reason, "5 parts in a row by itself") {
				return fmt.Errorf("it has %d attempts, want %d; its reason is %q", len(j.Attempts), parts, j.Reason)
			}
			return nil
		})
		if w.waitForPhase(endless, uws.Held); parts == 5 {
			w.consort("job", "run", endless.ID)
		}
	}
}

// TestCheckpointKeepsFiles compares what a code has left in one part with what it finds in the next.
func TestCheckpointKeepsFiles(t *testing.T) {
	t.Parallel()
	const source = `format = 2
name = "keeps"
version = "1"
title = "Keeps"
files = ["run.sh"]
input = [{ name = "data" }, { name = "todo", file = "todo/", multiplicity = "*", writable = true }]
output = [{ name = "found", main = true, file = "found" }, { name = "left", file = "left" }]
run.command = ["sh", "run.sh"]
resources.memory = "50 MiB"
checkpoint = { files = ["state", "left", "todo", "stat.bin"], signal = "USR1", notice = "2s", exit = 85 }
`
	const script = `list() { ls -dt data todo/* state/* state/*/*; ls -dl state/* state/*/* | cut -c 1-10; }
if [ -e left ]; then list >found; exit; fi
trap 'exit 85' USR1
mkdir -p state/a state/b
for file in state/b/1 state/a/2 state/a/3 state/a/1; do sleep 0.02; echo same >$file; done
touch -t 200001010000 state/a/3
chmod 750 state/a/2 state/b
chmod 444 state/b/1
rm todo/done
list >left
touch ready
while :; do sleep 0.2; done
`
	files := fstest.MapFS{"keeps/definition.toml": {Data: []byte(source)}, "keeps/run.sh": {Data: []byte(script)}}
	w := newPartsWorld(t, files, "keeps")
	w.addSite("long", allowFor("keeps", time.Hour), nil)
	job := w.submit(userapi.Submission{Definition: "keeps", Uploads: []userapi.Upload{
		upload("data", "data", nil), upload("todo", "done", nil), upload("todo", "open", nil),
	}})
	w.stopPart(job, 1)
	w.wait(job, uws.Completed)
	if got := w.readResults(job); got["found"] != got["left"] || !strings.Contains(got["left"], "-rwxr-x---") {
		t.Errorf("the second part found\n%swant what the first has left:\n%s", got["found"], got["left"])
	}
	w.wantIn(w.job(job).Attempts[0].Stopped, `no file matches "stat.bin"`)
	w.wantIn(strings.Join(w.job(job).Notes, "\n"), `so the code continued without them: "stat.bin"`)
}

// backupHas reports whether a backup has a file with a content.
func backupHas(t *testing.T, path, content string) (found bool) {
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	backup, err := backupfile.NewReader(bytes.NewReader(data))
	if err == nil {
		_, err = backup.Files(func(_ string, _ int64, file io.Reader) error {
			text, err := io.ReadAll(file)
			found = found || string(text) == content
			return err
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// TestCheckpointAtPreemption: Slurm sends TERM to all processes, and the code must get USR1. With a grace time, Slurm
// signals only the steps: the idle one of the wrapper, and that of a script, which then ends with success.
func TestCheckpointAtPreemption(t *testing.T) {
	testenv.Soak(t)
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 1, Lines: []string{
		"PreemptType=preempt/partition_prio", "PreemptMode=CANCEL", "KillWait=100",
		"ProctrackType=proctrack/linuxproc",
		"PartitionName=strong Nodes=ALL PriorityTier=100 PreemptMode=OFF",
	}})
	w := newPartsWorld(t, os.DirFS("testdata/checkpoints"), "count")
	w.addSite("weak", allowFor("count", 0), cluster)

	preempt := func(action, want string) userapi.Ref {
		job := w.run("count", "RUNSITE", "weak", "parts", "2", "first", action)
		w.readLogUntil(job, "stdout", "ready")
		eventually(t, "the job has its idle step", func() error {
			if n := cluster.IdleSteps(); n != 1 {
				return fmt.Errorf("it has %d", n)
			}
			return nil
		})
		if want == "by a preemption" {
			eventually(t, "the job has the note while it runs", func() error {
				if shown := w.consort("job", "get", job.ID); !strings.Contains(shown, "ignore the signal TERM") {
					return fmt.Errorf("it shows %s", shown)
				}
				return nil
			})
		}
		cluster.Run("sbatch", "-p", "strong", "-c", "4", "--mem=100", "-o", "/dev/null", "--wrap", "true")
		w.wantTrace(job, "1\n2\n")
		w.wantIn(w.job(job).Attempts[0].Stopped, want)
		return job
	}
	w.wantIn(w.consort("job", "get", preempt("saves", "by a preemption").ID), "ignore the signal TERM")
	cluster.Run("scontrol", "update", "PartitionName=main", "GraceTime=600")
	preempt("saves", "by the batch system")
	preempt("steps", "by the batch system")
}

// readRecipe returns the files of the recipe for REBOUND, with another notice, and with software of the site.
func readRecipe(t *testing.T, notice time.Duration) fstest.MapFS {
	page, err := os.ReadFile(testenv.RepositoryPath("docs/authors/checkpoints.md"))
	if err != nil {
		t.Fatal(err)
	}
	files := fstest.MapFS{}
	for _, m := range regexp.MustCompile(`(?s)cat > (\S+) <<'END'\n(.*?\n)END\n`).FindAllStringSubmatch(string(page), -1) {
		m[2] = regexp.MustCompile(`packages\..*`).ReplaceAllString(m[2], `software = [{ name = "rebound" }]`)
		files[m[1]] = &fstest.MapFile{Data: []byte(strings.Replace(m[2], `"2m"`, fmt.Sprintf("%q", notice), 1))}
	}
	return files
}

// awaitsSignal makes the recipe slow on any machine, without load: three times, and always at the site "first".
const awaitsSignal = `    while not asked and (sim.steps_done <= 3000 or "/first/" in os.getcwd()):
        __import__("time").sleep(0.1)
`

// TestRebound stops a real integration at least three times by wall time, and moves it once. A partition of Slurm
// limits the time.
func TestRebound(t *testing.T) {
	testenv.Soak(t)
	t.Parallel()
	const steps = "100"
	prefix := testenv.NeedRebound(t)
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true})
	cluster.Run("scontrol", "update", "PartitionName=main", "MaxTime=1", "DefaultTime=1")

	files := readRecipe(t, 25*time.Second)
	code := files["planets/planets.py"]
	alone := exec.CommandContext(t.Context(), prefix+"/bin/python", "-c", string(code.Data), steps)
	alone.Dir = t.TempDir()
	out, err := alone.CombinedOutput()
	orbits, readErr := os.ReadFile(filepath.Join(alone.Dir, "orbits.txt"))
	if err != nil || readErr != nil {
		t.Fatalf("REBOUND alone: %v, %v\n%s", err, readErr, out)
	}
	want := string(orbits)

	code.Data = bytes.Replace(code.Data, []byte("    if asked:"), []byte(awaitsSignal+"    if asked:"), 1)
	w := newPartsWorld(t, files, "planets")
	p := allowFor("planets", 0)
	p.Software = map[string]policy.Software{"rebound": {Conda: prefix}}
	w.addSite("first", p, cluster)
	job := w.run("planets", "steps", steps)
	await := func(what string, isDone func(*userapi.Job) bool) {
		eventuallyWithin(t, 5*waitLimit, what, func() error {
			j := w.job(job)
			if isDone(j) || uws.Phase(j.Phase).Final() {
				return nil
			}
			if uws.Phase(j.Phase) == uws.Held { // on a busy machine, Python can need longer to start than a part lasts
				w.consort("job", "run", job.ID)
			}
			return fmt.Errorf("it is %s: %s", j.Phase, j.Reason)
		})
	}
	await("the job has a checkpoint", func(j *userapi.Job) bool { return j.Checkpoint != nil })
	if err := w.client.SetClosed(t.Context(), userapi.Closed{Kind: "site", Name: "first", Closed: true}); err != nil {
		t.Fatal(err)
	}
	w.addSite("second", p, cluster)

	await("the job has ended", func(*userapi.Job) bool { return false })
	w.wait(job, uws.Completed)
	if got := w.readResults(job)["orbits"]; got != want {
		t.Errorf("in parts, the orbits are\n%swant those of one run:\n%s", got, want)
	}
	attempts, stops := w.job(job).Attempts, 0
	for _, a := range attempts {
		if a.Checkpoint != nil && strings.Contains(a.Stopped, "wall time") {
			stops++
		}
	}
	if stops < 3 || attempts[0].Site != "first" || attempts[len(attempts)-1].Site != "second" {
		t.Errorf("%d stops in %+v, want at least 3, and a change of the site", stops, attempts)
	}
	t.Log(w.consort("job", "get", job.ID))
}
