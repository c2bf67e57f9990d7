package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// asAuthor returns a function that runs the shell blocks of a page with the real programs. front is for the PATH.
func asAuthor(t *testing.T) func(t *testing.T, text, front string) {
	mpirun := testenv.Need(t, "mpirun", "bash", "modulecmd", "astcosmiccal", python)[0]
	if out, err := exec.Command(python, "-c", "import matplotlib, mpi4py").CombinedOutput(); err != nil {
		testenv.Skip(t, "needs python3-matplotlib and python3-mpi4py: "+string(out))
	}
	channel := testenv.NeedChannel(t)
	dev := startDev(t, "--publish")
	bin := filepath.Join(dev.dir, "bin")
	// Tests may run as root, on one core, and while other tests add and remove network interfaces.
	script := "#!/bin/sh\nexec " + mpirun + " --allow-run-as-root --oversubscribe --bind-to none" +
		` --mca pml ob1 --mca btl self,vader --mca oob_tcp_if_include lo "$@"` + "\n"
	dev.addScript(t, "mpirun", script)

	return func(t *testing.T, text, front string) {
		steps := snippets(t, text)
		if len(steps) == 0 {
			t.Fatal("no block is marked to be run")
		}
		var blocks []string
		for _, s := range steps {
			blocks = append(blocks, s.text)
		}
		env := []string{"PATH=" + front + bin + ":/usr/bin:/bin", "HOME=" + dev.dir, "TMPDIR=" + dev.dir}
		startShell(t, dev.dir, append(env, channel...), "sh", "-u").run(t, blocks, steps)
	}
}

func TestGuidesForAuthors(t *testing.T) {
	t.Parallel()
	run := asAuthor(t)
	t.Run("Publishing", func(t *testing.T) { run(t, readPage(t, "docs/authors/publishing.md"), "") })
	t.Run("Checkpoints", func(t *testing.T) {
		testenv.Soak(t)
		run(t, readPage(t, "docs/authors/checkpoints.md"), testenv.NeedRebound(t)+"/bin:")
	})
}

// TestRecipesForAuthors installs the packages of each recipe, which takes a minute each time.
func TestRecipesForAuthors(t *testing.T) {
	testenv.Soak(t)
	t.Parallel()
	run := asAuthor(t)
	for _, recipe := range strings.Split(readPage(t, "docs/authors/recipes.md"), "\n## ")[1:] {
		title, _, _ := strings.Cut(recipe, "\n")
		t.Run(title, func(t *testing.T) {
			module := map[string]string{"A Measurement Set": "casacore", "A notebook": "nbclient", "Gammapy": "gammapy"}[title]
			if module != "" && exec.Command(python, "-c", "import "+module).Run() != nil {
				testenv.Skip(t, "needs python3-"+module)
			}
			run(t, recipe, "")
		})
	}
}
