package scripttest

import (
	"testing"

	"consort/shared/testenv"
)

func TestScanRewritesItsParameters(t *testing.T) {
	u := atDev(t)
	const restores = `cp in.ini bak; for e in 3 9; do sed s/6/$e/ bak >in.ini; cat in.ini; done >scan.dat; mv bak in.ini`
	for name, c := range map[string]struct{ before, scan string }{
		"restores":    {"true", restores},
		"was-read":    {"consort run -q cp in.ini first.txt", restores},
		"leaves-edit": {"true", `sed -i s/eta=./eta=3/ in.ini; cat in.ini >scan.dat`},
	} {
		in := enter("scan-" + name)
		const all = "consort run -q scan.sh; consort run -q cp scan.dat fig.txt; "
		u.ok(in + "echo eta=6 >in.ini; echo '" + c.scan + "' >scan.sh; " + c.before + "; " + all + all + "consort status --check")
		u.ok(in+"echo tau=1 >>in.ini; consort run -q cp in.ini first.txt; consort status | "+onlyStates,
			"out of date: in.ini has changed", "out of date: needs scan.dat", "!Warning")
		u.ok(in+all+"consort run -q cp in.ini first.txt; consort status --check", "!Warning")
	}

	u.ok(enter("scan-was-read")+"echo >>scan.sh; consort status | "+onlyStates, "first.txt up to date", "!in.ini", "!Warning")
}

func TestTargetsOfMakeShareFiles(t *testing.T) {
	testenv.Need(t, "make", "cc", "ar")
	u := atDev(t)
	const run = "consort run -q make -s"
	for name, library := range map[string]string{
		"always": `lib:\n\techo CC=cc >flags; cat flags >/dev/null; cc -c f.c g.c; ar rc l.a f.o g.o; rm f.o g.o\n`,
		"update": `lib: l.a\nl.a: f.c g.c\n\tcc -c $?; ar rc l.a *.o; rm *.o\n`,
	} {
		in := enter("shared-" + name)
		const build = run + " prog; consort run -q sh -c './m.x; echo $? >out.txt'; consort status --check"
		u.ok(in+`echo 'int f(){return 1;}' >f.c; echo 'int g(){return 1;}' >g.c; echo 'int f(),g();int main(){return f()+g();}' >m.c
			printf '`+library+`prog: lib\n\tcc m.c l.a -o m.x\nclean:\n\techo >flags; rm -f m.x l.a\n' >Makefile
			`+run+"; "+build, "!Warning")

		u.ok(in+"sed -i s/1/2/ f.c; consort status | "+onlyStates, "out.txt out of date", "!Warning")
		u.ok(in+build, "!Warning")
		u.ok(in+"sed -i s/1/2/ g.c; consort status | "+onlyStates, "out.txt out of date", "!Warning")
		u.ok(in+build+"; cat out.txt", "!Warning", "\n4")
		u.ok(in+run+" clean; consort status --check", "!Warning")
		u.ok(in+build, "!Warning")
	}
}

func TestCacheThatStaysValid(t *testing.T) {
	u := atDev(t)
	in := enter("warm")
	const steps = "consort run -q r.sh; consort run -q cp out fig; consort status --check"
	u.want(1, in+`echo 8 >par; echo 'old=$(cat db 2>/dev/null); echo $old $(cat par) >new; mv new db; cat par >out' >r.sh
		consort run -q r.sh; echo 10 >par; `+steps, "db has data from before par changed", "--ignore")
	u.ok(in + "consort status --check --ignore db")
	u.ok(in+"echo 12 >par; consort status", "par has changed", "!before")
	u.ok(in+steps+"; consort crate --dry-run fig", "!Warning")
}

func TestDroppedModel(t *testing.T) {
	u := atDev(t)
	in := enter("dropped")
	u.ok(in+`echo 1 | tee a.par >b.par; echo 'cp $1 $1.out' >r.sh; echo 'cat *.out >fig' >p.sh
		consort run -q r.sh a.par; consort run -q r.sh b.par; consort run -q p.sh; rm b.par b.par.out; consort status`,
		"b.par.out is missing", "consort run p.sh", "!Warning", "!Hint", "!r.sh b.par")
}

func TestSecondModelWithAnotherName(t *testing.T) {
	u := atDev(t)
	in := enter("models")
	u.ok(in+`echo 'cat prefix >$(cat prefix).dat; cat prefix >last.txt' >sim.sh; echo a >prefix
		consort run -q sim.sh; consort run -q cp a.dat a.fig; echo b >prefix; consort run -q sim.sh; consort status --check`,
		"Hint: cp a.dat a.fig has read a.dat, but the last run", "!Warning")
	u.ok(in+"consort run -q cat a.dat last.txt >mixed.txt; consort status | "+onlyStates, "mixed.txt may be out of date")
	u.ok(in+"rm mixed.txt b.dat last.txt; echo c >prefix; consort status", "!out of date")
	u.ok(in+"echo >>sim.sh; consort status | "+onlyStates, "a.fig may be out of date")
}

func TestSecondModelInTwoSteps(t *testing.T) {
	u := atDev(t)
	in := enter("averages")
	const model = "echo $n 1 >par; echo $n >avg.in; consort run -q sim.sh; consort run -q avg.sh"
	u.ok(in+`echo 'read n v <par; echo $n $v >$n.dat' >sim.sh; echo 'read n <avg.in; sed s/^/avg/ $n.dat >$n.av' >avg.sh
		for n in a b; do `+model+`; done; consort run -q cat a.av b.av >fig; consort status --check; consort crate --dry-run fig`,
		"!Warning")
	u.want(1, in+"echo >>sim.sh; consort run -q sim.sh; consort run -q avg.sh; consort status --check",
		"a.av has data from before")
}

func TestTableWithFewerRows(t *testing.T) {
	u := atDev(t)
	in := enter("fewer")
	u.ok(in+`echo '. ./model; echo $((k*$1)) >>table' >row.sh; echo k=1 >model; for x in 1 2 3; do consort run -q row.sh $x; done
		echo k=2 >model; consort run -q row.sh 3; rm table; for x in 1 2; do consort run -q row.sh $x; done
		consort run -q cp table fig; consort status`, "If you have left out row.sh 3 on purpose", "!Warning")
	u.ok(in+"$(consort status 2>&1 | grep -o 'consort status --forget .*') --check; consort crate fig </dev/null", "!y/N")
}

func TestSharedDataOfTwoModels(t *testing.T) {
	u := atDev(t)
	in := enter("opacity")
	const steps = "consort run -q sim.sh; consort run -q cat a.dat b.dat >fig; consort status --check"
	u.ok(in + `echo 'cat opacity >$(cat par).dat' >sim.sh; echo 2 >opacity; echo a >par; consort run -q sim.sh; echo b >par; ` + steps)
	u.want(1, in+"echo 7 >opacity; "+steps, "a.dat has data from before opacity changed")
	u.want(1, in+"echo a >par; "+steps+" || true; echo 8 >opacity; echo b >par; "+steps, "a.dat has data from before")
}

func TestEditBetweenStepsOfScan(t *testing.T) {
	u := atDev(t)
	in := enter("between")
	u.ok(in + `printf 'm=1\nk=2\n' | tee first >par; echo 'sed -i "s/^m=.*/m=$1/" par; cat par >r$1.txt' >step.sh
		consort run -q step.sh 2; consort run -q step.sh 3; consort status --check`)
	u.ok(in+"sed -i s/k=2/k=3/ par; consort status", "!delete these")
	u.ok(in+"consort run -q step.sh 4; consort status | "+onlyStates, "r2.txt out of date", "r3.txt out of date", "r4.txt up to date")
	u.ok(in + "consort status --check --accept par")
}

func TestTargetsOfMakeInAnyOrder(t *testing.T) {
	testenv.Need(t, "make", "cc", "ar")
	u := atDev(t)
	const run = "consort run -q make -s"
	for name, steps := range map[string]string{
		"all": run + "; echo >>a.c; " + run + "; echo 'int j;' >>k.c; " + run + " a; " + run,
		"two": run + " a; " + run + " b; echo 'int j;' >>k.c; " + run + " b; " + run + " a",
	} {
		u.ok(enter("order-"+name)+`echo 'int k;' >k.c; echo 'extern int k; int main(){return k;}' | tee a.c >b.c
			printf 'all: a b\na: a.o libk.a\nb: b.o libk.a\nlibk.a: k.o\n\tar rc $@ $^\n' >Makefile
			`+steps+"; consort status --check", "!Warning")
	}
}

func TestTargetThatMakeNoLongerBuilds(t *testing.T) {
	testenv.Need(t, "make")
	u := atDev(t)
	u.ok(enter("no-longer")+`echo 101 >a.dat; printf 'FIGS=a.txt b.txt\nall: $(FIGS)\n%%.txt: a.dat\n\tcat a.dat >$@\n' >Makefile
		consort run -q make -s; sed -i 's/ b.txt//' Makefile; echo 505 >a.dat; consort run -q make -s; consort status | `+onlyStates,
		"a.txt up to date", "b.txt left over")
}

func TestSecondModelWithAnotherStdout(t *testing.T) {
	u := atDev(t)
	in := enter("stdouts")
	u.ok(in+`echo 'cat par' >m.sh; for n in a b; do echo $n >par; consort run -q m.sh >$n.dat; done
		consort run -q cat a.dat b.dat >fig; consort status --check; consort crate --dry-run fig`,
		"up to date: for an earlier version of par", "!Warning")
	u.ok(in+"echo c >par; consort status | "+onlyStates, "a.dat up to date", "b.dat out of date")
	u.ok(in+"echo >>m.sh; consort status | "+onlyStates, "a.dat out of date: m.sh has changed")
}

func TestDeletedLeftoverNeedsNoSimulation(t *testing.T) {
	u := atDev(t)
	u.ok(enter("fewer-logs")+`echo 'for i in $(seq $(cat n)); do cat n >s$i.txt; done' >sim.sh; echo 'cat s*.txt >tot' >tot.sh
		for n in 3 2; do echo $n >n; consort run -q sim.sh; consort run -q tot.sh; done; rm s3.txt; consort status`,
		"consort run tot.sh", "!run sim.sh")
}

func TestVersionStampFromGit(t *testing.T) {
	testenv.Need(t, "make", "git")
	u := atDev(t)
	in := enter("stamp")
	const commit = "git -c user.name=a -c user.email=a@example.org commit -qam "
	u.ok(in+`git init -q; echo stamp >.gitignore; echo draft >paper.tex; echo 1 >par
		printf 'stamp: par\n\tgit describe --always --dirty >stamp; cat par >>stamp\n' >Makefile; git add .; `+commit+`a
		consort run -q --with .git make -s; cat stamp`, "!dirty")
	u.ok(in+"echo more >>paper.tex; consort status --check; "+commit+"b; consort run -q --with .git make -s; consort status --check", "!Warning")
	u.want(1, in+"consort crate stamp </dev/null", "the whole history", "confirm with --yes",
		"another version of these left-out files: .git/index")
	u.want(1, in+"echo 2 >par; consort status --check", "par has changed")
}

func TestMakefileChoosesAnotherSource(t *testing.T) {
	testenv.Need(t, "make", "cc")
	u := atDev(t)
	in := enter("problems")
	const run = "consort run -q make -s; "
	u.ok(in+`echo 'int ic(); int main(){return ic();}' >main.c; echo 'int ic(){return 0;}' | tee a.c >b.c
		printf 'IC = a\nOBJ = main.o $(IC).o\nm: $(OBJ)\n\tcc -o m $(OBJ)\n$(IC).o: $(IC).c\n\tcc -c $(IC).c\n' >Makefile
		`+run+"sed -i 's/IC = a/IC = b/' Makefile; "+run+"consort status --check", "!Warning")
	u.ok(in+"sed -i 's/IC = b/IC = a/' Makefile; "+run, "built before your edit of Makefile")
}
