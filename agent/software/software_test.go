package software

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/testenv"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	_ = os.MkdirAll(filepath.Dir(path), 0o700)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestUntriedRuntimes checks only the command lines. Package worldtest runs Charliecloud.
func TestUntriedRuntimes(t *testing.T) {
	sif, digest := filepath.Join(t.TempDir(), "a.sif"), fmt.Sprintf("sha256:%x", sha256.Sum256([]byte("image")))
	write(t, sif, "image")
	job := Job{Dir: "/w/j", Env: []string{"HOME=/w/j/home", "PATH=/bin", "A=1,'2"}, GPUs: true}
	inner := []string{"/bin/sh", "-c", setVariables, "/opt/bin:", "HOME=/consort/home", "A=1,'2", "TMPDIR=/tmp", "--", "code"}
	for _, c := range []struct{ runtime, from, want string }{
		{policy.Apptainer, sif, "apptainer exec --no-eval --no-mount=home,cwd,tmp --pwd=/consort/work --nv " +
			"--bind=/w/j:/consort --bind=/w/j/tmp:/tmp --bind=/data:/data:ro --more " + sif},
		{policy.Podman, "images.example/a", "podman run --rm --interactive --pull=never --cgroups=disabled --userns=keep-id " +
			"--pid=host --ipc=host --network=host --env-host --entrypoint= --workdir=/consort/work --device=nvidia.com/gpu=all " +
			"--volume=/w/j:/consort --volume=/w/j/tmp:/tmp --volume=/data:/data:ro --more images.example/a@" + digest},
	} {
		setup := Setup{container: policy.Software{
			Container: c.runtime, From: c.from, Image: digest, Path: []string{"/opt/bin"}, Options: []string{"--more"},
		}}
		setup.Mount([]string{"/data"})
		launch, err := setup.Launch(t.Context(), job)
		check, _ := checkImageFile(t.Context(), setup.container) // Podman has no file, and no check
		want := slices.Concat([]string{"srun"}, check, asAccount(), strings.Fields(c.want), inner)
		if got := launch.Command([]string{"srun"}, []string{"code"}); err != nil || !slices.Equal(got, want) {
			t.Errorf("%v\n got %q\nwant %q", err, got, want)
		}
	}

	write(t, sif, "another image")
	_, err := checkImageFile(t.Context(), policy.Software{From: sif, Image: digest})
	if !strings.Contains(fmt.Sprint(err), "pins") {
		t.Errorf("a replaced file: %v", err)
	}
}

// TestImageReplacedInQueue: the runtime starts only if the node still has the image that the agent has checked.
func TestImageReplacedInQueue(t *testing.T) {
	dir, digest := t.TempDir(), fmt.Sprintf("sha256:%x", sha256.Sum256([]byte("image")))
	for _, name := range []string{"consort", "dev", "proc", "sys", "tmp"} {
		write(t, dir+"/rootfs/"+name+"/file", "")
	}
	write(t, dir+"/config.json", "{}")
	origin := `{"from_descriptor_path": {"descriptor_walk": [{"digest": "` + digest + `"}]}}`

	for _, c := range []struct{ runtime, program, from, file, pinned string }{
		{policy.Charliecloud, "ch-run", dir, dir + "/umoci.json", origin},
		{policy.Apptainer, "apptainer", dir + "/a.sif", dir + "/a.sif", "image"},
	} {
		write(t, c.file, c.pinned)
		setup := Setup{container: policy.Software{Container: c.runtime, From: c.from, Image: digest}}
		launch, err := setup.Launch(t.Context(), Job{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		argv := append(launch.Enter[:slices.Index(launch.Enter, c.program)], "echo", "started")
		want := func(text string, starts bool) {
			t.Helper()
			out, err := exec.CommandContext(t.Context(), argv[0], argv[1:]...).CombinedOutput()
			if !strings.Contains(string(out), text) || (err == nil) != starts {
				t.Errorf("%s: %q, %v", c.runtime, out, err)
			}
		}

		want("started", true)
		if err := os.Chtimes(c.file, time.Time{}, time.Unix(1, 0)); err != nil {
			t.Fatal(err)
		}
		want("started", true)
		write(t, c.file, "another image")
		want("was replaced", false)
	}
}

func TestChoose(t *testing.T) {
	box := policy.Software{Container: policy.Podman, Image: "sha256:1"}
	p := &policy.Policy{Software: map[string]policy.Software{
		"box": box, "same": box, "other": {Container: policy.Podman, Image: "sha256:2"}, "host": {Modules: []string{"m"}},
		"declared": {Version: "5.2"},
	}}
	for want, needed := range map[string][]definition.Software{
		"<nil>":                  {{Name: "box", Image: "a@sha256:1"}, {Name: "same", Image: "a:latest"}, {Name: "unnamed"}},
		"needs box and other":    {{Name: "box"}, {Name: "other"}},
		"needs box and host":     {{Name: "host"}, {Name: "box"}},
		"needs box and declared": {{Name: "box"}, {Name: "declared"}},
		"host in a container":    {{Name: "host", Image: "a"}},
		"the site has sha256:1":  {{Name: "box", Image: "a@sha256:2"}},
	} {
		if _, err := Choose(p, needed); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// TestCondaScripts checks that the scripts of packages change the code's variables and nothing else.
func TestCondaScripts(t *testing.T) {
	testenv.Need(t, "bash")
	prefix := filepath.Join(t.TempDir(), "an env")
	write(t, prefix+"/conda-meta/state", `{"env_vars": {"A": "$(state)", "D": "***unset***"}}`)
	write(t, prefix+"/etc/conda/env_vars.d/p.json", `{"A": "package", "B": "package"}`)
	write(t, prefix+"/etc/conda/activate.d/p.sh", "export C=script; echo noise; cat; cd /; set -- x; false")
	argv := append(Setup{conda: []string{prefix}}.activate(nil), "sh", "-c", `echo "$A,$B,$C,$D,$0,${PWD##*/}"; cat`, "--")
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Stdin = strings.NewReader("input")
	if out, err := cmd.Output(); err != nil || string(out) != "$(state),package,script,,--,software\ninput" {
		t.Errorf("%q, %v", out, err)
	}
}

func TestKeptVariables(t *testing.T) {
	testenv.Need(t, "bash")
	prefix := t.TempDir()
	write(t, prefix+"/conda-meta/state", `{"env_vars": {"A": "state"}}`)
	write(t, prefix+"/etc/conda/activate.d/p.sh", "export CONSORT_JOB=script SITE=script; unset B")
	argv := Setup{conda: []string{prefix}}.activate([]string{"A", "B"})
	argv = append(argv, "/bin/sh", "-c", `echo "$A,$B,$CONSORT_JOB,$SITE"`)
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Env = []string{"A=$(a) *", "B=b", "CONSORT_JOB=j", "SITE=site"}
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "$(a) *,b,j,script\n" {
		t.Errorf("%q, %v", out, err)
	}
}
