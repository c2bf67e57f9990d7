package agent

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"
)

// TestFindSrun: a job runs the srun that belongs to sbatch, whatever its own PATH has.
func TestFindSrun(t *testing.T) {
	dir, program := t.TempDir(), &fstest.MapFile{Data: []byte("#!/bin/sh\necho $0 $1\n"), Mode: 0o700}
	if err := os.CopyFS(dir, fstest.MapFS{
		"slurm/sbatch": program, "slurm/srun": program, "site/sbatch": program, "other/srun": program, "job/srun": program,
		"link/sbatch": {Data: []byte("../slurm/sbatch"), Mode: os.ModeSymlink},
	}); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"other:slurm": "slurm", "other:link": "slurm", "site:other": "other", "site": "job",
	} {
		t.Setenv("PATH", dir+"/"+strings.ReplaceAll(path, ":", ":"+dir+"/"))
		argv := slurmLauncher(findSrun(), []string{"srun", "--mpi=pmix"})
		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Env = []string{"PATH=" + dir + "/job"}
		if out, err := cmd.Output(); !strings.HasSuffix(string(out), "/"+want+"/srun --mpi=pmix\n") {
			t.Errorf("with the PATH %s: %q, %v; want the srun in %s", path, out, err, want)
		}
	}
}
