package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const editedScript = `import astropy.units, emcee
print("edit", %d, len(open("data.txt").read()))
open("result.txt", "w").write("%[1]d")
`

// measureScript compares "consort run" of an edited script with the same script in the same environment. It needs
// scripts/sites/channel-install.
func measureScript(ctx context.Context, b *bench) error {
	return withAuthor(ctx, b, "script", func(a author) error {
		timed := func(line string) (time.Duration, error) {
			start := time.Now()
			_, err := a.command(ctx, "sh", "-ec", "mkdir -p work; cd work; "+line, a.program)
			return time.Since(start), err
		}
		_, err := timed(`git init -q; seq 1000000 >data.txt; : >fit.py; mkdir stars; seq 200 | split -l 1 - stars/
			echo 'dependencies: [python=3.13, astropy-base, matplotlib-base, emcee]' >environment.yml
			printf '[[allow]]\nscripts = true\nkeys = ["%s"]\n' "$("$0" key)" >>../agent/policy.toml; "$0" run fit.py`)

		var there, here, worst time.Duration
		runs := choose(b.quick, 5, 20)
		for edit := 0; edit < runs && err == nil; edit++ {
			err = os.WriteFile(filepath.Join(a.dir, "work", "fit.py"), fmt.Appendf(nil, editedScript, edit), 0o600)
			atSite, siteErr := timed(`"$0" run fit.py`)
			alone, aloneErr := timed("OMP_NUM_THREADS=1 ../agent/packages/*/*/env/bin/python -B fit.py")
			there, here, worst = there+atSite/time.Duration(runs), here+alone/time.Duration(runs), max(worst, atSite-alone)
			err = errors.Join(err, siteErr, aloneErr)
		}
		if err == nil {
			addMultiple(&b.table, "consort run after an edit, mean; ceiling: the script itself", there, here, ms)
			b.table.addFigure("greatest difference", ms(worst))
		}
		return err
	})
}
