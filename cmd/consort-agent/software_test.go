package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"consort/agent/agenttest"
	"consort/agent/batch/sitetest"
	"consort/agent/policy"
	"consort/agent/software"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// What scripts/sites/software-install has installed.
const (
	apptainerProgram = "/opt/consort-tests/apptainer/bin/apptainer"
	lmodPrefix       = "/opt/consort-tests/lmod" // a conda environment
	lmodInit         = lmodPrefix + "/lmod/lmod/init/profile"
)

// ownMounts runs a command in a new mount namespace. crun refuses a machine that has control groups of both versions,
// and Podman and Apptainer leave files in /dev/shm.
var ownMounts = []string{"unshare", "--mount", "--propagation=private", "sh", "-ec", `mount -t tmpfs shm /dev/shm
! mountpoint -q /sys/fs/cgroup/unified || umount /sys/fs/cgroup/unified; exec "$@"`, "sh"}

// TestRealSoftware runs jobs of an ordinary account in a real Slurm: with Apptainer, Podman and Lmod, which
// "software add" has put into the policy, and with srun and mpirun.
//
// The test is not parallel, because some jobs must be ready before their run limit.
func TestRealSoftware(t *testing.T) {
	testenv.Soak(t)
	if account, err := user.Current(); err != nil || account.Username != sitetest.Account { // AsAccount runs this again
		testenv.NeedRoot(t, "to give Podman a mount namespace")
	}
	testenv.Need(t, apptainerProgram, "podman", "crun", "newuidmap", "busybox", "mpirun")
	options := sitetest.Options{Enter: ownMounts, Settings: []string{"ACCT=0", "CPUS=32", "MEMORY=32000"}}
	sitetest.AsAccount(t, sitetest.Slurm, options, testRealSoftware)
}

func testRealSoftware(t *testing.T, cluster *sitetest.Site) {
	dir := filepath.Join(cluster.Dir, "s") // root removes it, because Podman gives files to other ids
	cluster.Run("install", "-d", "-o", sitetest.Account, dir)
	t.Setenv("PATH", filepath.Dir(apptainerProgram)+":"+os.Getenv("PATH"))
	makeSoftware(t, dir)
	srun, mpirun := newSoftwareSite(t, dir, "srun", ""),
		newSoftwareSite(t, dir, "mpirun", `mpi = ["mpirun", "--oversubscribe", "--bind-to", "none", "-n", "2"]`)
	srun.addAll(t)
	t.Run("killed Podman", srun.testKilledPodman)
	srun.run(t)
	mpirun.run(t)

	// These jobs must be ready before their run limit, so they start while nothing else runs.
	tests := map[string]func(*testing.T){}
	for name, j := range map[string]*softwareJob{
		"srun":             srun.start(t, "plain", twoNodes, savesAtLimit),
		"mpirun":           mpirun.start(t, "plain", oneNode, savesAtLimit),
		"Apptainer, tasks": srun.start(t, "folder", oneNode, savesAtLimit),
		"Podman":           srun.start(t, "pod", serial, savesAtLimit),
	} {
		tests["run limit/"+name] = j.checkSaved
	}
	for _, name := range []string{"sif", "folder", "pod"} {
		tests["container/"+name] = func(t *testing.T) { srun.testContainer(t, name) }
	}
	for name, test := range map[string]func(*testing.T){
		"Lmod":               srun.testLmod,
		"shared namespace":   srun.testSharedNamespace,
		"tasks in Podman":    func(t *testing.T) { srun.testFailedTask(t, "pod", twoNodes, "1") },
		"tasks in Apptainer": func(t *testing.T) { srun.testFailedTask(t, "folder", oneNode, "master") },
		"tasks of srun":      func(t *testing.T) { srun.testFailedTask(t, "plain", twoNodes, "1") },
		"tasks of mpirun":    func(t *testing.T) { mpirun.testFailedTask(t, "plain", oneNode, "1") },
		"MPI without PMI":    srun.testWithoutPMI,
		"other success":      srun.testOtherSuccess,
	} {
		tests[name] = test
	}
	together(t, tests)
}

// makeImages builds one image with BusyBox in three forms.
const makeImages = `
mkdir -p root/bin root/etc root/tmp root/var/tmp root/proc root/sys root/dev run singularity
cp "$(command -v busybox)" root/bin
for name in $(busybox --list | grep -vx busybox); do ln -s busybox "root/bin/$name"; done
touch root/etc/passwd root/etc/group
ln -s "$0" singularity/singularity
printf 'Bootstrap: localimage\nFrom: root\n%%environment\nexport FROM=image PATH=/opt/sky:/bin\n' >image.def
"$0" --quiet build sky.sif image.def
"$0" --quiet build --sandbox folder image.def
tar -C root -cf root.tar .
podman import --change 'ENV PATH=/opt/sky:/bin' --change 'ENV FROM=image' root.tar localhost/sky:1
`

// podmanVariables keep all files of Podman in a folder.
func podmanVariables(dir string) []string {
	return []string{"XDG_RUNTIME_DIR=" + dir + "/run", "XDG_DATA_HOME=" + dir, "XDG_CONFIG_HOME=" + dir}
}

func makeSoftware(t *testing.T, dir string) {
	if err := os.CopyFS(dir, fstest.MapFS{
		"root/opt/sky/sky":    {Data: []byte("#!/bin/sh\necho sky 3.3\n"), Mode: 0o755},
		"data/m31":            {Data: []byte("a galaxy\n")},
		"modules/sky/2.1.lua": {Data: []byte("prepend_path('PATH', '" + dir + "/root/opt/sky') setenv('FROM', 'Lmod')")},
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { runWithPodman(t, dir, endPause) })
	runWithPodman(t, dir, makeImages)
}

// endPause ends the process that Podman keeps for an account.
const endPause = "podman system migrate"

func runWithPodman(t *testing.T, dir, script string) {
	t.Helper()
	cmd := exec.Command("sh", "-ec", script, apptainerProgram)
	cmd.Dir, cmd.Env = dir, slices.Concat(os.Environ(), podmanVariables(dir), []string{"HOME=" + dir})
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// softwareSite is a site whose agent runs in this process, because the account cannot build the program.
type softwareSite struct {
	*agenttest.Coordinator
	shared string // folder of makeSoftware
	dir    string
}

func inProcess(ctx context.Context, args ...string) (string, error) {
	var out bytes.Buffer
	cmd := rootCommand()
	cmd.SetArgs(args)
	cmd.SetOut(&out)
	err := cmd.ExecuteContext(ctx)
	return out.String(), err
}

// newSoftwareSite starts a site with a further line in the table batch of agent.toml.
func newSoftwareSite(t *testing.T, shared, name, line string) *softwareSite {
	s := &softwareSite{agenttest.New(t), shared, filepath.Join(shared, name)}
	if _, err := inProcess(t.Context(), "enroll", "--batch", "local", "--server", s.URL, "--token", agenttest.Token,
		"--dir", s.dir, "--work", s.dir+"/work", "--site", agenttest.Site, "--slots", "32"); err != nil {
		t.Fatal(err)
	}
	config := regexp.MustCompile(`(?m)^system = .*$`).ReplaceAllLiteralString(s.read(t, "agent.toml"),
		"system = 'slurm'\nquery_gap = '1s'\n"+line)
	rules := agenttest.AllowCode
	if line == "" { // srun is not in this PATH
		rules += "[software.plain]\nenvironment = { PATH = '" + shared + "/root/bin' }\n"
	}
	for name, text := range map[string]string{"agent.toml": config, "policy.toml": rules} {
		if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// run runs the agent until the end of the test.
func (s *softwareSite) run(t *testing.T) {
	done := make(chan error)
	go func() {
		_, err := inProcess(t.Context(), "run", "--config", s.dir+"/agent.toml", "--log-level", "warn", "--keep")
		done <- err
	}()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Errorf("the agent ended with: %v", err)
		}
	})
	eventually(t, "an offer of both nodes", func() string {
		if polls := s.Polls(); len(polls) == 0 || polls[len(polls)-1].Capabilities.Nodes < 2 {
			return "there is none"
		}
		return ""
	})
}

func (s *softwareSite) read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(s.dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// addAll adds all software. An add that must fail has the reason that it must give.
func (s *softwareSite) addAll(t *testing.T) {
	lmod := " --modules-init " + lmodInit + " --env MODULEPATH=$D/modules"
	for _, c := range []struct{ args, want, reason string }{
		{args: "sky --module sky/9" + lmod, reason: "the module sky/9 cannot be loaded"},
		{args: "sky --module sky" + lmod, want: "version = '2.1'\nmodules = ['sky/2.1']"},
		{args: "sky --module sky" + lmod, reason: "add --replace"},
		{args: "env --conda $D/data", reason: "is not a conda environment"},
		{args: "lmod --conda " + lmodPrefix, want: "version = '8.7."},
		{args: "sif --image $D/sky.sif --bind $D/data --option=--unsquash -- sky", want: "version = '3.3'"},
		{args: "folder --image $D/folder --bind $D/data --env PATH=$D/singularity:/usr/bin", want: "'apptainer'"},
		{args: "pod --image localhost/sky:9 $PODMAN", reason: "nor an image that Podman has"},
		{args: "pod --image localhost/sky:1 --bind $D/data $PODMAN -- sky", want: "'localhost/sky'\nimage = 'sha256:"},
	} {
		before := s.read(t, "policy.toml")
		args := strings.NewReplacer("$D", s.shared, "$PODMAN",
			"--env "+strings.Join(podmanVariables(s.shared), " --env ")).Replace("software add --config " +
			s.dir + "/agent.toml " + c.args)
		_, err := inProcess(t.Context(), strings.Fields(args)...)
		after := s.read(t, "policy.toml")
		if c.reason != "" && (!strings.Contains(fmt.Sprint(err), c.reason) || after != before) {
			t.Fatalf("%s: %v; want %q, and no change of the policy:\n%s", args, err, c.reason, after)
		}
		if c.reason == "" && (err != nil || strings.Count(after, c.want) <= strings.Count(before, c.want)) {
			t.Fatalf("%s: %v; want %q in the policy:\n%s", args, err, c.want, after)
		}
	}
}

// The resources of jobs.
var (
	serial   = siteapi.Resources{Nodes: 1, Tasks: 1, Cores: 1, MemoryBytes: 512 << 20}
	oneNode  = siteapi.Resources{Nodes: 1, Tasks: 2, Cores: 1, MemoryBytes: 512 << 20}
	twoNodes = siteapi.Resources{Nodes: 2, Tasks: 2, Cores: 1, MemoryBytes: 512 << 20}
)

// taskDefinition gets a version, a software, nodes, tasks and a launcher.
const taskDefinition = `format = 2
name = "code"
version = "1.%d"
title = "Code"
files = ["run.sh"]
software = [{ name = %q }]
resources = { nodes = %d, tasks = %d, memory = "512 MiB" }
duration = { default = "10m", max = "10m" }
output = [{ name = "answer", main = true, file = "answer.txt" }]
[run]
command = ["/bin/sh", "run.sh"]
environment = { LD_LIBRARY_PATH = "/own/lib", ODD = "a,'b $(c)" }
exit = { ok = [0, 4] }
%s
`

// startTask defines what all scripts use, and lets the tasks wait for each other.
const startTask = `rank=${OMPI_COMM_WORLD_RANK:-$SLURM_PROCID}
ready() { : >"ready$rank"; [ "$SLURM_NTASKS" = 1 ] || until [ -e ready0 ] && [ -e ready1 ]; do sleep 0.1; done; }
`

// savesAtLimit saves in a child process, for longer than a launcher waits. Meanwhile another task dies of the TERM.
const savesAtLimit = `if [ "$rank" = 1 ]; then ready; exec sleep 600; fi
trap : TERM
(trap 'trap "" TERM; sleep 6; echo saved >answer.txt; exit 1' TERM; ready; while :; do sleep 1; done)
`

type softwareJob struct {
	site  *softwareSite
	ref   siteapi.AttemptRef
	tasks int
}

func (s *softwareSite) queue(name string, r siteapi.Resources, script string) *softwareJob {
	launcher := ""
	if r.Tasks > 1 {
		launcher = `launcher = "mpi"`
	}
	text := fmt.Sprintf(taskDefinition, crc32.ChecksumIEEE(fmt.Append(nil, name, r, script))%1_000_000,
		name, r.Nodes, r.Tasks, launcher)
	lease := s.Lease(map[string]string{definition.MainFile: text, "run.sh": startTask + script})
	lease.Resources, lease.Owner = r, strings.ToLower(rand.Text()) // jobs of different owners form no arrays
	if script == savesAtLimit {
		lease.RunLimitSeconds = 50 // with the start of launcher and container on a busy machine
	}
	return &softwareJob{s, s.Queue(lease), r.Tasks}
}

// start queues a job, and waits until its script has called ready in all tasks.
func (s *softwareSite) start(t *testing.T, name string, r siteapi.Resources, script string) *softwareJob {
	t.Helper()
	j := s.queue(name, r, script)
	eventually(t, "the start of a job with "+name, func() string {
		if files, _ := filepath.Glob(j.path("work/ready?")); len(files) < j.tasks {
			if job := s.Job(j.ref); job.EndReported {
				t.Fatalf("a job with %s has ended before it was ready: %s%s", name, job.Message, j.log())
			}
			return "it is not ready" + j.log()
		}
		return ""
	})
	return j
}

func (j *softwareJob) path(name string) string {
	return fmt.Sprintf("%s/work/%s-%d/%s", j.site.dir, j.ref.Job, j.ref.Epoch, name)
}

func (j *softwareJob) log() string {
	text, _ := os.ReadFile(j.path("meta/stderr"))
	return "\nstandard error: " + string(text)
}

// check waits for the end of the job and of all its processes, and compares its message and its answer.
func (j *softwareJob) check(t *testing.T, message, answer string) {
	t.Helper()
	eventually(t, "the end of the job", func() string {
		if !j.site.Job(j.ref).EndReported {
			return "it runs" + j.log()
		}
		return ""
	})
	got, _ := os.ReadFile(j.path("work/answer.txt"))
	if job := j.site.Job(j.ref); job.Message != message || string(got) != answer {
		t.Errorf("got the message %q and the answer %q, want %q and %q%s", job.Message, got, message, answer, j.log())
	}
	awaitNoProcess(t, j.path("work"))
}

// awaitNoProcess waits until no process works in a folder, by whatever path it knows it.
func awaitNoProcess(t *testing.T, dir string) {
	t.Helper()
	folder, err := os.Stat(dir)
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the end of all processes", func() string {
		links, _ := filepath.Glob("/proc/[0-9]*/cwd")
		for _, link := range links {
			if info, err := os.Stat(link); err == nil && os.SameFile(info, folder) {
				line, _ := os.ReadFile(filepath.Dir(link) + "/cmdline")
				return fmt.Sprintf("%s: %.100q", link, line)
			}
		}
		return ""
	})
}

func (j *softwareJob) checkSaved(t *testing.T) {
	j.check(t, "the job reached its run limit of 50s", "saved\n")
}

func (s *softwareSite) testContainer(t *testing.T, name string) {
	libraries := "/own/lib:/.singularity.d/libs"
	if name == "pod" {
		libraries = "/own/lib"
	}
	s.queue(name, serial, `exec >answer.txt
echo "$(sky) from $FROM in $PWD with $PATH, $LD_LIBRARY_PATH, $ODD, $SLURM_NTASKS"
cat `+s.shared+`/data/m31; touch `+s.shared+`/data/new || echo read-only
: >"$TMPDIR/file" && [ ! -e /consort/tmp/file ] && echo "$TMPDIR is on the node"
echo "no WCS" >&2; exit 3`).check(t, "no WCS", "sky 3.3 from image in /consort/work with /opt/sky:/bin, "+libraries+
		", a,'b $(c), 1\na galaxy\nread-only\n/tmp is on the node\n")

	j := s.start(t, name, serial, "trap '' TERM; setsid sleep 600 & ready; wait")
	s.Change(j.ref, func(job *agenttest.Job) { job.Phase = "ABORTED" })
	j.check(t, "", "")
}

func (s *softwareSite) testLmod(t *testing.T) {
	s.queue("sky", serial, `echo "$(sky) from $FROM $LOADEDMODULES ${LMOD_VERSION%%.*}" >answer.txt`).
		check(t, "", "sky 3.3 from Lmod sky/2.1 8\n")
}

func (s *softwareSite) testSharedNamespace(t *testing.T) {
	s.queue("sif", oneNode, `readlink /proc/self/ns/user >"ns$rank"; ready
[ "$rank" = 1 ] || { cmp ns0 ns1 && echo "shared by $(sky)"; } >answer.txt`).check(t, "", "shared by sky 3.3\n")
}

// testFailedTask: one task fails, and the other one has more to say and a higher status when it is ended.
func (s *softwareSite) testFailedTask(t *testing.T, name string, r siteapi.Resources, failing string) {
	s.queue(name, r, `trap 'echo interrupted >&2; echo interrupted >"$CONSORT_ERROR_FILE"; exit 9' TERM
ready
case `+failing+` in "$rank" | "${APPTAINER_SHARENS_MASTER:+master}") echo "no WCS" >&2; exit 3 ;; esac
while :; do echo "next step" >&2; sleep 0.2; done`).check(t, "no WCS", "")
}

// testWithoutPMI: with Slurm's defaults, srun cannot start Debian's Open MPI. That is no mistake of the code.
func (s *softwareSite) testWithoutPMI(t *testing.T) {
	s.queue("plain", oneNode, `exec /usr/bin/python3 -c "from mpi4py import MPI"`).check(t, "site "+agenttest.Site+
		" could not provide the software: srun cannot start programs with this MPI library; the site's administrator must set batch.mpi in "+
		"agent.toml", "")
}

// testOtherSuccess: an exit code that means success ends no other task.
func (s *softwareSite) testOtherSuccess(t *testing.T) {
	j := s.queue("plain", twoNodes, `[ "$rank" = 0 ] || exit 4
until [ -s ../meta/task-status ]; do sleep 0.1; done; sleep 3; echo whole >answer.txt`)
	j.check(t, "", "whole\n")
}

// testKilledPodman: the first container of an account outlives a TERM. It ends with Podman's client, also if no control
// group finds its processes.
func (s *softwareSite) testKilledPodman(t *testing.T) {
	runWithPodman(t, s.shared, endPause)
	dir := s.shared + "/killed"
	if err := os.CopyFS(dir, fstest.MapFS{"meta/a": {}, "work/a": {}}); err != nil {
		t.Fatal(err)
	}
	p, err := policy.Load(s.dir + "/policy.toml")
	if err != nil {
		t.Fatal(err)
	}
	setup, _ := software.Choose(p, []definition.Software{{Name: "pod"}})
	launch, err := setup.Launch(t.Context(), software.Job{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	argv := launch.Command([]string{"sh", "-c", `trap 'trap "" TERM; sleep 3; : >saved' TERM
until [ /proc/1/fd/1 -ef /dev/null ]; do sleep 0.1; done; : >ready; while :; do sleep 1; done`})
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Dir, cmd.Env = dir+"/work", append(podmanVariables(s.shared), "PATH=/usr/bin", "TMPDIR="+dir)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	await := func(name string) {
		eventually(t, "the container's file "+name, func() string {
			_, err := os.Stat(dir + "/work/" + name)
			return errorText(err)
		})
	}
	await("ready")
	runWithPodman(t, s.shared, "podman wait --latest --condition=running")
	_ = cmd.Process.Signal(syscall.SIGTERM)
	await("saved")
	_ = cmd.Process.Kill()
	<-ended
	awaitNoProcess(t, dir+"/work")
}
