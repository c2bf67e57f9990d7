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
