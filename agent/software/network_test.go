package software

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/agent/policy"
	"consort/shared/testenv"
)

// TestNodeThatCannotCutTheNetwork runs in a user namespace of its own, which allows no network namespaces.
func TestNodeThatCannotCutTheNetwork(t *testing.T) {
	testenv.Need(t, "unshare", "setpriv", "ip")
	job := Job{Dir: t.TempDir(), CutNetwork: true}
	report := filepath.Join(job.Dir, "meta", NetworkFile)
	write(t, report, "")
	launch, err := Setup{}.Launch(t.Context(), job)
	if err != nil {
		t.Fatal(err)
	}

	forbid := []string{"--map-root-user", "/bin/sh", "-c", `echo 0 >/proc/sys/user/max_net_namespaces && exec "$@"`, "sh"}
	out, err := exec.Command("unshare", append(forbid, launch.Command([]string{"echo", "ran"})...)...).CombinedOutput()
	if why, _ := os.ReadFile(report); string(out) != "ran\n" || err != nil || !strings.Contains(string(why), "unshare") {
		t.Errorf("output %q, error %v, reason %q; want that the code runs, and the message of unshare", out, err, why)
	}

	job.MustCutNetwork = true
	if launch, err = (Setup{}).Launch(t.Context(), job); err != nil {
		t.Fatal(err)
	}
	out, err = exec.Command("unshare", append(forbid, launch.Command([]string{"echo", "ran"})...)...).CombinedOutput()
	if !strings.HasPrefix(string(out), "the code has resources.network = false") || err == nil {
		t.Errorf("output %q, error %v; want that a code which forbids the network does not run", out, err)
	}
}

func TestRuntimesCutTheNetwork(t *testing.T) {
	for _, cut := range []bool{true, false} {
		job := Job{CutNetwork: cut}
		for _, args := range [][]string{podman(policy.Software{}, job), apptainer(policy.Software{}, job, false)} {
			if slices.Contains(args, "--network=none") != cut {
				t.Errorf("options %q; want --network=none: %t", args[3:], cut)
			}
		}
	}
}
