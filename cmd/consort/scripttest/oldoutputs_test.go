package scripttest

import (
	"testing"

	"consort/shared/testenv"
)

func TestOldLinesConcernOnlyTheirFile(t *testing.T) {
	u := atDev(t)
	in := enter("history")
	const all = "consort run -q sim.sh; consort run -q plot.sh; consort run -q mass.sh; "
	u.ok(in + `echo 1 >par; echo 'cat par >snap.txt; cat par >>run.hst' >sim.sh; echo 'cat snap.txt >fig.txt' >plot.sh
		echo 'cat run.hst >mass.txt' >mass.sh; ` + all + "echo 2 >par; " + all + all + "true")

	const states = "consort status | awk '{ $2 = $3 = \"\"; print }' | tr -s ' '"
	u.ok(in+states, "snap.txt up to date", "fig.txt up to date", "mass.txt may be out of date: needs run.hst",
		"run.hst may be out of date: run.hst has data from before par changed")
	u.ok(in+"consort crate --dry-run fig.txt", "!Warning")
	u.ok(in+"consort crate --dry-run run.hst", "Warning: out of date")
	u.ok(in+"consort crate --dry-run mass.txt", "Warning: out of date")

	u.ok(in+"rm run.hst; consort status", "consort run sim.sh", "consort run mass.sh")
	u.ok(in + all + "consort status --check")
}

func TestDeletedTrial(t *testing.T) {
	u := atDev(t)
	in := enter("trial")
	u.ok(in + `echo 1 >par; echo 'mkdir t; cat par >t/a; cat par >t/b' >m.sh; consort run -q m.sh`)
	u.ok(in+"rm -r t; consort status", "2 outputs are missing")
	u.ok(in+"echo 2 >par; consort status", "consort status --forget t/a")
	u.ok(in+"consort status --forget t/a", "!out of date")
}

func TestShorterRunLeavesSnapshots(t *testing.T) {
	u := atDev(t)
	in := enter("shorter")
	u.ok(in + `echo 'for i in $(seq $1 $2); do echo $2 >p_$i.dat; done' >sim.sh; echo 'cat p_*.dat >fig.txt' >plot.sh
		consort run -q sim.sh 1 3; consort run -q sim.sh 3 4; consort run -q plot.sh; consort status --check`)

	u.want(1, in+"rm p_4.dat; consort run -q sim.sh 1 4; consort run -q sim.sh 1 3; consort run -q plot.sh; consort status --check",
		"may be out of date: p_4.dat is left over from sim.sh 1 4", "Move these files away", "!To update")
	u.ok(in+"rm p_4.dat; consort status", "consort run plot.sh", "!run sim.sh")
	u.ok(in + "consort run -q plot.sh; consort status --check")
}

func TestPrintedFilesThatAreNoOutputs(t *testing.T) {
	u := atDev(t)
	in := enter("printed")
	u.ok(in+`echo 'cat p; cat p >res.txt' >sim.sh; echo 1 >p; consort run -q sim.sh >sim.out
		echo 2 >p; consort run -q sim.sh >sim.out 2>&1; consort status --check`, "!sim.out")

	u.ok(in+"consort run -q sim.sh >>table.txt", "table.txt is not recorded as an output")
	u.ok(in+"consort run -q sim.sh >>table.txt; consort run -q sim.sh >>all.log", "!not recorded")
}

func TestMakefileWithTwoPrograms(t *testing.T) {
	testenv.Need(t, "make", "cc")
	u := atDev(t)
	in := enter("two")
	const run = "consort run -q "
	u.ok(in + `echo 'int main(){return 0;}' | tee tool.c >sim.c
		printf 'all: sim tool\n%%: %%.c\n\tcc -g -o $@ $<\nclean:\n\trm -f sim tool\n' >Makefile
		` + run + "make -s; echo >>sim.c; " + run + "make -s; " + run + "sh -c './sim; echo 1 >out.txt'")

	u.ok(in+"consort crate --dry-run out.txt", "Warning: readers cannot run make without", "publish: tool.c\n")
	u.ok(in+"consort crate --with tool.c out.txt; consort reproduce --yes out.crate.zip || true",
		"!cannot run make", "out.txt: identical") // -g makes the programs differ

	u.ok(in+run+"make clena || true; "+run+"make -s clean; consort status", "!run make clena")
	u.ok(in + run + "make -s; consort status --check")
}

func TestTableSavedByTee(t *testing.T) {
	u := atDev(t)
	in := enter("tee")
	const steps = "consort run -q fit.sh | tee t.txt; consort run -q cp t.txt fig.txt; consort status --check"
	u.ok(in + `echo 'echo slope $(cat p)' >fit.sh; echo 1 >p; ` + steps)
	u.want(1, in+"echo 2 >p; consort status --check",
		"may be out of date: t.txt has data from before p changed", "t.txt has what fit.sh printed", ">t.txt")
	u.ok(in+steps, "!Warning")
}
