package worldtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"consort/agent/batch/sitetest"
	"consort/agent/batch/slurm/slurmtest"
	"consort/agent/policy"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// TestNFS runs jobs in Slurm, with the work folder on real NFS. Its clients cache for ten minutes, so what they show
// too late does not show within waitLimit.
func TestNFS(t *testing.T) {
	t.Parallel()
	programs(t)
	sitetest.OnSharedFS(t, nil, func(t *testing.T, fs *sitetest.SharedFS) {
		waitLimit = busyGuestLimit
		w := newNFSWorld(t, fs)
		for _, c := range []struct {
			name string
			test func(nfsUser)
		}{
			{"news", nfsUser.seesNews}, {"quota", nfsUser.meetsQuota}, {"own quota", nfsUser.fillsQuota},
			{"hang", nfsUser.meetsHang}, {"doctor", nfsUser.asksDoctor}, {"packages", nfsUser.bringsPackages},
			{"moves", nfsUser.movesJobs},
		} {
			run := func(t *testing.T) {
				testenv.SoakExcept(t, c.name, "news", "quota")
				c.test(nfsUser{w.userIn(t), w, fs.For(t)})
			}
			if !t.Run(c.name, run) {
				return // its jobs still have the cores
			}
		}
	})
}

// busyGuestLimit is waitLimit on the guest's one CPU. It is still shorter than the caches.
const busyGuestLimit = 7 * time.Minute

// TestFaultsOnNFS is TestFaults with the work folders on NFS 3, whose server also hangs.
func TestFaultsOnNFS(t *testing.T) {
	testenv.Soak(t)
	programs(t)
	settings := []string{"OPTIONS=vers=3,actimeo=600", "MEMORY=6000"}
	sitetest.OnSharedFS(t, settings, func(t *testing.T, fs *sitetest.SharedFS) {
		waitLimit = busyGuestLimit
		plain := nfsTrial
		plain.fs = fs
		packed := plain
		packed.pack = true
		t.Run("arrays", plain.run)
		t.Run("packing", packed.run)
	})
}

// TestWaysAgreeOnNFS is TestWaysAgreeInSlurm with the work folders on NFS.
func TestWaysAgreeOnNFS(t *testing.T) {
	testenv.Soak(t)
	sitetest.OnSharedFS(t, []string{"MEMORY=6000"}, func(t *testing.T, fs *sitetest.SharedFS) {
		waitLimit = busyGuestLimit
		compareWays(t, startWaysCluster(t, fs.Enter(sitetest.Node)), fs.Folder("ways", "nobody"), 1, 1)
	})
}

// nfsWorld is a site whose agent runs as an ordinary account on one client of NFS, and its jobs on another.
type nfsWorld struct {
	*standalone
	cluster *slurmtest.Cluster
	work    string
	owner   testing.TB // the test with which the programs end
}

func newNFSWorld(t *testing.T, fs *sitetest.SharedFS) *nfsWorld {
	fs.Run(sitetest.Server, "sysctl", "-q", "vm.dirty_expire_centisecs=60000") // so long, nodes keep what was written
	w := &nfsWorld{
		standalone: &standalone{world: newWorld(t), http: testenv.ReserveAddress(t), sftp: testenv.ReserveAddress(t)},
		cluster:    slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 1, Daemons: fs.Enter(sitetest.Node)}),
		work:       fs.Folder("work", sitetest.Account),
		owner:      t,
	}
	w.token = aliceToken
	w.share(t)
	w.addDefinitions(t, "testdata/nfs")
	w.startCoordinator(t, "")

	invitation, err := w.operator(t).AddSite(t.Context(), userapi.AddSite{Name: "meudon"})
	if err != nil {
		t.Fatal(err)
	}
	enrol := w.asAgent(w.programs.Agent, "enroll", "--server", w.url, "--token-file", "-", "--batch", "slurm",
		"--dir", w.agentDir(), "--work", w.work)
	enrol.Stdin = strings.NewReader(invitation.Token + "\n")
	if out, err := enrol.CombinedOutput(); err != nil {
		t.Fatalf("enroll: %v\n%s", err, out)
	}
	writePolicy(t, filepath.Join(w.agentDir(), "policy.toml"), &policy.Policy{
		Format: policy.Format, Allow: []policy.Rule{{Definition: "shell", Versions: []string{policy.AnyVersion}}},
	})
	w.cluster.Run("chown", "-R", sitetest.Account, w.agentDir())
	w.runAgent(t)
	return w
}

func (w *nfsWorld) runAgent(t testing.TB) {
	run := w.asAgent(w.programs.Agent, "run", "--config", filepath.Join(w.agentDir(), "agent.toml"))
	w.agent = launch(t, "", run.Args...)
	w.agent.name = "agent"
}

func (w *nfsWorld) asAgent(words ...string) *exec.Cmd {
	words = append(w.cluster.EnterAsAccount(), words...)
	return exec.Command(words[0], words[1:]...)
}

type nfsUser struct {
	*user
	site *nfsWorld
	fs   *sitetest.SharedFS
}

// gatedJob is a job whose script stops at each command "gate".
type gatedJob struct {
	userapi.Ref
	u    nfsUser
	pipe string
}

// start submits a script, and waits until it is at its first gate. A gate starts no process, because the end of one
// would make the node send the logs.
func (u nfsUser) start(scripts ...string) (all []gatedJob) {
	u.Helper()
	for _, script := range scripts {
		j := gatedJob{u: u, pipe: filepath.Join(u.dir, newKey())}
		if err := errors.Join(syscall.Mkfifo(j.pipe, 0), os.Chmod(j.pipe, 0o666)); err != nil {
			u.Fatal(err)
		}
		s := submission("shell")
		script = fmt.Sprintf("gate() { exec 5<>%s; : >%[1]s.reached; read -r _ <&5; }\n%s\n", j.pipe, script)
		s.Uploads = []userapi.Upload{upload("script", "script.sh", []byte(script))}
		j.Ref = u.submit(s)
		all = append(all, j)
	}
	for _, j := range all {
		j.awaitGate()
	}
	return all
}

func (j gatedJob) awaitGate() {
	j.u.Helper()
	eventually(j.u, "the script is at its gate", func() error {
		if os.Remove(j.pipe+".reached") == nil {
			return nil
		}
		return j.describe()
	})
}

func (j gatedJob) describe() error {
	time.Sleep(500 * time.Millisecond) // the guest has one CPU for everything
	job := j.u.job(j.Ref)
	return fmt.Errorf("it is %s, with the reason %q", job.Phase, job.Reason)
}

// open lets the script pass its gate. The wrapper may have ended the script there, because of a refused write. So the
// pipe is also opened for reading: otherwise opening it would wait forever.
func (j gatedJob) open() {
	j.u.Helper()
	pipe, err := os.OpenFile(j.pipe, os.O_RDWR, 0)
	if err != nil {
		j.u.Fatal(err)
	}
	defer pipe.Close()
	if _, err := pipe.WriteString("\n"); err != nil {
		j.u.Fatal(err)
	}
}

func (j gatedJob) awaitReason(want string) {
	j.u.Helper()
	eventually(j.u, "the job says: "+want, func() error {
		if err := j.describe(); !strings.Contains(err.Error(), want) {
			return err
		}
		return nil
	})
}

func (j gatedJob) wantAnswer(want string) {
	j.u.Helper()
	j.u.wait(j.Ref, uws.Completed)
	if got := j.u.readResults(j.Ref)["answer"]; got != want {
		j.u.Errorf("the answer is %.80q, want %q", got, want)
	}
}

// seesNews: start, log, progress and end show in time, and so does the last size of a file that was looked at before.
func (u nfsUser) seesNews() {
	const script = `echo first >answer; gate
echo a line; exec 6>"$CONSORT_PROGRESS_FILE"; echo "0.5 half" >&6; gate
echo second >>answer`
	jobs := u.start(script, script, script)
	j := jobs[0]
	u.waitForPhase(j.Ref, uws.Executing)
	if out, err := u.site.asAgent("ls", "-lR", u.site.work).CombinedOutput(); !strings.Contains(string(out), "answer") {
		u.Fatalf("ls has not found the file answer: %v\n%s", err, out)
	}
	for _, j := range jobs {
		j.open()
	}
	u.readLogUntil(j.Ref, "stdout", "a line")
	eventually(u, "the progress shows", func() error {
		if got := u.job(j.Ref).Progress.Text; got != "half" {
			return fmt.Errorf("it is %q, want half", got)
		}
		return nil
	})
	for _, j := range jobs {
		j.awaitGate()
		j.open()
	}
	for _, j := range jobs {
		j.wantAnswer("first\nsecond\n")
	}
}

// meetsQuota: NFS accepts writes beyond the quota, and refuses them when the file is closed.
func (u nfsUser) meetsQuota() {
	const cut = "gate; printf %0300000d 1 >answer; gate"
	jobs := u.start(cut, "echo whole >answer; gate", "echo whole >answer; gate",
		"trap '' TERM; gate; printf %0300000d 1 >step; gate")
	victim, innocent, waiting, long := jobs[0], jobs[1], jobs[2], jobs[3]
	defer u.fs.SetQuota(0)
	u.fs.SetQuota(1)
	victim.open()
	victim.awaitGate()
	victim.open()
	long.open() // and never again: the node may have forgotten the error by the end of a long job
	waiting.open()
	waiting.awaitReason("meudon: waits for free space in the work directory")

	u.fs.SetQuota(0)
	innocent.open()
	innocent.wantAnswer("whole\n")
	waiting.wantAnswer("whole\n")
	if j := u.job(innocent.Ref); !strings.Contains(fmt.Sprint(j), "the file server refused a write") {
		u.Errorf("the job has no note, although it could have removed a refused file: %+v", j)
	}
	for j, file := range map[gatedJob]string{victim: "answer", long: "step"} {
		if got := u.wait(j.Ref, uws.Error).Error.Message; !strings.HasSuffix(got, file+"': Disk quota exceeded") {
			u.Errorf("the message is %q, want the file %s and the quota", got, file)
		}
	}
}

// fillsQuota: the files of a code that has used up the quota go only after its end, so that must not wait for room.
func (u nfsUser) fillsQuota() {
	j := u.start("gate; head -c 20000000 /dev/zero >answer")[0]
	defer u.fs.SetQuota(0)
	u.fs.SetQuota(5000)
	j.open()
	if got := u.wait(j.Ref, uws.Error).Error.Message; !strings.Contains(got, "Disk quota exceeded") {
		u.Errorf("the message is %q, want the quota", got)
	}
}

// meetsHang: while the file server does not answer, the site stays online and all can read why jobs wait.
func (u nfsUser) meetsHang() {
	j := u.start("gate; echo whole >answer")[0]
	u.waitForPhase(j.Ref, uws.Executing)
	problem := "its work folder " + u.site.work + " does not respond"
	defer u.fs.Answer()
	u.fs.Silence()
	j.open()
	j.awaitReason("meudon: " + problem)

	eventually(u, "the operator reads the problem", func() error {
		list, err := u.site.operator(u).Attention(u.Context())
		if err == nil && !slices.ContainsFunc(list.Attention, func(a userapi.Attention) bool {
			return a.Title == "site meudon takes no jobs: "+problem
		}) {
			err = fmt.Errorf("the lines are %+v", list.Attention)
		}
		return err
	})
	s := submission("shell")
	s.Uploads = []userapi.Upload{upload("script", "script.sh", []byte("echo later >answer"))}
	later := gatedJob{Ref: u.submit(s), u: u}
	later.awaitReason(problem)
	if log := u.site.agent.log.String(); !strings.Contains(log, problem) {
		u.Errorf("the agent's log does not say %q", problem)
	}

	if err := u.site.agent.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		u.Fatal(err)
	}
	u.site.agent.wait()
	u.site.runAgent(u.site.owner)

	u.fs.Answer()
	j.wantAnswer("whole\n")
	later.wantAnswer("later\n")
}

// asksDoctor: the doctor names a folder of the agent's own that is on NFS, and checks the clock of the file server.
func (u nfsUser) asksDoctor() {
	text, err := os.ReadFile(filepath.Join(u.site.agentDir(), "agent.toml"))
	if err != nil {
		u.Fatal(err)
	}
	state, config := u.fs.Folder("state", sitetest.Account), filepath.Join(u.site.agentDir(), "other.toml")
	writeFile(u, config, regexp.MustCompile(`(?m)^state = .*`).ReplaceAllString(string(text), "state = '"+state+"'"))
	u.site.cluster.For(u).Run("chown", sitetest.Account, config)

	out, _ := u.site.asAgent(u.site.programs.Agent, "doctor", "--config", config).CombinedOutput() // it finds problems
	for _, want := range []string{state + " is on NFS", "NFS, and its clock is right"} {
		if !strings.Contains(string(out), want) {
			u.Errorf("the doctor does not say %q:\n%s", want, out)
		}
	}
}

// bringsPackages installs on one client of NFS, and checks and removes the environment on the other one.
func (u nfsUser) bringsPackages() {
	code := u.TempDir()
	if err := os.CopyFS(code, os.DirFS("testdata/packages/square")); err != nil {
		u.Fatal(err)
	}
	publish := slices.Concat([]string{"env", "CONSORT_TOKEN=" + operatorToken}, testenv.NeedChannel(u),
		[]string{u.site.programs.Consort, "definition", "publish", code})
	u.command(0, publish...)
	file := filepath.Join(u.site.agentDir(), "policy.toml")
	writePolicy(u, file, &policy.Policy{
		Format: policy.Format, Allow: []policy.Rule{{Definition: "square", Versions: []string{policy.AnyVersion}}},
		Packages: policy.UsualPackages(u.site.work + "/packages"),
	})
	u.site.cluster.Run("chown", sitetest.Account, file)

	var programs []string
	for range 2 {
		job := strings.TrimSpace(u.consort(0, "job", "submit", "square", "--wait"))
		programs = append(programs, u.consort(0, "job", "logs", job))
	}
	if programs[0] != programs[1] || !strings.HasPrefix(programs[0], u.site.work) {
		u.Errorf("two jobs ran %q, want one installation on NFS", programs)
	}

	// The agent links the layers that the node has installed, and the node must see these links at once.
	for _, edit := range []string{
		`s/"1"/"2"/; s/command -v jq/tabulate --help/; $a packages.pip = ["tabulate"]`,
		`s/"2"/"3"/; s/tabulate --help/& \&\& python -c "import pluggy"/; s/"tabulate"/&, "pluggy"/`,
	} {
		u.command(0, "sed", "-i", edit, code+"/definition.toml")
		u.command(0, publish...)
		job := strings.TrimSpace(u.consort(0, "job", "submit", "square", "--wait"))
		if log := u.consort(0, "job", "logs", job); !strings.Contains(log, "Usage: tabulate") {
			u.Errorf("the job has printed %q, want the help of a wheel's script", log)
		}
	}
	testenv.WaitFor(u, "the environment is removed", func() bool {
		out, _ := u.site.asAgent(u.site.programs.Agent, "packages", "rm", "--unused", "--config", u.site.agentDir()+"/agent.toml").Output()
		return strings.Contains(string(out), "Removed")
	})
}
