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
	"consort/agent/batch/slurm/slurmtest"
	"consort/agent/policy"
	"consort/shared/backupfile"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// newPartsWorld returns a world with one code, and without a site that runs it.
func newPartsWorld(t *testing.T, files fs.FS, code string) *stayWorld {
	w := &stayWorld{user: newInProcess(t).userIn(t), stops: map[string]func(){}}
	bundle, err := definition.Load(files, code)
	if err == nil {
		_, err = w.client.Publish(t.Context(), bundle, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	return w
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
		site.Work, site.Batch = filepath.Join(cluster.Dir, name), agent.Batch{System: "slurm"}
	}
	done, err := agent.Enrol(w.Context(), site)
	if err != nil {
		w.Fatal(err)
	}
	writePolicy(w, done.PolicyFile, &p)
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
	if got := w.readResults(job)["trace"]; got != want {
		w.Errorf("the trace is %q, want %q; attempts: %+v", got, want, w.job(job).Attempts)
	}
}

func TestCheckpoints(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	all := newPartsWorld(t, os.DirFS("testdata/checkpoints"), "count")
	all.addSite("short", allowFor("count", 4*time.Second), nil)
	all.addSite("closing", allowFor("count", 0), nil)
	saves, limited := all.run("count", "RUNSITE", "short"),
		all.run("count", "RUNSITE", "short", "parts", "99", "EXECUTIONDURATION", "7")
	held := map[string]userapi.Ref{}
	for later, reason := range map[string]string{
		"crashes": "after the signal USR1: ", "ignores": "did not end within 2 s", "dies": "must catch the signal USR1",
	} {
		held[reason] = all.run("count", "RUNSITE", "short", "later", later)
	}

	t.Run("a downtime is announced while the job runs", func(t *testing.T) {
		w := all.in(t)
		job := w.run("count", "RUNSITE", "closing", "RUNSITE", "spare", "parts", "2")
		w.readLogUntil(job, "stdout", "trace: 1")
		soon := time.Now().Add(4 * time.Second)
		downtime := userapi.Downtime{Start: soon, End: soon.Add(time.Hour), Reason: "new disks"}
		if err := w.client.PlanDowntime(t.Context(), "closing", downtime); err != nil {
			t.Fatal(err)
		}
		all.addSite("spare", allowFor("count", 0), nil)
		w.wantTrace(job, "1\n2\n")
		if a := w.job(job).Attempts; a[0].Stopped != "stopped before a planned downtime" || a[1].Site != "spare" ||
			a[0].WallSeconds > 20 { // a poll waits for longer
			t.Errorf("the attempts are %+v, want a prompt stop for the downtime, and then the other site", a)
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
		w.wantIn(w.consort("job", "get", saves.ID), "stopped before the end of its wall time of 4 s")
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
		if len(j.Attempts) < 2 || len(j.Attempts) > 4 {
			t.Errorf("the attempts are %+v, want 2 to 4 parts of at least 2 s", j.Attempts)
		}
	})

	t.Run("three parts without a checkpoint", func(t *testing.T) {
		w := all.in(t)
		for reason, job := range held {
			w.waitForPhase(job, uws.Held)
			j := w.job(job)
			w.wantIn(j.Reason, reason)
			w.wantIn(w.readLogUntil(job, "stdout", "\n"), "trace: 1 4\n")
			if len(j.Attempts) != 4 || j.Checkpoint == nil || j.Checkpoint.Epoch != 1 {
				t.Errorf("the job has %d attempts and %+v, want 4 and the first checkpoint", len(j.Attempts), j.Checkpoint)
			}
		}
		job := held["must catch the signal USR1"]
		w.consort("job", "run", job.ID)
		eventually(t, "the job has run again from its checkpoint, twice", func() error {
			if a := w.job(job).Attempts; len(a) < 6 || a[5].Continues != 1 {
				return fmt.Errorf("its attempts are %+v", a)
			}
			return nil
		})
		w.consort("job", "abort", job.ID)
		w.waitForNoProcess(job)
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

		w.consort("job", "rm", "--yes", held["must catch the signal USR1"].ID) // its outputs may still arrive
		before := usedBytes()
		w.consort("job", "rm", "--yes", held["did not end within 2 s"].ID)
		if freed := before - usedBytes(); freed != 2 {
			t.Errorf("the deletion of a held job has freed %d bytes of the quota, want the 2 of its checkpoint", freed)
		}
	})
}

// TestUntidyCheckpoint: the first part saves a link to a folder. The second one saves, but forgets its exit code.
func TestUntidyCheckpoint(t *testing.T) {
	testenv.Slow(t)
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
while :; do sleep 0.2; done
`
	files := fstest.MapFS{"untidy/definition.toml": {Data: []byte(source)}, "untidy/run.sh": {Data: []byte(script)}}
	w := newPartsWorld(t, files, "untidy")
	w.addSite("short", allowFor("untidy", 4*time.Second), nil)
	job := w.run("untidy")
	w.wait(job, uws.Completed)
	shown := w.consort("job", "get", job.ID)
	w.wantIn(shown, `"state/latest" is not in the checkpoint`)
	w.wantIn(shown, "ended with 0 instead of 85; so it counts as finished")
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

// TestCheckpointAtPreemption: Slurm sends TERM to all processes, and the code must get USR1.
func TestCheckpointAtPreemption(t *testing.T) {
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 1, Lines: []string{
		"PreemptType=preempt/partition_prio", "PreemptMode=CANCEL", "KillWait=20",
		"PartitionName=strong Nodes=ALL PriorityTier=100 PreemptMode=OFF",
	}})
	t.Setenv("SLURM_CONF", cluster.ConfFile)
	w := newPartsWorld(t, os.DirFS("testdata/checkpoints"), "count")
	w.addSite("weak", allowFor("count", 0), cluster)

	job := w.run("count", "parts", "2")
	w.readLogUntil(job, "stdout", "trace: 1")
	cluster.Run("sbatch", "-p", "strong", "-c", "4", "--mem=100", "-o", "/dev/null", "--wrap", "true")
	w.wantTrace(job, "1\n2\n")
	w.wantIn(w.job(job).Attempts[0].Stopped, "by a preemption")
}

// readRecipe returns the files of the recipe for REBOUND, with another notice.
func readRecipe(t *testing.T, notice time.Duration) fstest.MapFS {
	page, err := os.ReadFile(testenv.RepositoryPath("docs/authors/checkpoints.md"))
	if err != nil {
		t.Fatal(err)
	}
	files := fstest.MapFS{}
	for _, m := range regexp.MustCompile(`(?s)cat > (\S+) <<'END'\n(.*?\n)END\n`).FindAllStringSubmatch(string(page), -1) {
		files[m[1]] = &fstest.MapFile{Data: []byte(strings.Replace(m[2], `"2m"`, fmt.Sprintf("%q", notice), 1))}
	}
	return files
}

// TestRebound stops a real integration at least three times by wall time, and moves it once. The sites limit the time
// by their policy; with -soak, a partition of Slurm does.
func TestRebound(t *testing.T) {
	prefix := testenv.NeedRebound(t)
	var cluster *slurmtest.Cluster
	longest, notice, work := 6*time.Second, 3*time.Second, 3*time.Second
	if *soak {
		cluster = slurmtest.Start(t, slurmtest.Options{NoAccounting: true})
		cluster.Run("scontrol", "update", "PartitionName=main", "MaxTime=1", "DefaultTime=1")
		t.Setenv("SLURM_CONF", cluster.ConfFile)
		longest, notice, work = 0, 25*time.Second, 35*time.Second
	} else {
		t.Parallel()
	}
	files := readRecipe(t, notice)
	integrate := func(steps int) (result string, cpu time.Duration) {
		cmd := exec.CommandContext(t.Context(), prefix+"/bin/python", "-c", string(files["planets/planets.py"].Data),
			fmt.Sprint(steps))
		cmd.Dir = t.TempDir()
		out, err := cmd.CombinedOutput()
		orbits, readErr := os.ReadFile(filepath.Join(cmd.Dir, "orbits.txt"))
		if err != nil || readErr != nil {
			t.Fatalf("REBOUND alone: %v, %v\n%s", err, readErr, out)
		}
		return string(orbits), cmd.ProcessState.UserTime()
	}
	// The machine decides how many steps are too many for three parts. The fastest of some samples counts.
	const sample = 500
	_, start := integrate(0)
	fastest := time.Hour
	for range 3 {
		_, cpu := integrate(sample)
		fastest = min(fastest, max(cpu-start, cpu/2))
	}
	steps := int(sample * 5 * work.Seconds() / fastest.Seconds())

	w := newPartsWorld(t, files, "planets")
	p := allowFor("planets", longest)
	p.Software = map[string]policy.Software{"rebound": {Conda: prefix}}
	w.addSite("first", p, cluster)
	job := w.run("planets", "steps", fmt.Sprint(steps))
	eventually(t, "the second part runs", func() error {
		if a := w.job(job).Attempts; len(a) < 2 || a[1].Running.IsZero() {
			return fmt.Errorf("the attempts are %+v", a)
		}
		return nil
	})
	if err := w.client.SetClosed(t.Context(), userapi.Closed{Kind: "site", Name: "first", Closed: true}); err != nil {
		t.Fatal(err)
	}
	w.addSite("second", p, cluster)

	want, _ := integrate(steps)
	eventuallyWithin(t, 60*work, "the job has ended", func() error {
		if j := w.job(job); !uws.Phase(j.Phase).Final() {
			return fmt.Errorf("it is %s: %s", j.Phase, j.Reason)
		}
		return nil
	})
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
