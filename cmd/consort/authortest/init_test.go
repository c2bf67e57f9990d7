package authortest

import (
	"path/filepath"
	"testing"

	"consort/shared/testenv"
)

const argparseScript = `import argparse, pathlib
from lib.model import show
p = argparse.ArgumentParser()
p.add_argument("data", type=pathlib.Path)
p.add_argument("dec")
p.add_argument("--range", type=float, nargs=2, default=[-1e-7, 2])
p.add_argument("-t", action="append")
p.add_argument("-v", action="count")
p.add_argument("--steps", type=int, default=2 * 5)
p.add_argument("--grid", action=argparse.BooleanOptionalAction, default=True)
p.add_argument("--no-fit", dest="fit", action="store_false")
p.add_argument("--out", default="results/a.txt")
a = p.parse_args()
open(a.out, "w").write(show(a.data.read_text(), a.dec, a.range, a.t, a.v, a.steps, a.grid, a.fit))
a.data.with_suffix(".new").write_text("next to the input")
`

func TestInitFromScript(t *testing.T) {
	testenv.Need(t, "python3")
	u, dir := user{t: t}, t.TempDir()
	write(t, filepath.Join(dir, "lib/model.py"), "def show(*values): return repr(values)")
	data := write(t, filepath.Join(dir, "results/my data.csv"), "1,2")
	code, try := filepath.Join(dir, "fit"), filepath.Join(dir, "try")

	u.want(0, "line 9 of fit.py", "definition init", code, "--from", write(t, filepath.Join(dir, "fit.py"), argparseScript))
	u.want(0, "input-data/ (2 files", "definition try -p dec=-30:15 -p v=2 -p grid=false -p no_fit=true -p t=-x -p", "t=M 31",
		"-f", "data=@"+data, "-d", try, code)
	wantFile(t, "('1,2', '-30:15', [-1e-07, 2.0], ['-x', 'M 31'], 2, 10, False, False)", try, "job/work/results/a.txt")
}
