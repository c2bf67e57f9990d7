package scripttest

import (
	"strings"
	"testing"

	"consort/shared/testenv"
)

// withData makes ~/study a project whose script reads ../data/a if the job has that file.
const withData = `git init -q ..; mkdir -p ../data ../empty; echo flux >../data/a; git add ..
	echo 'echo "$1:$(cat ../data/a)" | tee out' >fit.sh; `

func TestProjectInSweepsAndElsewhere(t *testing.T) {
	testenv.Need(t, "git")
	u := atDev(t)
	u.ok(withData + "echo scan/ >.gitignore; echo >../paper.tex; git add ..")
	u.ok(`consort run -d ~/o sh -c 'cp ../data/a b; cp b ../data'; cd ~/o; echo $(find . | sort)`,
		". ./b ./outside ./outside/data ./outside/data/b\n")

	const scan = "consort run --name scan --each n=1,2 fit.sh {n}"
	u.ok(scan+"; cat scan/2/out", "2:flux")
	u.ok(`consort run sh -c 'cat scan/*/out | tee ../all'`, "1:flux\n2:flux")
	u.ok(scan, "nothing is missing", "--only-failed: ../all\n")
	u.ok(`consort run --name next --each n=1 sh -c 'cat scan/*/out >out' {n}; cat next/1/out`, "1:flux\n2:flux")
	u.ok(`consort run --name all --each n=1 sh -c 'cat */1/out >sum' {n}; cat all/1/sum; rm -r all`, "1:flux\n2:flux\n1:flux")
	u.ok(strings.Replace(scan, "scan", "again", 1)+"; rm -r again", "If it reads them, add --with-ignored work/scan")
	u.ok(scan, "nothing is missing")
	u.ok(strings.Replace(scan, "run", "run --replace", 1), "new jobs for 2 rows")
	u.want(125, "echo more >../data/a; "+scan, "has changed: ../data/a\n")
	u.want(125, "consort run --without ../data/a --name scan --each n=3 fit.sh {n}", "has changed: ../data/a")

	const keyed = "consort run --key k sh -c 'echo >>../all'"
	u.ok(keyed + "; cp ../all ~/first; " + keyed + "; cmp ../all ~/first")
}

func TestStoredSweepOfThirdRelease(t *testing.T) {
	testenv.Soak(t)
	released := testenv.Releases(t)[2].Programs(t).Consort
	const scan = " run --name scan --each n=1,2 "

	u := atDev(t)
	u.ok(withData + "echo logs/ >.gitignore; mkdir -p logs/old")
	u.ok(released + scan + "fit.sh {n}")
	u.ok("consort"+scan+"--replace fit.sh {n}", "nothing is missing", "created without these files")
	u.ok("consort"+scan+"--again fit.sh {n}; cat scan/1/out", "1:flux")
}

func TestAbortOnExit(t *testing.T) {
	u := atDev(t)
	u.ok("echo 'echo >partial; sleep 600' >long.sh")
	for _, c := range []struct{ options, signal string }{{"", "TERM"}, {"", "KILL"}, {"--name s --each n=1,2", "HUP"}} {
		u.ok(`consort run --abort-on-exit ` + c.options + ` long.sh {n} >../said 2>&1 &
			until grep -qE 'runs at|^Sweep s' ../said; do kill -0 $!; sleep 0.05; done
			kill -` + c.signal + ` $!; wait; rm ../said; test ! -e partial`)
		u.until("! consort job ls | grep -E 'QUEUED|EXECUTING'")
	}
	u.ok("consort job ls", "ABORTED", "!COMPLETED", "!ERROR")
	u.ok("consort run --abort-on-exit touch done", "Downloaded: done", "!Abort")
	u.want(125, "consort run --abort-on-exit --detach long.sh", "cannot be used together")
}
