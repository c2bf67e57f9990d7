package scripttest

import (
	"fmt"
	"strings"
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
	u.want(9, "touch bad; "+tried(scan+"fit.sh --a={a}"), "new jobs for 1 row", "Nothing to upload")
	u.want(125, "echo 0 >bad; "+scan+"fit.sh --a={a}", "has changed: bad\n", "3 rows again", "would run 1 again")
	u.ok(scan+"--only-failed fit.sh --a={a}; test ! -e scan/7.5/trace", "new jobs for 1 row")
	u.ok("rm -r scan/8; echo >plot.png; "+scan+"fit.sh --a={a}", "nothing is missing", "only-failed: plot.png", "Downloaded: scan/8/values.json\n")
	u.ok("consort run --name scan --each a=8,9 fit.sh --a={a}", "new jobs for 1 row")
	u.ok("consort sweep table scan --columns a,chi2,bad,version", "7,7,7.5,1", "7.5,7.5,0,2", "9,9,0,3")
	u.ok("echo 1 >bad; "+scan+"--replace fit.sh --a={a}; cat scan/7/values.json", "new jobs for 3 rows", `"bad": 1`)
	u.ok("consort sweep table scan --columns a,bad,version", "7,1,4", "9,0,3")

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
	u.ok("echo new >../nights/n4; "+tried(nights), "new jobs for 1 row", "would upload 1 of")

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

// TestManuscriptAndSweep edits files that the rows of a finished sweep have read, and others.
func TestManuscriptAndSweep(t *testing.T) {
	testenv.Need(t, "git")
	u := atDev(t)
	u.ok(`git init -q ~/thesis; cd ~/thesis; mkdir paper obs work; echo intro >paper/ms.tex; echo 1 >obs/flux; echo a >notes
		echo 'cat obs/flux >out; if [ $1 = 5 ]; then cat notes >>out; fi' >row.sh; git add .`)
	grid := func(rows string) string {
		return "cd ~/thesis; consort run --name grid --each s=" + rows + " row.sh {s}"
	}
	const edit = "echo more >>~/thesis/paper/ms.tex; "
	u.ok(grid("1,2"))
	u.ok(edit+tried(grid("1,2,3")), "new jobs for 1 row", "No row has read these changed files", ": paper/ms.tex\n")
	u.ok(edit+"echo b >~/thesis/notes; "+grid("5")+"; cat grid/5/out", "1\nb\n")
	u.ok(edit+tried(grid("1,2")), "nothing is missing", "Nothing to upload", "!paper/ms.tex")
	u.ok("touch ~/thesis/paper/ms.pdf; "+grid("1,4"), "new jobs for 1 row", "add --again: paper/ms.pdf\n")

	// Only a row of an older version, which this command lacks, has read the notes.
	u.want(125, "echo c >~/thesis/notes; "+grid("6"), "has changed: notes\n")
	u.want(125, "echo b >~/thesis/notes; "+edit+strings.Replace(grid("6"), "row.sh", "--env A=1 row.sh", 1), "Nothing was started")
	u.want(125, "echo 2 >~/thesis/obs/flux; "+grid("6"), "obs/flux")

	// The path is in a configuration file, so the script does not mention the data above the working directory.
	u.ok(`cd ~/thesis/work; echo ../obs/flux >config; echo 'cat $(cat config) >out' >fit.sh`)
	const fit = "cd ~/thesis/work; consort run --name fit --each s=1,%d fit.sh {s}"
	u.ok(fmt.Sprintf(fit, 2))
	u.ok(edit+tried(fmt.Sprintf(fit, 3)), "new jobs for 1 row", ": ../paper/ms.tex\n")
	u.want(125, "echo 3 >~/thesis/obs/flux; "+fmt.Sprintf(fit, 4), "has changed: ../obs/flux\n")
}

// TestManuscriptHidesNoOtherChange edits an unread file together with something else that must stop a sweep.
func TestManuscriptHidesNoOtherChange(t *testing.T) {
	u := atDev(t)
	u.ok(`mkdir in; echo 1 | tee in/a in/b ms.tex; echo 'cat $1 >out' >do.sh; printf 'row,x\nfirst,1\n' >~/rows.csv`)
	const edit = "echo more >>ms.tex; "
	const files = "consort run --name files -d ~/files --each f=@'in/*' do.sh {f}"
	u.ok(files)
	u.ok(edit+tried(files), "nothing is missing", "Nothing to upload")
	u.ok(edit+"echo 3 >in/c; "+files, "new jobs for 1 row")
	u.want(125, edit+"echo 2 >in/a; "+files, "has changed: ms.tex\n")

	const table = "consort run --name table -d ~/table --rows ~/rows.csv echo {x}"
	u.ok(table)
	u.ok(edit+"echo second,2 >>~/rows.csv; "+table, "new jobs for 1 row")
	u.want(125, edit+"sed -i s/first,1/first,7/ ~/rows.csv; "+table, "has changed: ms.tex\n")

	const named = "consort run --name named -d ~/named --rows ~/files.csv do.sh {f}"
	u.ok(`printf 'row,f\nfirst,@in/a\n' >~/files.csv; ` + named)
	u.ok(edit+"echo second,@in/b >>~/files.csv; "+named, "new jobs for 1 row")
	u.want(125, edit+"echo 4 >in/b; "+named, "has changed: ms.tex\n")

	const waits = "consort run --detach --site nowhere --name waits --each a=1,2 do.sh {a}"
	u.ok(waits)
	u.want(125, edit+waits, "has changed: ms.tex\n")
}
