package worldtest

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"consort/agent/batch/sitetest"
	"consort/shared/shellword"
	"consort/shared/testenv"
)

// island is a federation in a network without a way out. Its sites run as an ordinary account, and have neither Python
// nor conda: "here" with local, and "cluster" with Slurm.
type island struct {
	*observatory
	consort string // the beginning of the author's commands
	site    map[string]*releaseSite
}

const withoutPython = `for p in /usr/bin/python3* /usr/local/bin/python* $(command -v micromamba); do
	[ ! -f "$p" ] || mount --bind /dev/null "$p"
done; mount -t tmpfs none ` + testenv.Channels + `; exec "$@"`

func newIsland(t *testing.T) *island {
	author := testenv.NeedChannel(t)
	t.Parallel()
	testenv.NeedRoot(t, "for a network of its own")
	holder := launch(t, "", "unshare", "--net", "sh", "-ec", // Slurm resolves no name without a second address
		"ip link set lo up; ip address add 10.77.9.1/32 dev lo; echo 'ready '; trap 'kill $!; exit 0' TERM; sleep infinity & wait")
	holder.waitReady()
	network := []string{"nsenter", "--net", "--target", strconv.Itoa(holder.cmd.Process.Pid)}
	bare := slices.Concat(network, []string{"unshare", "--mount", "sh", "-ec", withoutPython, "sh"})
	slurm := sitetest.Start(t, sitetest.Slurm, sitetest.Options{Settings: []string{"NODES=1", "ACCT=0"}, Enter: bare})

	o := &island{observatory: &observatory{T: t, old: programs(t)}, site: map[string]*releaseSite{}}
	o.standalone = o.newNode()
	o.share(t)
	o.enter = network
	o.startCoordinator(t, "")
	o.server = o.url
	o.consort = shellword.Join(slices.Concat(network, []string{"env"}, author, []string{o.programs.Consort})) + " "
	o.must(os.CopyFS(o.dir, os.DirFS("testdata/packages")))
	for name, system := range map[string]string{"here": "local", "cluster": "slurm"} {
		site := &releaseSite{dir: filepath.Join(o.dir, name), program: o.programs.Agent, enter: slurm.EnterAsAccount()}
		o.atSite(site, o.field(o.shell(o.consort+"-q site add -o json "+name), "token"),
			"enroll", "--server", o.url, "--token-file", "-", "--batch", system, "--dir", site.dir)
		o.site[name] = site
		o.startSite(site, o.programs)
	}
	return o
}

func (o *island) agentOf(name string) string {
	site := o.site[name]
	return shellword.Join(slices.Concat(site.enter, []string{site.program, "--config", site.configFile()})) + " "
}

func (o *island) publish(code string) {
	o.Helper()
	o.says(o.consort+"definition publish "+code, "Uploading", code+"@1")
	for name := range o.site {
		o.says(o.agentOf(name)+"allow --yes "+code, "packages for linux-64", "Added")
	}
}

func (o *island) submit(args string) string { return o.shell(o.consort + "-q job submit " + args) }

func (o *island) until(command, word string) {
	o.Helper()
	eventuallyWithin(o, 3*waitLimit, word, func() error {
		if out := o.shell(command); !strings.Contains(out, word) {
			return errors.New(out)
		}
		return nil
	})
}

// result waits for a job, and returns its output.
func (o *island) result(job string) string {
	o.Helper()
	o.until(o.consort+"job get -o json "+job+` | jq '.phase | test("COMPLETED|ERROR")'`, "true")
	o.says(o.consort+"job logs --stderr "+job+"; "+o.consort+"job get "+job, "COMPLETED")
	return o.shell(o.consort + "job results get " + job + " -d " + job + " >/dev/null 2>&1; cat " + job + "/out.txt")
}

func (o *island) wantInstallations(site string, want int) {
	o.Helper()
	if got := strings.Count(o.site[site].agent.log.String(), `msg="installed packages"`); got != want {
		o.Fatalf("the agent of %s has installed %d times, want %d", site, got, want)
	}
}

func TestPackagesTravel(t *testing.T) {
	o := newIsland(t)
	o.publish("fit")
	if lock := o.shell("cat fit/packages.lock"); strings.Contains(lock, "/") {
		t.Errorf("the lock has a URL or a path:\n%s", lock)
	}
	first, second := o.submit("fit --site here"), o.submit("fit --site cluster")
	o.until(o.consort+"job get "+second, "cluster: installing the code's packages")
	if a, b := o.result(first), o.result(second); a != b || !strings.HasPrefix(a, "first 2451544.5 ") {
		t.Errorf("local gives %q and Slurm %q, want equal results", a, b)
	}

	o.says(o.consort+"prov export "+first, "conda-forge::rebound=", "index::emcee=")
	o.says(`grep '"installing"' cluster/state/audit.jsonl`, second, `"batchId":`)

	o.says(`sed -i s/first/second/ fit/mylib/mylib.py; sed -i 's/"1"/"2"/' fit/definition.toml`)
	o.says(o.consort+"definition publish fit", "Uploading mylib-0.3-py3-none-any.whl")
	o.says(o.agentOf("here")+"allow --yes fit", "\n- mylib 0.3", "\n+ mylib 0.3")
}

func TestImageTravels(t *testing.T) {
	const apptainer = "/opt/consort-tests/apptainer/bin"
	testenv.Need(t, apptainer+"/apptainer", "busybox")
	o := newIsland(t)
	o.says(`mkdir -p root/bin root/etc root/tmp root/var/tmp && cp "$(command -v busybox)" root/bin &&
		for name in $(busybox --list | grep -vx busybox); do ln -s busybox "root/bin/$name"; done &&
		touch root/etc/passwd root/etc/group && echo inside >root/greeting &&
		PATH=`+apptainer+`:$PATH apptainer build boxed/sky.sif root`, "Build complete")
	o.publish("boxed")
	for name := range o.site {
		job := o.submit("boxed --site " + name)
		o.until(o.consort+"job get "+job, "no Apptainer")
		o.says(`printf '[software.apptainer]\npath = ["` + apptainer + `"]\n` +
			`environment.APPTAINER_UNSQUASH = "1"\n' >>` + name + "/policy.toml")
		if got := o.result(job); got != "inside" {
			t.Errorf("the image gives %q at %s, want its own file", got, name)
		}
		o.says(o.consort+"prov export "+job, "sha256:"+o.shell("sha256sum boxed/sky.sif")[:64])
	}
}

func TestInstallationIsInterrupted(t *testing.T) {
	testenv.Soak(t)
	o := newIsland(t)
	o.publish("square")
	for name, failpoint := range map[string]string{
		"cluster": "agent-after-install-submit", "here": "agent-after-install-before-record",
	} {
		site := o.site[name]
		site.agent.stop()
		killed := launch(t, failpoint, slices.Concat(site.enter, []string{site.program, "run", "--config", site.configFile()})...)
		job := o.submit("square -p n=3 --site " + name)
		killed.wait()
		begun := o.shell(o.agentOf(name) + "packages ls | awk '$2 == \"installing\" { print $1 }'")
		o.says(o.agentOf(name)+"packages rm "+begun, "jobs are using it")
		o.startSite(site, o.programs)
		o.result(job)
		o.says(o.consort+"job logs "+job, begun+"/env/bin/jq")
	}

	o.until(o.agentOf("cluster")+"packages rm --unused", "Removed")
	o.says(`sed -i '/^.packages.$/a login_node = true' cluster/policy.toml`)
	o.result(o.submit("square --site cluster"))
	o.wantInstallations("cluster", 2)
}

// Whenever the agent is killed, the job gets a whole environment, and nothing else stays.
func TestLayersAreInterrupted(t *testing.T) {
	testenv.Soak(t)
	o := newIsland(t)
	o.publish("fit")
	for name, failpoint := range map[string]string{
		"cluster": "agent-between-layers", "here": "agent-after-install-before-record",
	} {
		site := o.site[name]
		site.agent.stop()
		killed := launch(t, failpoint, slices.Concat(site.enter, []string{site.program, "run", "--config", site.configFile()})...)
		job := o.submit("fit --site " + name)
		killed.wait()
		o.startSite(site, o.programs)
		if got := o.result(job); !strings.HasPrefix(got, "first 2451544.5 ") {
			t.Errorf("the job at %s gives %q, want the result of its packages", name, got)
		}
		o.says(`grep -c '"installing"' `+name+"/state/audit.jsonl", "1")
		o.until(o.agentOf(name)+"packages rm --unused; ls "+name+"/packages/* | wc -l | sed 's/^/left:/'", "left:0")
	}
}

func TestInstallationFails(t *testing.T) {
	testenv.Soak(t)
	o := newIsland(t)
	o.publish("square")

	// No program can start from this disk.
	here := o.site["here"]
	here.agent.stop()
	enter := here.enter
	here.enter = slices.Concat([]string{"unshare", "--mount", "sh", "-ec",
		`install -d -m 777 "$0"; mount -t tmpfs -o noexec none "$0"; exec "$@"`, here.dir + "/packages"}, enter)
	o.startSite(here, o.programs)
	o.until(o.consort+"definition publish square", "can run it: cluster, here")
	o.says(o.consort+"sweep submit square --name both --each n=lin:1:8:8", "8") // more than one site has slots
	o.until(o.consort+"definition show square", "micromamba: Permission denied")
	bound := o.submit("square --site here")
	o.until(o.consort+"job logs --stderr --attempt 1 "+bound, "micromamba: Permission denied")
	o.until(o.consort+"sweep table both | grep -c COMPLETED", "8")
	o.says(o.consort+"job get "+bound, "QUEUED")

	here.agent.stop()
	here.enter = enter
	o.startSite(here, o.programs)
	o.says(o.consort+"sweep submit square --name all --each n=lin:1:200:200 --site here", "200")
	o.until(o.consort+"sweep table all | grep -c COMPLETED", "200")
	o.wantInstallations("here", 1)

	// Somebody damages the environment.
	o.says("rm here/packages/*/*/env/bin/jq")
	job := o.submit("square --site here")
	o.result(job)
	o.says(o.consort+"job logs "+job, "/env/bin/jq")
	o.wantInstallations("here", 2)
}
