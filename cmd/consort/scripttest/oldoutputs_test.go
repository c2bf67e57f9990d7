package scripttest

import (
	"testing"

	"consort/shared/testenv"
)

// onlyStates removes the command and the age from the lines of "consort status".
const onlyStates = "sed -E 's/^([^ ]+) .* now +/\\1 /'"

func TestDeletedTrial(t *testing.T) {
	u := atDev(t)
	in := enter("trial")
	u.ok(in + `echo 1 >par; echo 'mkdir t; cat par >t/a; cat par >t/b' >m.sh; consort run -q m.sh`)
	u.want(1, in+"rm -r t; consort status --check", "2 outputs are missing")
	u.want(1, in+"echo 2 >par; consort status --check", "consort status --forget j")
	u.ok(in+"consort run -q cp par kept; consort status --check --ignore t", "!t/a")
}

func TestJobsThatOnlyPrint(t *testing.T) {
	u := atDev(t)
	u.ok(enter("printing")+"echo 1 >p; consort run -q cat p | tee t; consort status", "have no outputs", "!--moved-from")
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
		steps := fill + "; consort run -q cp t.txt fig.txt; consort run -q sim.sh 3 >>all.log 2>&1; consort status --check"
		u.ok(in+`echo 'echo row $1 $(cat p$1)' >sim.sh; echo 1 | tee p1 p2 >p3; `+steps, "!Warning")
		u.ok(in + "echo 2 >p3; consort status --check")
		u.want(1, in+"echo 2 >p1; consort status --check | "+onlyStates+"; consort status --check",
			"t.txt holds what outdated jobs have printed", "fig.txt out of date: t.txt has data from before p1")
		u.ok(in+steps, "!Warning")
		u.ok(in+"echo 3 >p2; consort status --check --accept p2", "!Warning")
	}

	in := enter("table-unread")
	u.want(1, in+"echo 1 >p; consort run -q cat p >>t.txt; echo 2 >p; consort status --check", "out of date: p has changed")
	u.want(1, enter("table-short")+"echo 1 >p; consort run -q cat p | tee t; consort run -q cp t fig; echo 2 >p; consort status --check",
		"t has data from before p changed")
	u.ok(enter("table-other") + "echo 1 >seed; consort run -q cp seed out; consort status --check")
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
}

func TestTableSavedByTee(t *testing.T) {
	u := atDev(t)
	in := enter("tee")
	const steps = "consort run -q fit.sh | tee t.txt; consort run -q cp t.txt fig.txt; consort status --check"
	u.ok(in + `echo 'echo slope $(cat p)' >fit.sh; echo 1 >p; ` + steps)
	u.want(1, in+"echo 2 >p; consort status --check",
		"out of date: t.txt has data from before p changed", "t.txt holds what outdated jobs have printed")
	u.ok(in+steps, "!Warning")
	u.ok(in+"consort run -q fit.sh >t.txt; echo 3 >p; "+steps, "!Warning")
}

func TestLogWithMessagesPassesItsState(t *testing.T) {
	u := atDev(t)
	in := enter("printed")
	const steps = "consort run sim.sh >sim.out 2>&1; consort run -q cp sim.out fig; consort status --check"
	u.ok(in + `echo 'cat p; echo working >&2; echo done' >sim.sh; echo 1 >p; ` + steps)
	u.want(1, in+"echo 2 >p; consort status --check", "sim.out has data from before p changed")
	u.ok(in+steps, "!Warning")
}

func TestSeveralCommandsAppendToOneFile(t *testing.T) {
	u := atDev(t)
	in := enter("appenders")
	const all = "for n in 1 2 3; do consort run -q s.sh $n; done; consort run -q cp all.txt fig.txt; consort status --check"
	u.ok(in + `echo 'cat p$1 >>all.txt' >s.sh; echo 1 | tee p1 p2 >p3; ` + all)
	u.want(1, in+"echo 2 >p1; "+all, "all.txt has data from before p1 changed", "use them again: all.txt.")
	u.ok(in+"consort crate --dry-run fig.txt", "Warning: out of date")

	u.ok(in+"rm all.txt; consort status | sed '1,/^To update/d' >../update; sh -e ../update; xargs <fig.txt; consort status --check", "2 1 1\n")
	u.ok(in+"consort crate --dry-run fig.txt", "!included only because", "!out of date")
}

func TestReadOfFortranModuleIsRecorded(t *testing.T) {
	testenv.Need(t, "gfortran")
	u := atDev(t)
	const build = "consort run -q gfortran -o p m.f90 p.f90; "
	u.ok(enter("module")+`printf 'module m\ninteger :: k=1\nend module\n' >m.f90; printf 'use m\nprint *, k\nend\n' >p.f90
		`+build+build+"consort prov show p; consort status --check", "m.mod")
}

func TestSavedTableHasTheStateOfItsSweep(t *testing.T) {
	u := atDev(t)
	in := enter("saved")
	const sweep = "consort run -q --name saved --replace --each a=1,2 f.sh {a}; "
	const plot = "consort sweep table saved >t.csv; consort run -q cp t.csv fig; consort status --check"
	u.ok(in + `echo 1 >k.par; echo 'echo "{\"v\": $(cat k.par)}" >values.json' >f.sh; ` + sweep + plot)
	u.want(1, in+"echo 2 >k.par; consort status --check", "t.csv has data from before k.par changed")
	u.want(1, in+sweep+"consort status --check", "the sweep saved has newer rows", "use them again: t.csv.")
	u.ok(in + plot)
}

func TestRowThatItsTableNoLongerHas(t *testing.T) {
	u := atDev(t)
	in := enter("typo")
	const sweep = "consort run -q --name typo --replace --rows rows.csv m.sh {a}; consort status --check"
	u.ok(in + `printf 'a\n1\n20\n' >rows.csv; echo 'echo $1 >o.out' >m.sh; ` + sweep)
	u.ok(in + "echo 3 >>rows.csv; " + sweep)
	u.want(1, in+"sed -i s/20/2/ rows.csv; "+sweep, "keeps rows that its table no longer has", "consort sweep rm typo")
}

func TestWithheldCodeIsADoubt(t *testing.T) {
	u := atDev(t)
	in := enter("withheld-code")
	u.want(1, in+`echo K=2 >consts.py; echo 'echo K=3 >consts.py' >gen.sh; consort run -q cp gen.sh copy
		consort run -q gen.sh || consort status --check`, "consts.py is not the job's version", "!To update")
	u.ok(in+`$(consort status | grep -o 'consort run --attach [^"]*'); consort status --check; cat consts.py`, "K=3")
}
