package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// TestGuidesForAuthors runs the shell blocks of the guide and of each recipe, with the real programs.
func TestGuidesForAuthors(t *testing.T) {
	mpirun := testenv.Need(t, "mpirun", "bash", "modulecmd", "source-extractor", "astcosmiccal", python)[0]
	if out, err := exec.Command(python, "-c", "import matplotlib, mpi4py").CombinedOutput(); err != nil {
		testenv.Skip(t, "needs python3-matplotlib and python3-mpi4py: "+string(out))
	}
	dev := startDev(t, "--publish")
	bin, conda := filepath.Join(dev.dir, "bin"), os.Getenv("CONSORT_CONDA_PREFIX")
	// Tests may run as root, on one core, and while other tests add and remove network interfaces.
	script := "#!/bin/sh\nexec " + mpirun + " --allow-run-as-root --oversubscribe --bind-to none" +
		` --mca pml ob1 --mca btl self,vader --mca oob_tcp_if_include lo "$@"` + "\n"
	if err := os.WriteFile(filepath.Join(bin, "mpirun"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	useDebianPython(t, filepath.Join(dev.dir, "data", "agent", "policy.toml"))

	run := func(t *testing.T, text string, variables ...string) {
		steps := snippets(t, text)
		if len(steps) == 0 {
			t.Fatal("no block is marked to be run")
		}
		var blocks []string
		for _, s := range steps {
			blocks = append(blocks, s.text)
		}
		env := []string{"PATH=" + bin + ":/usr/bin:/bin", "HOME=" + dev.dir, "TMPDIR=" + dev.dir, "prefix=" + conda}
		startShell(t, dev.dir, append(env, variables...), "sh", "-u").run(t, blocks, steps)
	}
	t.Run("Publishing", func(t *testing.T) { run(t, readPage(t, "docs/authors/publishing.md")) })
	t.Run("Checkpoints", func(t *testing.T) {
		run(t, readPage(t, "docs/authors/checkpoints.md"), "rebound="+testenv.NeedRebound(t))
	})
	for _, recipe := range strings.Split(readPage(t, "docs/authors/recipes.md"), "\n## ")[1:] {
		title, _, _ := strings.Cut(recipe, "\n")
		t.Run(title, func(t *testing.T) {
			if title == "Conda" && conda == "" {
				testenv.Skip(t, "needs the environment of the recipe: name its folder in CONSORT_CONDA_PREFIX")
			}
			module := map[string]string{"A Measurement Set": "casacore", "A notebook": "nbclient", "Gammapy": "gammapy"}[title]
			if module != "" && exec.Command(python, "-c", "import "+module).Run() != nil {
				testenv.Skip(t, "needs python3-"+module)
			}
			run(t, recipe)
		})
	}
}

// useDebianPython adds to a policy where Python is, as the guide says. One in /usr/local/bin may lack Matplotlib.
func useDebianPython(t *testing.T, policy string) {
	t.Helper()
	text, err := os.ReadFile(policy)
	if err == nil {
		err = os.WriteFile(policy, append(text, "\n[software.python]\npath = [\"/usr/bin\"]\n"...), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
