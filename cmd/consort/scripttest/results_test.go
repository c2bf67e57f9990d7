package scripttest

import "testing"

// In these tests, the scripts succeed, and the command must not.

func TestUndeliveredOutputsFail(t *testing.T) {
	u := atDev(t)
	const incomplete = "the results are incomplete"
	u.ok(`echo 'SLOPE = 2' >params.py; echo 'echo "SLOPE = 3" >params.py; echo 1 >plain' >gen.sh`)
	u.want(125, "consort run -q gen.sh", incomplete, "--fetch params.py")
	u.ok("cat plain params.py", "1\nSLOPE = 2")
	u.ok("consort run -q --fetch params.py gen.sh; cat params.py", "SLOPE = 3")
	u.ok("consort run sh -c 'touch .cache; mkfifo pipe'", "it is hidden: .cache")
	u.want(3, "consort run sh -c 'touch new.py; exit 3'", "--fetch new.py")
	u.want(125, "chmod -w plain; consort run -q sh -c 'rm -f plain; echo 2 >plain'", incomplete, "plain.j")
	u.want(125, "consort run -q sh -c 'mkdir run1; touch run1/a; ln -s run1 latest'", incomplete, `"latest"`)

	const rows = "consort run -q --name s --each n=1,2 sh -c 'touch __init__.py' {n}"
	u.want(125, rows, incomplete)
	u.want(125, rows, incomplete, "s/2/__init__.py")
	u.ok("consort run --attach s --fetch __init__.py; " + rows)

	u.writeArray("echo $i >same")
	u.want(125, "consort run -q --name tasks job", incomplete, "several tasks")
	u.want(125, "consort run -q --attach tasks", incomplete, "same")
}

func TestCutPipeFails(t *testing.T) {
	u := atDev(t)
	const pipe = "set -o pipefail; consort run -q head -c "
	u.ok(pipe+"3000000 /dev/zero | wc -c", "3000000")
	u.want(125, pipe+"90000000 /dev/zero | wc -c", "standard output is missing", "COMMAND >FILE")
}

func TestAfterRefusesOldOutputs(t *testing.T) {
	u := atDev(t)
	u.ok(`echo 2 >slope; echo 'cat slope >chain.txt' >fit.sh; echo 'cat ${1:-chain.txt} >fig.txt' >plot.sh
		consort run -q fit.sh; echo 3 >slope`)
	job := u.ok("consort run -q --detach fit.sh")
	after := "consort run -q --after " + job
	u.want(125, after+" plot.sh", "has written: chain.txt", "--attach "+job)
	between := u.ok(after + " --detach --without chain.txt true 2>~/said")
	u.ok("cat ~/said", "without the outputs of the jobs")
	u.want(125, "consort run -q --after "+between+" plot.sh", "has written: chain.txt", "--attach "+job)
	u.ok(after + " plot.sh consort:" + job + "/files/chain.txt; grep -x 3 fig.txt; rm fig.txt")
	u.ok("consort run -q --attach " + job + "; " + after + " plot.sh; grep -x 3 fig.txt")
}

func TestAfterAcceptsUnreadOutputs(t *testing.T) {
	u := atDev(t)
	u.ok(`echo 'echo $1 >out_$1.txt' >fit.sh; echo 'cat ${1:-out_1.txt}' >plot.sh
		consort run -q fit.sh 1; consort run -q fit.sh 1; consort run -q plot.sh`)
	after := "consort run -q --after " + u.ok("consort run -q --detach fit.sh 2")
	u.want(125, after+" plot.sh", "has written: out_1.txt")
	u.want(125, after+" fit.sh out_1.txt", "has written: out_1.txt")
	u.ok(after + " fit.sh 3; test -e out_3.txt")
}

func TestRepeatedKeyGivesTheFirstJob(t *testing.T) {
	u := atDev(t)
	const driver = "consort run -q --key a a.sh; consort run -q --key b b.sh; cat r.txt out/s.txt"
	u.ok(`echo 0 | tee r.txt data >old; echo 'date +%N | tee r.txt; rm old' >a.sh
		echo 'mkdir -p out; date +%N | tee -a r.txt >out/s.txt' >b.sh`)
	first := u.ok(driver)
	for range 2 {
		if again := u.ok(driver); again != first {
			u.Errorf("the repeated commands printed %q, want %q", again, first)
		}
	}

	const keyed = "consort run -q --key a "
	u.want(125, keyed+"a.sh 2", "has changed: the command")
	u.want(125, keyed+"--cores 2 a.sh", "has changed: the command")
	u.want(125, "echo 1 | tee r.txt out/s.txt >new; rm data; "+keyed+"a.sh", "has changed: data, new, out/s.txt, r.txt\n")
}

func TestReusedJobPrints(t *testing.T) {
	u := atDev(t)
	const reuse = "consort run -q --reuse date +%N"
	job := u.ok("consort run -q --detach --reuse date +%N")
	u.ok("consort run -q --attach " + job + " >~/first; test -s ~/first")
	u.ok(`x=$(` + reuse + `); test "$x" = $(cat ~/first); ` + reuse + " >~/again; cmp ~/first ~/again")

	reused := u.ok("consort run -q --detach --reuse date +%N")
	u.want(125, "consort job rm --yes "+job+"; consort run -q --attach "+reused+" >~/lost", "without --reuse")
}

func TestArrayIsNotWarnedOfItsOutputs(t *testing.T) {
	u := atDev(t)
	u.writeArray("mkdir -p out; echo $i | tee $i.log >out/$i")
	const array = "consort run -q --name tasks job"
	u.ok(array+"; "+array, "!Warning")
	u.ok("echo 1 >new; "+array, "--only-failed: new")
}

func TestNewRowsGetNewFiles(t *testing.T) {
	u := atDev(t)
	u.ok(`echo A >a.cal; echo 'cat *.cal >out; test $1 != 4' >a.sh`)
	rows := func(options string) string { return "consort run -q --name s " + options + " a.sh {x}" }
	u.ok(rows("--each x=1,2") + "; echo B >b.cal")
	u.ok(rows("--each x=1,2"), "created without these files")
	u.ok(rows("--each x=1,2,3")+"; cat s/3/out", "A\nB", "completed rows have run without these files")
	u.want(125, "echo C >a.cal; "+rows("--without a.cal --each x=3,5"), "has changed: a.cal", "Nothing was started")

	u.want(1, rows("--only-failed --each x=1,2,3,4"))
	u.want(1, "consort sweep results get s -d ~/o -q", "4 (ERROR)", "--partial")
	u.ok("test -e ~/o/3/files/out; consort sweep results get s -d ~/o --partial", "missing for 1 of 4 rows")
	u.ok("consort sweep results get s -d ~/o --where phase=COMPLETED", "!missing")
}

func TestRowWithUnreadableValuesFails(t *testing.T) {
	u := atDev(t)
	u.ok(`echo 'echo "{\"a\": $1" >values.json' >a.sh`)
	u.want(125, "consort run -q --name v --each x=1,2 a.sh {x}", "cannot be read")
	u.ok("consort run -q a.sh 1; cat values.json", `{"a": 1`)
}

func TestRetractedInputNeedsConsent(t *testing.T) {
	u := atDev(t)
	u.ok(`echo uneven >flat.txt; echo 'cat flat.txt >out' >a.sh; consort run -q a.sh
		consort prov retract flat.txt --reason wrong --yes`)
	u.want(125, "consort run -q a.sh", "flat.txt is retracted: wrong", "--allow-retracted")
	u.want(125, "mv flat.txt copy.txt; consort run -q --without out true", "--without copy.txt")
	u.ok("consort run -q --allow-retracted cat copy.txt", "uneven", "Warning")
	u.want(1, "consort job submit probe -f input=@copy.txt", "was retracted", "--allow-retracted")
	u.ok("consort job submit probe -f input=@copy.txt --allow-retracted", "was retracted")
	u.want(1, "mkdir ~/night; cp copy.txt ~/night; consort job submit probe -f input=@$HOME/night", "was retracted")

	u.ok(`rm copy.txt out; echo 'date +%N >new' >make.sh; echo 'cat more >old; date +%N >>more' >add.sh; echo 0 >more
		consort run -q make.sh; consort prov retract new --reason wrong --yes; consort run -q make.sh`)
	u.ok("consort run -q add.sh; consort prov retract more --reason wrong --yes; rm old")
	u.want(125, "consort run --attach $(consort run -q --detach add.sh)", "has read the retracted file more")
}

func TestRetractedFileOfStoredProjectNeedsConsent(t *testing.T) {
	u := atDev(t)
	u.ok(`mkdir rows; echo uneven >flat.txt; echo dark >rows/1.txt; echo 'cat flat.txt >sci.txt' >a.sh`)
	job := u.ok("consort run -q --detach --without rows a.sh")
	u.ok("consort run -q --attach " + job)
	u.want(1, "consort run -q --name s --without rows --each x=1,2 sh -c 'test {x} = 1'")
	u.want(1, "consort run -q --name r --only-named --each f=@'rows/*' sh -c 'cat {f}; false'")
	u.ok("consort prov retract flat.txt --reason wrong --yes; consort sweep retry r; rm flat.txt")

	for _, line := range []string{"job submit --like " + job, "prov rerun sci.txt", "sweep retry s"} {
		u.want(1, "consort "+line, "flat.txt is retracted: wrong", "--allow-retracted")
		u.ok("consort " + line + " --allow-retracted")
	}
	u.ok("consort sweep wait r || consort prov retract rows/1.txt --reason noisy --yes")
	u.want(1, "consort sweep retry r", "1.txt is retracted: noisy")
}

func TestRemovedInputDoesNotComeBack(t *testing.T) {
	u := atDev(t)
	u.ok(`mkdir inbox done; echo 5 >inbox/a; echo 'cat inbox/* >>all.txt; mv inbox/* done' >ingest.sh
		consort run -q ingest.sh; echo 7 >inbox/b; consort run -q ingest.sh
		test "$(echo $(cat all.txt))" = '5 7'; grep -x 5 .consort-replaced/*/inbox/a`)
	job := u.ok("echo 1 >old.py; consort run -q --detach mv old.py new.py")
	u.want(125, "consort run -q --attach "+job, "--fetch new.py", `stay in your folder: "old.py"`)
	u.ok("consort run -q --fetch new.py --attach " + job + "; test -e new.py -a ! -e old.py")
	u.ok("touch .keep consort.toml; consort run --with .keep rm .keep consort.toml; test -e .keep -a -e consort.toml", "stay in")
}
