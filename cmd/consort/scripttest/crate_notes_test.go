package scripttest

import (
	"testing"

	"consort/shared/testenv"
)

func TestCrateNamesOtherTargetsOfMake(t *testing.T) {
	testenv.Need(t, "make")
	u := atDev(t)
	in := enter("paper")
	u.ok(in + `printf 'all: fig.txt paper.pdf\n%%.txt: %%.dat\n\tcat -n $< >$@\nfig.dat:\n\tseq 3 >$@\n' >Makefile
		printf 'paper.pdf: ms.tex fig.txt\n\tcat $^ >$@\n' >>Makefile; echo Sad""r >ms.tex; consort run make`)

	u.ok(in+crateOf+"fig.txt --quiet", "has also built paper.pdf, so", "consort run make -B fig.txt\n")
	u.ok(in+crateOf+"paper.pdf", "!also built")
	u.ok(in+"consort run make -B fig.txt; "+crateOf+"fig.txt", "!also built", "1 step")
	wantNotInCrate(u, "Sadr")
}

func TestCrateWarnsOfOldResults(t *testing.T) {
	u := atDev(t)
	in := enter("old")
	u.ok(in + "seq 3 >in.txt; consort run cat <in.txt >o.txt; consort run sh -c 'cat -n o.txt >fig; echo 1 >log'; rm log")
	u.ok(in+crateOf+"o.txt fig", "!out of date")
	u.ok(in+"seq 4 >in.txt; "+crateOf+"o.txt fig --quiet", "an input has changed: fig, o.txt.", "consort status")
	u.ok(in+"consort status --accept in.txt >/dev/null; "+crateOf+"o.txt fig", "!out of date")
}

func TestCrateKeepsDetailsForTheDryRun(t *testing.T) {
	u := atDev(t)
	in := enter("details")
	u.ok(in + "seq 999 >data; cp data backup; touch py.typed; " + commitAll + "consort run sh -c 'cat -n data >fig'")
	u.ok(in+crateOf+"fig", "!identical files", "!empty file")
	u.ok(in+crateOf+"fig --dry-run", "identical files", "  py.typed\n")
	u.ok(in+crateOf+"fig --without backup --yes", "may not run without them: data")
	u.ok(in+crateOf+"fig --without backup --with data --yes", "!may not run")
}

func TestCrateAdvisesOnlyRealTargets(t *testing.T) {
	testenv.Need(t, "make")
	u := atDev(t)
	in := enter("samples")
	u.ok(in + `printf 'all: gen paper\ngen:\n\tcp a.sample a.in; cp b.sample b.in\npaper:\n\techo text >paper\n' >Makefile
		seq 3 >a.sample; seq 4 >b.sample; consort run make gen`)
	u.ok(in+crateOf+"a.in", "!also built")
	u.ok(in+"consort run make all; "+crateOf+"a.in", "has also built paper, so", "!make -B")
}

func TestNotesOnPrintedAndOutsideResults(t *testing.T) {
	u := atDev(t)
	in := enter("twice")
	const run = "consort run sh -c 'echo x >>state; cat -n state' >out.txt; "
	u.ok(in+run+run+crateOf+"out.txt --yes", "2 steps", "!saved standard output")

	u.ok(in + "mkdir code paper; echo 'seq 3 >../paper/fig' >code/fig.sh; " + commitAll + "cd code; consort run fig.sh")
	u.ok(in+crateOf+"paper/fig --yes; "+runCrate, "saved as: outside/1/paper/fig", "!already in use")
}
