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

func TestEditBetweenStepsOfScan(t *testing.T) {
	u := atDev(t)
	in := enter("between")
	u.ok(in + `printf 'm=1\nk=2\n' | tee first >par; echo 'sed -i "s/^m=.*/m=$1/" par; cat par >r$1.txt' >step.sh
		consort run -q step.sh 2; consort run -q step.sh 3; consort status --check`)
	u.ok(in+"sed -i s/k=2/k=3/ par; consort status", "!delete these")
	u.ok(in+"consort run -q step.sh 4; consort status | "+onlyStates, "r2.txt out of date", "r3.txt out of date", "r4.txt up to date")
	u.ok(in + "consort status --check --accept par")
}

func TestVersionStampFromGit(t *testing.T) {
	testenv.Need(t, "make", "git")
	u := atDev(t)
	in := enter("stamp")
	const commit = "git -c user.name=a -c user.email=a@example.org commit -qam "
	u.ok(in+`git init -q; echo stamp >.gitignore; echo draft >paper.tex; echo 1 >par
		printf 'stamp: par\n\tgit describe --always --dirty >stamp; cat par >>stamp\n' >Makefile; git add .; `+commit+`a
		consort run -q --with .git make -s; cat stamp`, "!dirty")
	u.want(1, in+"echo more >>paper.tex; consort status --check", "paper.tex has changed") // git has read it
	u.ok(in+commit+"b; consort run -q --with .git make -sB; consort status --check", "!Warning")
	u.want(1, in+"consort crate stamp </dev/null", "the whole history", "confirm with --yes",
		"another version of these left-out files: .git/index")
	u.want(1, in+"echo 2 >par; consort status --check", "par has changed")
}

func TestOverwrittenFileIsNoInput(t *testing.T) {
	u := atDev(t)
	u.ok(enter("scratch")+`echo 1 >par; echo 'cat par >tmp; cat tmp >out' >s.sh; consort run -q s.sh
		echo 22 >par; consort run -q s.sh; consort status --check`, "!Warning")
}

func TestSecondModelDoesNotClearTheFirst(t *testing.T) {
	u := atDev(t)
	u.want(1, enter("models")+`echo 1 >calib.txt; echo 'cat calib.txt' >model.sh; consort run -q model.sh >a.dat
		consort run -q cp a.dat a.fig; echo 2 >calib.txt; consort run -q model.sh >b.dat; consort status | `+onlyStates+`
		consort status --check`,
		"a.dat out of date: calib.txt has changed", "a.fig out of date: needs a.dat", "b.dat up to date")
}
