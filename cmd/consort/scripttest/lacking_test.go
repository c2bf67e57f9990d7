package scripttest

import "testing"

func TestDataThatAnEarlierRunHasRead(t *testing.T) {
	u := atDev(t)
	in := enter("lacking")
	const warning = "Warning: the job does not get these files, which an earlier run has read: data/a.dat."
	u.ok(in + `mkdir data; echo 1 >data/a.dat; echo data >.gitignore; echo 'cat data/*.dat >fig 2>/dev/null; true' >fig.sh
		` + commitAll + "consort run --with data fig.sh")

	u.ok(in+"consort run fig.sh", warning, "add --with data", "consort.toml", "!Not uploaded")
	u.ok(in+"consort run -q fig.sh", warning)
	u.want(1, in+"consort status --check", "may be out of date: the job did not get data/a.dat", "consort run --with data fig.sh")
	u.ok(in+"consort run --with data fig.sh; consort status --check", "!Warning")

	u.ok(in+"consort run fig.sh --log", warning)
	u.ok(in+"consort status --ignore data; consort run fig.sh --log; consort status --check", "!Warning")
	u.ok(in+"consort run --without data fig.sh; consort status --check", "!Warning")
}

func TestOtherNamedFileIsNotLacking(t *testing.T) {
	u := atDev(t)
	in := enter("named")
	u.ok(in+`mkdir data; echo 1 >data/a.dat; echo data >.gitignore; echo 'cat $1 >$2' >f.sh
		`+commitAll+"consort run f.sh data/a.dat a; echo 2 >data/b.dat; consort status", "!Hint")
	u.ok(in+"consort run f.sh data/b.dat b; consort status --check", "!Warning")
}

func TestFailureNamesPathOnce(t *testing.T) {
	u := atDev(t)
	in := enter("once")
	u.want(1, in+`mkdir data; echo 1 >data/a.dat; echo data >.gitignore; echo 'cat data/a.dat' >f.sh
		`+commitAll+"consort run f.sh", "The job did not get data.", "!Not uploaded")
}

func TestPatternOfIgnoredFiles(t *testing.T) {
	u := atDev(t)
	in := enter("pattern")
	const warning = "Warning: the script seems to use a path that the job does not get."
	u.ok(in+`mkdir night; touch night/README night/1.dat; echo '*.dat' >.gitignore
		echo 'cat night/README' >curve.sh; echo 'echo night/*.dat' >resid.sh
		`+commitAll+"consort run curve.sh", "--with: night/1.dat", "!Warning")
	u.ok(in+"consort run -q resid.sh", warning, "--with: night/1.dat")
	u.ok(in+"consort run resid.sh", "!--with")
	u.ok(in+"echo true >>resid.sh; consort run resid.sh", warning)
}

func TestFirstRunLacksData(t *testing.T) {
	u := atDev(t)
	in := enter("first")
	const doubt = "may be out of date: the script seems to use data, which the job did not get"
	u.ok(in + `mkdir data old; echo 1 >data/a.dat; echo 1 >old/a.txt; printf 'data\nold\n' >.gitignore
		echo 'cat data/*.dat >fig 2>/dev/null; true' >fig.sh; echo 'mkdir -p old; echo 2 >old/b.txt' >copy.sh
		` + commitAll)
	u.ok(in+"consort run copy.sh", "!Warning")
	u.ok(in + "consort run fig.sh; consort run fig.sh")

	u.want(1, in+"consort status --check", doubt, "consort run --with data fig.sh", "--ignore data", "!use old")
	u.want(1, in+"consort run echo 2 >data/b.dat; consort status --check", doubt)
	u.ok(in + "consort run --with data fig.sh; consort status --check")

	u.ok(in+"consort run --without data fig.sh; consort status --check", "!Warning", "!Hint")
}

func TestDismissedMention(t *testing.T) {
	u := atDev(t)
	in := enter("dismissed")
	u.ok(in + `mkdir data; echo 1 >data/a.dat; echo data >.gitignore; echo 'echo data/ >fig' >fig.sh
		` + commitAll + "consort run fig.sh")
	u.ok(in+"consort status --ignore data; consort run fig.sh; consort status --check", "!Hint")
}

func TestAdviceFitsTheFailure(t *testing.T) {
	u := atDev(t)
	in := enter("advice")
	u.ok(in + `mkdir raw; touch raw/a.fits; echo raw >.gitignore; echo 'echo "cannot open $F" >&2; exit 1' >f.sh
		` + commitAll + "consort run true")
	u.want(1, in+"consort run --env F=xstar.dat f.sh", "!--with")
	u.want(1, in+"consort run --env F=a.fits f.sh", "add it with --with: raw")
	u.want(1, in+"consort run --env F=inputs f.sh", "add it with --with: raw")
}

func TestNoNoteOnWhatTheJobWrites(t *testing.T) {
	u := atDev(t)
	in := enter("writes")
	u.ok(in + `echo '*.dat' >.gitignore; echo 'echo 1 >curve.dat' >f.sh
		` + commitAll + "consort run f.sh")
	u.ok(in+"echo 2 >>curve.dat; consort run f.sh", "previous versions", "!Not uploaded")
	u.ok(in+"echo 3 >>curve.dat; consort run true", "has changed since a job produced it")
}

func TestCopyOfOutputIsNoInput(t *testing.T) {
	u := atDev(t)
	in := enter("copied")
	u.ok(in + `mkdir src paper; echo '*.pdf' >.gitignore; echo x >paper/ms.tex; echo 'date | tee fig.pdf' >src/plot.sh
		` + commitAll + "cd src; consort run plot.sh; cp fig.pdf ../paper")
	u.ok(in+"cd src; echo true >>plot.sh; consort run plot.sh; consort status --check", "!Warning")
}

func TestSuccessWithoutGit(t *testing.T) {
	u := atDev(t)
	in := enter("version")
	u.ok(in+`echo 'echo "v$(GIT_DIR=.git git describe --always)" >v.txt' >v.sh
		`+commitAll+"consort run -q v.sh", "Warning: the job has called git", "add --with .git")
	u.ok(in+"consort run v.sh", "!Warning")
}

func TestExampleInScriptIsNoInput(t *testing.T) {
	u := atDev(t)
	in := enter("example")
	u.ok(in+`mkdir data; echo data >.gitignore; echo 1 >data/a.txt; echo 2 >data/b.txt
		printf '# usage: fit.sh data/a.txt\ncat "$1" >out\n' >fit.sh
		`+commitAll+"consort run fit.sh data/b.txt; consort status --check", "!Warning")
}
