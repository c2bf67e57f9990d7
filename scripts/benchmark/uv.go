package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"consort/shared/testenv"
)

const scriptWithHeader = `# /// script
# dependencies = [%s]
# ///
import astropy.units, numpy
print(%d)
`

// measureAgainstUV needs PyPI and conda-forge. Both tools begin with empty caches.
func measureAgainstUV(ctx context.Context, b *bench) (err error) {
	dir, err := b.scratch("uv")
	if err != nil {
		return err
	}
	dev, err := b.dev(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dev.stop(), exec.Command("chmod", "-R", "u+w", dir).Run()) }()
	project := filepath.Join(dir, "project")
	if err := os.Mkdir(project, 0o700); err != nil {
		return err
	}

	consort := filepath.Join(b.bin, "consort")
	timeRun := func(argv ...string) (time.Duration, error) {
		cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
		cmd.Dir = project
		cmd.Env = append(os.Environ(), "CONSORT_SERVER="+dev.url(), "HOME="+dir, "XDG_CACHE_HOME="+dir+"/cache",
			"MAMBA_ROOT_PREFIX="+dir+"/mamba")
		start := time.Now()
		if out, err := cmd.CombinedOutput(); err != nil {
			return 0, fmt.Errorf("%s: %w: %s", argv[0], err, out)
		}
		return time.Since(start), nil
	}
	compare := func(figure, list string, runs int) error {
		times := map[string][]time.Duration{}
		programs := []string{consort, testenv.ProjectTools + "/uv"}
		for run := range runs {
			if err := os.WriteFile(filepath.Join(project, "fit.py"), fmt.Appendf(nil, scriptWithHeader, list, run), 0o600); err != nil {
				return err
			}
			for _, program := range programs {
				took, err := timeRun(program, "run", "fit.py")
				if err != nil {
					return err
				}
				times[program] = append(times[program], took)
			}
		}
		median := func(program string) time.Duration { return slices.Sorted(slices.Values(times[program]))[runs/2] }
		addMultiple(&b.table, figure+"; ceiling: uv run", median(programs[0]), median(programs[1]), ms)
		return nil
	}

	const allow = `printf '[[allow]]\nscripts = true\nkeys = ["%s"]\n' "$("$0" key)" >>../agent/policy.toml; "$0" run true`
	if _, err := timeRun("sh", "-ec", allow, consort); err != nil {
		return err
	}

	const list = `"astropy", "numpy"`
	if err := compare("first run", list, 1); err != nil {
		return err
	}
	if err := compare("repeated run after an edit, median", list, choose(b.quick, 5, 21)); err != nil {
		return err
	}
	return compare("one added package", list+`, "tqdm"`, 1)
}
