package software

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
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

// TestFolderDigest: the digest of a folder follows its contents, and not its place, times or private files.
func TestFolderDigest(t *testing.T) {
	digest := func(change func(dir string) error) string {
		t.Helper()
		dir := filepath.Join(t.TempDir(), "image")
		err := os.CopyFS(dir, fstest.MapFS{"bin/a": {Data: []byte("a")}, "etc/shadow": {Data: []byte("secret")}})
		for name, mode := range map[string]fs.FileMode{
			"": 0o755, "bin": 0o755, "bin/a": 0o644, "etc": 0o755, "etc/shadow": 0o600,
		} {
			err = errors.Join(err, os.Chmod(filepath.Join(dir, name), mode))
		}
		s := policy.Software{From: dir}
		if err := errors.Join(err, os.Symlink("a", dir+"/bin/b"), change(dir), Pin(t.Context(), &s)); err != nil {
			t.Fatal(err)
		}
		return s.Image
	}

	const stored = "sha256:fdfd8090cd7061b43d9387b5ed3901ee69f2a949bd861d7421fdbf857f8d901a" // as in policies
	for name, c := range map[string]struct {
		change func(dir string) error
		isSame bool
	}{
		"copy":         {func(string) error { return nil }, true},
		"time":         {func(d string) error { return os.Chtimes(d+"/bin/a", time.Time{}, time.Unix(1, 0)) }, true},
		"private file": {func(d string) error { return os.Chmod(d+"/etc/shadow", 0) }, true},
		"content":      {func(d string) error { return os.WriteFile(d+"/bin/a", []byte("b"), 0) }, false},
		"executable":   {func(d string) error { return os.Chmod(d+"/bin/a", 0o755) }, false},
		"name":         {func(d string) error { return os.Rename(d+"/bin/b", d+"/bin/c") }, false},
	} {
		if got := digest(c.change); (got == stored) != c.isSame {
			t.Errorf("%s: the digest is %s; want equal to %s: %t", name, got, stored, c.isSame)
		}
	}
}

// TestKindOfGPU checks only the options of the runtimes, because no test machine has a GPU.
func TestKindOfGPU(t *testing.T) {
	for devices, want := range map[string][2]string{
		"nvidiactl":     {" --nv ", " --device=nvidia.com/gpu=all "},
		"kfd nvidiactl": {" --nv ", " --device=nvidia.com/gpu=all "},
		"kfd":           {" --rocm ", "/kfd --device=/dev/dri "},
	} {
		dir := t.TempDir()
		for name := range strings.FieldsSeq(devices) {
			write(t, dir+"/"+name, "")
		}
		node := strings.NewReplacer("/dev/kfd", dir+"/kfd", "/dev/nvidiactl", dir+"/nvidiactl",
			"command -v apptainer", "echo echo", "exec podman", "exec echo")
		for i, command := range [][]string{
			{"-c", node.Replace(apptainerScript), "consort", "true", "false", "image"},
			{"-c", node.Replace(podmanScript), "consort", "true", dir, dir, "image"},
		} {
			if out, err := exec.Command("sh", command...).Output(); err != nil || !strings.Contains(string(out), want[i]) {
				t.Errorf("with the devices %s: %s, %v; want %q", devices, out, err, want[i])
			}
		}
	}
}

func TestNamedVersion(t *testing.T) {
	prefix := t.TempDir()
	write(t, prefix+"/conda-meta/sky-data-1-0.json", `{"name": "sky-data", "version": "1"}`)
	write(t, prefix+"/conda-meta/sky-7.1-0.json", `{"name": "sky", "version": "7.1"}`)
	for _, c := range []struct {
		s    policy.Software
		want string
	}{
		{policy.Software{Conda: prefix, Modules: []string{"cuda/12"}}, "7.1"},
		{policy.Software{Modules: []string{"gcc/12", "apps/Sky/2.1", "cuda/12"}}, "2.1"},
		{policy.Software{Modules: []string{"gcc/12", "other/4"}}, ""},
		{policy.Software{Modules: []string{"apps/sky"}}, ""},
		{policy.Software{Modules: []string{"apptainer/1.4"}, Container: policy.Apptainer}, ""},
	} {
		if got := NamedVersion("sky", c.s); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.s, got, c.want)
		}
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

	for _, c := range []struct{ runtime, from, file, pinned string }{
		{policy.Charliecloud, dir, dir + "/umoci.json", origin},
		{policy.Apptainer, dir + "/a.sif", dir + "/a.sif", "image"},
	} {
		write(t, c.file, c.pinned)
		setup := Setup{container: policy.Software{Container: c.runtime, From: c.from, Image: digest}}
		launch, err := setup.Launch(t.Context(), Job{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		argv := append(launch.Enter[:slices.Index(launch.Enter, "/usr/bin/env")], "echo", "started")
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
		if _, err := setup.Launch(t.Context(), Job{Dir: dir}); err == nil {
			t.Errorf("%s: the agent accepts the replaced image", c.runtime)
		}
	}
}

func TestChoose(t *testing.T) {
	box := policy.Software{Container: policy.Podman, Image: "sha256:1"}
	p := &policy.Policy{Software: map[string]policy.Software{
		"box": box, "same": box, "other": {Container: policy.Podman, Image: "sha256:2"}, "host": {Modules: []string{"m"}},
		"declared": {Version: "5.2"},
	}}
	for want, needed := range map[string][]definition.Software{
		"<nil>":                           {{Name: "box", Image: "a@sha256:1"}, {Name: "same", Image: "a:latest"}, {Name: "unnamed"}},
		"needs both box and other":        {{Name: "box"}, {Name: "other"}},
		"needs both box and host":         {{Name: "host"}, {Name: "box"}},
		"needs both box and declared":     {{Name: "box"}, {Name: "declared"}},
		"host in a container":             {{Name: "host", Image: "a"}},
		"the site has the image sha256:1": {{Name: "box", Image: "a@sha256:2"}},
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
