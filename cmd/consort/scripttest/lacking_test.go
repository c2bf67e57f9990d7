package scripttest

import "testing"

func TestDataThatAnEarlierRunHasRead(t *testing.T) {
	u := atDev(t)
	in := enter("lacking")
	const warning = "Warning: the job does not get these files, which an earlier run has read: data/a.dat."
	u.ok(in + `mkdir data; echo 1 >data/a.dat; echo data >.gitignore; echo 'cat data/*.dat >fig 2>/dev/null; true' >fig.sh
		` + commitAll + "consort run --with data fig.sh")

	u.ok(in+"consort run --no-ignored fig.sh", warning, "add --with data", "consort.toml", "!Not uploaded")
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
		`+commitAll+"consort run --no-ignored f.sh data/a.dat a; echo 2 >data/b.dat; consort status", "!Hint")
	u.ok(in+"consort run f.sh data/b.dat b; consort status --check", "!Warning")
}

func TestFailureNamesPathOnce(t *testing.T) {
	u := atDev(t)
	in := enter("once")
	u.want(1, in+`mkdir data; echo 1 >data/a.dat; echo data >.gitignore; echo 'cat data/a.dat' >f.sh
		`+commitAll+"consort run --no-ignored f.sh", "The job did not get data.", "!Not uploaded")
}

func TestCopyOfOutputIsNoInput(t *testing.T) {
	u := atDev(t)
	in := enter("copied")
	u.ok(in + `mkdir src paper; echo '*.pdf' >.gitignore; echo x >paper/ms.tex; echo 'date | tee fig.pdf' >src/plot.sh
		` + commitAll + "cd src; consort run --no-ignored plot.sh; cp fig.pdf ../paper")
	u.ok(in+"cd src; echo true >>plot.sh; consort run plot.sh; consort status --check", "!Warning")
}

func TestSuccessWithoutGit(t *testing.T) {
	u := atDev(t)
	in := enter("version")
	u.ok(in+`echo 'echo "v$(GIT_DIR=.git git describe --always)" >v.txt' >v.sh
		`+commitAll+"consort run -q v.sh", "Warning: the job has called git", "add --with .git")
	u.ok(in+"consort run v.sh", "!Warning")
}
