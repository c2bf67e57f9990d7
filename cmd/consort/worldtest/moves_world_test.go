package worldtest

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/agent/batch/sitetest"
	"consort/agent/batch/slurm/slurmtest"
	"consort/agent/policy"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// startsLate makes Slurm keep a job in its queue for longer than any test.
const startsLate = "--begin=now+2hours"

// moveWorld is a coordinator and two sites in one Slurm, as programs. Jobs wait at the site "busy", and start at "free".
type moveWorld struct {
	*user
	node       *standalone
	cluster    *slurmtest.Cluster
	work       string // contains the work folders of the sites
	busy, free *moveSite
}

type moveSite struct {
	*process // nil before the first start
	w        *moveWorld
	name     string
	dir      string
	program  string
}

// newMoveWorld starts no agent. If work is empty, the work folders are on the local disk.
func newMoveWorld(t *testing.T, cluster *slurmtest.Cluster, work string, config ...string) *moveWorld {
	node := newMoveNode(t, config...)
	node.share(t)
	node.startCoordinator(t, "")
	if work == "" {
		work = node.dir
	}

	w := &moveWorld{user: node.userIn(t), node: node, cluster: cluster.For(t), work: work}
	w.busy = w.addSite("busy", startsLate)
	w.free = w.addSite("free")
	return w
}

func newMoveNode(t *testing.T, config ...string) *standalone {
	node := &standalone{
		world: newWorld(t), programs: programs(t), http: testenv.ReserveAddress(t), sftp: testenv.ReserveAddress(t),
		config: strings.Join(config, "\n"),
	}
	node.token = operatorToken

	// A code that names a file in /tmp is not packed, but the log of starts is meant to be shared.
	runProgram(t, "sed", "-i", "s|/tmp/|/''tmp/|g", filepath.Join(node.definitions, "work", "work.sh"))
	return node
}

// shell runs commands as the account of the sites, which is also the user's account.
func (w *moveWorld) shell(format string, args ...any) string {
	w.Helper()
	words := append(w.cluster.EnterAsAccount(), "HOME="+filepath.Join(w.dir, "home"), "CONSORT_SERVER="+w.url,
		"CONSORT_TOKEN="+w.token, "bash", "-ec", `PATH=$0:$PATH; mkdir -p ~; cd; `+fmt.Sprintf(format, args...),
		filepath.Dir(w.node.programs.Consort))
	var messages strings.Builder
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stderr = &messages

	out, err := cmd.Output()
	if err != nil {
		w.Fatalf("%s: %v\n%s%s", format, err, out, &messages)
	}
	return strings.TrimSpace(string(out))
}

// addSite enrols a site that runs the code "work" with some options of sbatch. The site does not pack.
func (w *moveWorld) addSite(name string, options ...string) *moveSite {
	invitation, err := w.client.AddSite(w.Context(), userapi.AddSite{Name: name})
	if err != nil {
		w.Fatal(err)
	}

	program := w.node.programs.Agent
	s := &moveSite{w: w, name: name, dir: filepath.Join(w.dir, name), program: program}
	w.shell("echo %s | %s enroll --server %s --token-file - --batch slurm --dir %s --work %s/%s-work",
		invitation.Token, program, w.url, s.dir, w.work, name)
	s.setPacking(false)
	s.allow(policy.Rule{Definition: "work", Versions: []string{policy.AnyVersion}, Options: options})
	return s
}

func (s *moveSite) setPacking(packs bool) {
	s.w.shell("sed -i 's/^pack = .*/pack = %t/' %s/agent.toml", packs, s.dir)
}

func (s *moveSite) allow(rule policy.Rule) {
	file := filepath.Join(s.dir, "policy.toml")
	writePolicy(s.w, file, &policy.Policy{Format: policy.Format, Allow: []policy.Rule{rule}})
	s.w.cluster.Run("chown", sitetest.Account, file)
}

// start starts the agent. If failpoint is not empty, the agent kills itself there.
func (s *moveSite) start(failpoint string) {
	run := []string{s.program, "run", "--config", filepath.Join(s.dir, "agent.toml")}
	s.process = launch(s.w.T, failpoint, slices.Concat(s.w.cluster.EnterAsAccount(), run)...)
	s.process.name = "agent of " + s.name
}

// awaitQueue waits until a job is in the batch queue of a site, and returns the id of its batch job.
func (u *user) awaitQueue(job userapi.Ref, site string) (batchID string) {
	u.Helper()
	eventually(u, "the job waits at "+site, func() error {
		j := u.job(job)
		if len(j.Attempts) == 0 || lastAttempt(j).State != "submitted" || lastAttempt(j).Site != site {
			return fmt.Errorf("it has the reason %q and the attempts %+v", j.Reason, j.Attempts)
		}
		batchID = lastAttempt(j).BatchID
		return nil
	})
	return batchID
}

// beginMove submits a job, and lets its move go on until the agent of the busy site dies at a failpoint.
func (w *moveWorld) beginMove(failpoint string) (job userapi.Ref, batchID string) {
	job = w.run("work")
	w.busy.start(failpoint)
	batchID = w.awaitQueue(job, "busy")
	w.free.start("")
	w.busy.waitKilledAt(failpoint)
	return job, batchID
}

func (w *moveWorld) startBatchJob(id string) {
	w.cluster.Run("scontrol", "update", "JobId="+id, "StartTime=now")
}

func (w *moveWorld) awaitCodeStart(job userapi.Ref) {
	w.Helper()
	eventually(w, "the code starts", func() error {
		if len(w.codeStarts(w, job.ID)) == 0 {
			return errors.New("it has not")
		}
		return nil
	})
}

// awaitGone waits until Slurm has no batch job with an id that waits or runs.
func (w *moveWorld) awaitGone(batchID string) {
	w.Helper()
	eventually(w, "the batch job "+batchID+" is gone", func() error {
		queue := w.cluster.Run("squeue", "--noheader", "--array", "--format=%i")
		if slices.Contains(strings.Fields(queue), batchID) {
			return fmt.Errorf("the queue has %q", queue)
		}
		return nil
	})
}

// wantMoved checks that a job has left its first site by a move, and has run once at the free site.
func (w *moveWorld) wantMoved(job userapi.Ref) {
	w.Helper()
	w.wait(job, uws.Completed)
	w.checkStartedOnce(job)

	j := w.job(job)
	if first := j.Attempts[0]; first.Move == nil || first.Move.Reason == "" || lastAttempt(j).Site != "free" {
		w.Errorf("the attempts are %+v, want a move with a reason, and a run at the free site", j.Attempts)
	}
	w.awaitGone(j.Attempts[0].BatchID)
}

// wantStayed checks that a job has run once, in its first attempt.
func (w *moveWorld) wantStayed(job userapi.Ref) {
	w.Helper()
	w.wait(job, uws.Completed)
	w.checkStartedOnce(job)
	if attempts := w.job(job).Attempts; len(attempts) != 1 {
		w.Errorf("the attempts are %+v, want only one", attempts)
	}
}

// awaitWhy waits until "consort job why" prints a text.
func (w *moveWorld) awaitWhy(job userapi.Ref, want string) {
	w.Helper()
	eventually(w, "job why says: "+want, func() error {
		if out, _ := w.cli(0, "job", "why", job.ID); !strings.Contains(out, want) {
			return errors.New(out)
		}
		return nil
	})
}
