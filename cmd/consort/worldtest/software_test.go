package worldtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"consort/agent"
	"consort/agent/batch/slurm/slurmtest"
	"consort/agent/doctor"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// skyDefinition needs the software sky. It gets a name, more keys of that software, resources, and more keys of [run].
const skyDefinition = `format = 1
name = %q
version = "1.0.0"
title = "Reports what it got"
files = ["report.sh"]
software = [{ name = "sky", report = ["sky"]%s }]
resources = { memory = "256 MiB"%s }
retry = { max = 0 }

[[parameter]]
name = "fail"
type = "boolean"
required = false

[[input]]
name = "image"
multiplicity = "0..1"

[run]
script = "report.sh"
command = ["sh", "{script}", "{input.image}"]
environment = { OMP_NUM_THREADS = "{resource.cores}" }
%s

[[output]]
name = "report"
main = true
file = "*.txt"
multiplicity = "1..*"
content_type = "text/plain"
`

const skyScript = `exec >"$SLURM_PROCID.txt"
if grep -q '"fail": true' "$CONSORT_PARAMS"; then echo "no WCS in $TMPDIR/a" >&2; exit 3; fi
. /etc/os-release
echo "$(sky) at $(command -v sky) from $SKY_FROM on $NAME"
echo "task $SLURM_PROCID in $PWD with modules $LOADEDMODULES and $OMP_NUM_THREADS thread"
[ -z "$CONDA_PREFIX" ] || python -c 'import erfa; print(erfa.__file__)'
cat "$CONSORT_PARAMS" "$@" && : >"$HOME/a" && : >"$TMPDIR/a"
[ "${#TMPDIR}" -gt 50 ] || echo "short TMPDIR"
[ -z "$CONSORT_PART_END" ] || echo "end of the part"
cd "$XDG_CACHE_HOME/astropy" && : >a && echo "cache in $PWD"
(sleep 1; echo "late line") &
`

// TestSoftware runs one definition in a real Slurm, while the site provides its software in different ways.
func TestSoftware(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "modulecmd")
	cluster := slurmtest.Start(t, slurmtest.Options{Nodes: 2, NoAccounting: true})
	w := newSite(t, agent.EnrolConfig{Work: filepath.Join(cluster.Dir, "work"), Batch: slurmBatch(cluster)})
	w.userIn(t).publishSky("sky", "", "", "")

	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"bin/sky": {Data: []byte("#!/bin/sh\necho sky 2.2\n"), Mode: 0o755},
		"modules/sky/2": {Data: []byte("#%Module\nputs stderr {loading gcc 12.1}\nprepend-path PATH " + dir +
			"/bin\nsetenv SKY_FROM module\nsetenv SKY_USER $env(USER)\nsetenv OMP_NUM_THREADS 64\n")},
	}); err != nil {
		t.Fatal(err)
	}
	t.Run("missing path", func(t *testing.T) {
		u := w.userIn(t)
		u.provideSky(policy.Software{Path: []string{dir + "/bin", dir + "/none"}})
		u.wantParts(u.doctorOfSky().Problem, "the folder "+dir+"/none of path is missing")
	})
	t.Run("modules", func(t *testing.T) { w.userIn(t).checkModules(dir) })
	t.Run("conda", func(t *testing.T) { w.userIn(t).checkConda(dir) })
	t.Run("container", func(t *testing.T) {
		testenv.Soak(t)
		testenv.Need(t, "ch-run", "umoci", "busybox")
		w.userIn(t).checkContainer(dir)
	})
}

func (u *user) checkModules(dir string) {
	sky := policy.Software{Modules: []string{"sky/2"}, Environment: map[string]string{"MODULEPATH": dir + "/modules"}}
	u.provideSky(sky)
	job := u.run("sky")
	u.wantReport(job, 0, "sky 2.2 at "+dir+"/bin/sky from module", "with modules sky/2 and 1 thread", "late line")
	u.publishSky("tasks", "", ", nodes = 2, tasks = 2", `launcher = "mpi"`)
	u.wantReport(u.run("tasks"), 1, "short TMPDIR", "cache-of-codes", "late line")
	u.wantError(u.run("tasks", "fail", "true"), "no WCS in $TMPDIR/a")
	u.wantParts(u.mustGet(jobPath(job, "/provjson")), "sky 2.2")

	sky.Modules = []string{"sky/9"}
	u.provideSky(sky)
	u.wantError(u.run("sky"), "site here could not provide the software: the module sky/9 cannot be loaded")
	u.wantParts(u.doctorOfSky().Problem, "the module sky/9 cannot be loaded")
}

func (u *user) checkConda(dir string) {
	prefix := os.Getenv("CONSORT_CONDA_PREFIX")
	if prefix == "" {
		testenv.Skip(u, "needs a conda environment with pyerfa: name its folder in CONSORT_CONDA_PREFIX")
	}
	u.provideSky(policy.Software{Conda: prefix, Path: []string{dir + "/bin"}})
	u.wantReport(u.run("sky"), 0, "sky 2.2 at "+dir+"/bin/sky", prefix+"/lib/python3.15/site-packages/erfa/")
}

func (u *user) checkContainer(dir string) {
	out, err := exec.Command("sh", "testdata/make-image.sh", dir).CombinedOutput()
	if err != nil {
		u.Fatalf("%v: %s", err, out)
	}
	digest, other := strings.TrimSpace(string(out)), "sha256:"+strings.Repeat("0", 64)
	u.publishSky("pinned", `, image = "sky@`+digest+`"`, ", nodes = 2, tasks = 2",
		"launcher = 'mpi'\n[checkpoint]\nfiles = ['state']\nsignal = 'USR1'\nexit = 85")

	sky := policy.Software{Container: policy.Charliecloud, From: dir + "/sky", Image: other}
	u.provideSky(sky)
	pinned := u.run("pinned")
	u.wantError(u.run("sky"), "has the digest "+digest+", but the policy pins "+other)
	u.wantWaiting(pinned, "it cannot run sky in the image "+digest)
	u.publishSky("both", `}, { name = "awk"`, "", "")
	u.wantWaiting(u.run("both"), "it cannot run sky together with awk")

	data, err := os.MkdirTemp("/var/tmp", "archive") // the container has its own /tmp
	defer os.RemoveAll(data)
	err = errors.Join(err, os.Mkdir(dir+"/sky/rootfs/consort", 0o755), os.MkdirAll(dir+"/sky/rootfs"+data, 0o755))
	if err != nil {
		u.Fatal(err)
	}
	writeFile(u, data+"/m31", "from the archive")
	sky.Image = digest
	u.provideSky(sky, policy.Data{URL: "https://archive.example/", Path: data})
	job := u.run("sky", "image", "https://archive.example/m31")
	const inImage = "sky 3.3 at /opt/sky/sky from image on sky-image"
	u.wantReport(job, 0, inImage, "in /consort/work", "from the archive", "cache in /consort/home/.cache")
	u.wantParts(u.mustGet(jobPath(job, "/provjson")), digest, "sky 3.3")
	u.wantReport(pinned, 1, inImage, "task 1", "late line", "end of the part")
	if r := u.doctorOfSky(); !r.OK {
		u.Errorf("%+v", r)
	}
}

func (u *user) publishSky(name, software, resources, run string) {
	u.Helper()
	source := fmt.Sprintf(skyDefinition, name, software, resources, run)
	if strings.Contains(run, "[checkpoint]") {
		source = strings.Replace(source, "format = 1", "format = 2", 1)
	}
	u.publishFrom(fstest.MapFS{
		definition.MainFile: {Data: []byte(source)},
		"report.sh":         {Data: []byte(skyScript)},
	}, ".")
}

func (u *user) provideSky(s policy.Software, data ...policy.Data) {
	p := &policy.Policy{Format: policy.Format, Software: map[string]policy.Software{"sky": s}, Data: data}
	p.Cache.Path = filepath.Join(u.dir, "cache-of-codes")
	p.Software["awk"] = policy.Software{Path: []string{"/usr/bin"}}
	for _, name := range []string{"sky", "pinned", "both", "tasks"} {
		p.Allow = append(p.Allow, policy.Rule{Definition: name, Versions: []string{policy.AnyVersion}})
	}
	writePolicy(u, filepath.Join(u.dir, "agent", "policy.toml"), p)
}

// doctorOfSky returns the result of the check of the software.
func (u *user) doctorOfSky() doctor.Result {
	all := doctor.Run(u.Context(), doctor.Config{
		ConfigFile: filepath.Join(u.dir, "agent", "agent.toml"), Version: "test", TrialTimeout: waitLimit,
		Batch: func(c agent.Config) doctor.Batch { return agent.NewBatchCheck(c) },
	})
	i := slices.IndexFunc(all, func(r doctor.Result) bool { return r.Check == "software sky" })
	if i < 0 {
		u.Fatalf("doctor has not checked the software sky: %+v", all)
	}
	return all[i]
}

func (u *user) wantReport(job userapi.Ref, task int, parts ...string) {
	u.Helper()
	u.wait(job, uws.Completed)
	u.wantParts(u.mustGet(jobPath(job, fmt.Sprintf("/results/report/%d.txt", task))), parts...)
}

func (u *user) wantWaiting(job userapi.Ref, reason string) {
	u.Helper()
	eventually(u, "the job says why it waits", func() error {
		if text := u.mustGet(jobPath(job, "")); !strings.Contains(text, reason) {
			return errors.New(text)
		}
		return nil
	})
}

func (u *user) wantError(job userapi.Ref, part string) {
	u.Helper()
	u.wait(job, uws.Error)
	u.wantParts(u.mustGet(jobPath(job, "")), part)
}

func (u *user) wantParts(text string, parts ...string) {
	u.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			u.Errorf("%q is missing in %s", part, text)
		}
	}
}
