package scripttest

import (
	"strings"
	"testing"

	"consort/shared/testenv"
)

// onlyStates removes the command and the age from the lines of "consort status".
const onlyStates = "sed -E 's/^([^ ]+) .* now +/\\1 /'"

func TestOldLinesConcernOnlyTheirFile(t *testing.T) {
	u := atDev(t)
	in := enter("history")
	const all = "consort run -q sim.sh; consort run -q plot.sh; consort run -q mass.sh; "
	u.ok(in + `echo 1 >par; echo 'cat par >snap.txt; cat par >>run.hst' >sim.sh; echo 'cat snap.txt >fig.txt' >plot.sh
		echo 'cat run.hst >mass.txt' >mass.sh; ` + all + "echo 2 >par; " + all + all + "true")

	u.ok(in+"consort status | "+onlyStates, "snap.txt up to date", "fig.txt up to date", "mass.txt may be out of date: needs run.hst",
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
	u.want(1, in+"rm -r t; consort status --check", "2 outputs are missing")
	u.want(1, in+"echo 2 >par; consort status --check", "consort status --forget t/a")
	u.ok(in+"consort status", "Deleted outputs are not listed: t/a, t/b.", "!out of date", "!To update", "!no record")
	u.ok(in+"consort run -q cp par kept; consort status --check --ignore t", "!t/a")
}

func TestJobsThatOnlyPrint(t *testing.T) {
	u := atDev(t)
	u.ok(enter("printing")+"echo 1 >p; consort run -q cat p | tee t; consort status", "have no outputs", "!--moved-from")
}

func TestDeletedSideOutput(t *testing.T) {
	u := atDev(t)
	in := enter("side")
	u.ok(in + `echo 1 >par; echo 'cat par >a.txt; echo 2 >a.msg' >s.sh; consort run -q s.sh; consort run -q cp a.txt fig.txt`)
	u.ok(in+"rm a.msg; consort status", "not listed: a.msg", "!out of date", "!To update")
	u.want(1, in+"consort status --check", "a.msg is missing", "consort run s.sh")
	u.ok(in+"consort status -o json | jq .upToDate", "false")
	u.ok(in+"rm a.txt; echo 2 >par; consort status", "needs a.txt", "consort run s.sh")
}

func TestModuleOfFailedBuild(t *testing.T) {
	testenv.Need(t, "gfortran", "make")
	u := atDev(t)
	in := enter("module")
	const build = "consort run -q gfortran -o p m.f90 p.f90"
	u.ok(in+`printf 'module m\ninteger :: k=1\nend module\n' >m.f90; printf 'use m\nprint *, k +\nend\n' >p.f90
		`+build+" || sed -i 's/ +//' p.f90; "+build+`; consort run -q ./p >o.txt; consort status --check
		consort crate --dry-run o.txt`, "!Warning")

	u.ok(in+"sed -i s/k=1/k=1,j=2/ m.f90; "+build+"; consort run -q ./p >o.txt; consort status --check", "!Warning")
	u.ok(in + "consort run -q gfortran -c m.f90; consort run -q sh -c 'grep -c use *.f90; gfortran -o q p.f90 m.o'")
	u.ok(in+"consort prov show q", "m.mod")
	u.ok(enter("comment")+`cp ../module/*.f90 .; consort run -q gfortran -c m.f90; echo '! c' >>m.f90
		consort run -q gfortran -c m.f90; consort run -q gfortran -o p p.f90 m.o; consort status --check`, "!Warning")

	const runMake = "consort run -q make"
	u.ok(in+`printf 'p: m.o p.o\n\tgfortran -o p m.o p.o\np.o: m.mod\n%%.o: %%.f90\n\tgfortran -c $<\n' >Makefile
		rm *.o *.mod p q; mv p.f90 good; echo bad >p.f90; `+runMake+" || cp good p.f90; "+runMake+" -B; "+runMake, "'p' is up to date")
	const export = "; consort run -q ./p >o.txt; consort crate --dry-run o.txt"
	u.ok(in+"true"+export, "!Warning")
	u.ok(in+"echo >>p.f90; "+runMake+export, "from a failed run: m.mod. Move away these files")
	u.ok(in+"rm m.mod; "+runMake+" -B"+export, "!Warning")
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
}

func TestTableOfSeveralJobs(t *testing.T) {
	u := atDev(t)
	for name, fill := range map[string]string{
		"append": "echo '# n' >t.txt; for n in 1 2; do consort run -q sim.sh $n >>t.txt; done",
		"tee":    "echo '# n' >t.txt; for n in 1 2; do consort run -q sim.sh $n | tee -a t.txt; done",
		"prefix": "for n in 1 2; do printf '%s ' $n; consort run -q sim.sh $n; done >t.txt",
		"loop":   "for n in 1 2; do consort run -q sim.sh $n; done >t.txt",
	} {
		in := enter("table-" + name)
		steps := fill + "; consort run -q cp t.txt fig.txt; consort run -q sim.sh 3 >>all.log; consort status --check"
		u.ok(in+`echo 'echo row $1 $(cat p$1)' >sim.sh; echo 1 | tee p1 p2 >p3; `+steps, "!Warning")
		u.ok(in + "echo 2 >p3; consort status --check")
		u.want(1, in+"echo 2 >p1; consort status --check | "+onlyStates+"; consort status --check",
			"t.txt has what sim.sh 1 printed before p1 changed", "fig.txt may be out of date: t.txt has data from before p1")
		u.ok(in+steps, "!Warning")
		u.ok(in+"echo 3 >p2; consort status --check --accept p2", "!Warning")
	}

	in := enter("table-unread")
	u.want(1, in+"echo 1 >p; consort run -q cat p >>t.txt; echo 2 >p; consort status --check", "t.txt has data from before p changed")
	u.want(1, enter("table-short")+"echo 1 >p; consort run -q cat p | tee t; consort run -q cp t fig; echo 2 >p; consort status --check",
		"t has data from before p changed")
	u.ok(enter("table-other") + "echo 1 >seed; consort run -q cp seed out; consort status --check")
}

func TestSeveralCommandsAppendToOneFile(t *testing.T) {
	u := atDev(t)
	in := enter("appenders")
	const all = "for n in 1 2 3; do consort run -q s.sh $n >r$n.txt; done; consort run -q cp all.txt fig.txt; "
	const states = "consort status | " + onlyStates
	u.ok(in + `echo 'x=$(cat p$1); echo $x >>all.txt; echo result $x' >s.sh; echo 1 | tee p1 p2 >p3; ` + all + "consort status --check")

	u.ok(in+"echo 2 >p1; "+states, "r1.txt out of date", "r2.txt up to date", "r3.txt up to date",
		"all.txt may be out of date", "fig.txt may be out of date: needs all.txt", "delete these before you run the commands: all.txt")
	said := u.ok(in+all+states, "r1.txt up to date", "r2.txt up to date", "r3.txt up to date", "!No command",
		"all.txt may be out of date: all.txt has data from before p1 changed", "fig.txt may be out of date: needs all.txt")
	if n := strings.Count(said, "Warning"); n != 1 {
		t.Errorf("%d warnings, want one", n)
	}

	u.ok(in+"rm all.txt; consort status | sed '1,/^To update/d' >../update; sh -e ../update; xargs <fig.txt; consort status --check", "2 1 1\n")
	u.ok(in+"consort crate --dry-run fig.txt", "!included only because")
}

func TestCrateOfFailedBuildWarnsOnce(t *testing.T) {
	testenv.Need(t, "make")
	u := atDev(t)
	in := enter("once")
	u.ok(in+`echo 1 >a.in; printf 'out: a.o\n\tcp b.in out && cat a.o >>out\na.o: a.in\n\tcp a.in a.o\n' >Makefile
		consort run -q make || echo 2 >b.in; consort run -q make; consort crate --dry-run out`,
		"readers cannot repeat the build", "!a step is missing")
}

func TestEditConcernsOneProgramOfMake(t *testing.T) {
	testenv.Need(t, "make", "cc")
	u := atDev(t)
	in := enter("spared")
	const states = "consort status | " + onlyStates
	u.ok(in + `printf '#include "n.h"\nint main(){return N;}\n' | tee tool.c >sim.c; echo '#define N 0' >n.h; echo 'all: sim tool' >Makefile
		consort run -q make -s; consort run -q sh -c './sim; echo 1 >s.txt'; consort run -q sh -c './tool; echo 1 >t.txt'`)

	u.ok(in+"echo >>tool.c; "+states, "tool out of date", "t.txt out of date", "sim up to date", "s.txt up to date", "!run sh -c './sim")
	u.ok(in+"consort crate --dry-run s.txt", "!out of date")
	u.ok(in+"echo >>n.h; "+states, "sim out of date", "s.txt out of date")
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
		"may be out of date: t.txt has data from before p changed", "t.txt has what fit.sh printed")
	u.ok(in+steps, "!Warning")
	u.ok(in+"consort run -q fit.sh >t.txt; echo 3 >p; "+steps, "!Warning")
}
