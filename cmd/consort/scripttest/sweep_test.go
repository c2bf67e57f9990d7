package scripttest

import (
	"testing"

	"consort/shared/testenv"
)

func TestSweepOfScript(t *testing.T) {
	u := atDev(t)
	const scan = "consort run --name scan --each a=lin:7:8:3 "
	u.ok(`echo 7.5 >bad; cat >fit.sh <<-'END'
		a=${1#--a=}
		if [ $a = $(cat bad) ]; then echo >trace; exit 9; fi
		echo "{\"chi2\": $a, \"bad\": $(cat bad)}" >values.json
	END`)
	u.want(9, scan+"fit.sh --a={a}", "3 rows", "scan/7.5/trace", "scan/8/values.json")
	u.want(9, "touch bad; "+scan+"fit.sh --a={a}", "new jobs for 1 row", "Nothing to upload")
	u.want(125, "echo 0 >bad; "+scan+"fit.sh --a={a}", "has changed: bad\n", "3 rows again", "would run 1 again")
	u.ok(scan+"--only-failed fit.sh --a={a}; test ! -e scan/7.5/trace", "new jobs for 1 row")
	u.ok("rm -r scan/8; echo >plot.png; "+scan+"fit.sh --a={a}", "nothing is missing", "only-failed: plot.png", "Downloaded: scan/8/values.json\n")
	u.ok("consort run --name scan --each a=8,9 fit.sh --a={a}", "new jobs for 1 row")
	u.ok("consort sweep table scan --columns a,chi2,bad,version", "7,7,7.5,1", "7.5,7.5,0,2", "9,9,0,2")
	u.ok("echo 1 >bad; "+scan+"--replace fit.sh --a={a}; cat scan/7/values.json", "new jobs for 3 rows", `"bad": 1`)
	u.ok("consort sweep table scan --columns a,bad,version", "7,1,3", "9,0,2")

	u.ok("consort run cat sweep:scan/values scan/9/values.json", `{"chi2": 7.5, "bad": 1}`, "!Downloaded")
	u.ok("consort run --name next --each v=sweep:scan/values cp {v} copy; cat next/9/copy", `"chi2": 9`)
	u.ok("consort run --detach --site nowhere --name waits --each a=1,2 fit.sh {a}")
	u.want(125, "echo >>fit.sh; consort run --only-failed --name waits --each a=1 fit.sh {a}", "such as 2, have not started")
	u.want(125, scan+"fit.sh --a={b}", "{a} appears in no argument of the script")
}

func TestRowsOfScript(t *testing.T) {
	u := atDev(t)
	u.ok(`mkdir -p ../nights/n3; echo same | tee ../nights/n1 ../nights/n3/table >../nights/n2; : >../nights/n3/lock
		echo 'echo "<$1>" $(find ../nights -type f | sort) >out' >do.sh`)
	const nights = "consort run --name n -d ../n --each f=@'../nights/*' do.sh {f}; cat ../n/*/out"
	u.ok(nights, "<../nights/n1> ../nights/n1\n", "<../nights/n3> ../nights/n3/lock ../nights/n3/table\n")
	u.ok("echo new >../nights/n4; "+nights, "new jobs for 1 row", "Uploading 1 of")

	u.ok(`printf '%s\n' 'row,name,mag,resource_memory' 'a,$(id); x,1,1GiB' 'b,-v,2,' 'c,007,3,' >rows.csv`)
	const table = "consort run --name t --rows rows.csv do.sh {name}; cat t/*/out; consort sweep table t"
	u.ok(table, "<$(id); x>\n<-v>\n<007>\n", ",mag,")
	u.ok("echo 'd,1.50,4,' >>rows.csv; "+table, "new jobs for 1 row", "<1.50>")
	u.ok("consort run --name x --each x=+1,1.50,1e3,.5 do.sh {x}; cat x/*/out", "<+1>", "<1.50>", "<1e3>", "<.5>")
}

func TestRefinedSweepInPython(t *testing.T) {
	u := atDev(t, "PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH="+testenv.RepositoryPath("shared/python/src"))
	u.ok(`echo 'echo "{\"chi2\": $1}" >values.json' >fit.sh; consort run --name scan --each phase=1,2 fit.sh {phase}`)
	u.ok("consort run --name scan --each phase=1,2,2.5 fit.sh {phase}", "new jobs for 1 row")
	u.ok(testenv.Python(t)+` -c 'import consort; print(consort.connect().sweep("scan").table()["chi2"].sum())'`,
		"5.5")
}
