package systemd

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/testenv"
)

func TestOnlyNeededVariablesAreWritten(t *testing.T) {
	text := Unit{Environment: []string{
		"PATH=/opt/slurm bin:/bin", "https_proxy=http://a:b%40@proxy:3128", "SLURM_CONF=", "SLURM_JOB_ID=7", "CONSORT_TOKEN=x",
	}}.Text()

	want := "Environment=\"PATH=/opt/slurm bin:/bin\"\nEnvironment=\"https_proxy=http://a:b%%40@proxy:3128\"\nExecStart="
	if !strings.Contains(text, "[Service]\n"+want) {
		t.Errorf("got\n%s\nwant the section Service to begin with\n%s", text, want)
	}
}

func TestWriteKeepsOtherUnits(t *testing.T) {
	path := filepath.Join(t.TempDir(), "user", "consort-agent.service")
	moved := Unit{Site: "meudon", Cluster: "c", Program: "/local/consort-agent"}
	for _, u := range []Unit{{Site: "meudon", Cluster: "c", Program: "/home/consort-agent"}, moved} {
		if err := u.Write(path); err != nil {
			t.Fatalf("write the unit with %s: %v", u.Program, err)
		}
	}

	for _, other := range []Unit{{Site: "nice", Cluster: "c"}, {Site: "meudon", Cluster: "d"}} {
		if err := other.Write(path); !errors.Is(err, ErrOtherUnit) {
			t.Errorf("%+v: got %v, want ErrOtherUnit", other, err)
		}
	}
	if got, _ := os.ReadFile(path); string(got) != moved.Text() {
		t.Errorf("got\n%s\nwant the last unit of the first site", got)
	}
}

func TestSystemdAcceptsUnits(t *testing.T) {
	testenv.Need(t, "systemd-analyze")
	dir := t.TempDir()
	program := filepath.Join(dir, "100% agent")
	if err := os.Symlink("/bin/true", program); err != nil {
		t.Fatal(err)
	}

	for scope, user := range map[string]string{"--user": "", "--system": "daemon"} {
		u := Unit{Site: "meudon", Program: program, ConfigFile: "/a b/$c.toml", Host: "login1", User: user}
		u.Environment = []string{`PATH=/a "b":/c\d`}
		path := filepath.Join(dir, "consort-agent.service")
		if err := os.WriteFile(path, []byte(u.Text()), 0o644); err != nil {
			t.Fatal(err)
		}

		cmd := exec.Command("systemd-analyze", scope, "verify", path)
		cmd.Env = append(os.Environ(), "XDG_RUNTIME_DIR="+dir)
		if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), "consort-agent") {
			t.Errorf("%s: got %v and %s, want no complaint about\n%s", scope, err, out, u.Text())
		}
	}
}
