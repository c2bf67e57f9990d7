package scripttest

import (
	"testing"

	"consort/shared/schemas"
	"consort/shared/testenv"
)

const (
	runCrate = "consort reproduce --site local -y -d new ~/s.crate.zip"

	fitAndPlot = `echo 'mkdir -p out; date +%s%N >out/chain.txt' >fit.sh; echo 'cat -n out/chain.txt >fig.txt' >plot.sh
		consort run fit.sh; consort run plot.sh; `
	commitAll = "git init -q; git add .; git -c user.name=a -c user.email=a@example.org commit -qm first; "
)

// enter begins commands that run in a project of their own.
func enter(name string) string { return "mkdir -p ~/" + name + "; cd ~/" + name + "; " }

func TestStepsOfAProject(t *testing.T) {
	u := atDev(t)
	for _, try := range []func(*user){unseededFit, keptSamples, programAndRows, sweepOfItsOwnRows, fileNotWrittenAgain, replacedFiles} {
		try(u)
	}
}

func unseededFit(u *user) {
	in := enter("fit")
	u.ok(in + "echo private >notes.md; " + commitAll + fitAndPlot)
	commit := u.ok(in + "git rev-parse --short=12 HEAD")
	u.ok(in+"consort prov cite fig.txt", "the scripts fit.sh and plot.sh.", "git commit "+commit, "!copies", "!missing")
	u.ok(in+"consort prov keep fig.txt; "+export+"fig.txt", "Changed 2 jobs", "2 steps with 2 jobs")

	u.want(1, in+runCrate, "first step that differs is 1, the job of fit", "job of plot: different", "!author's copy")
	u.want(1, in+runCrate, "2-plot reuses 1 row", "!another name")
	u.ok(in+"consort prov export new/fig.txt --format rocrate --depth all --dry-run", "source/plot.sh")
	u.ok(in+"consort prov cite new/fig.txt --bibtex", "{re-fit-", "{re-plot-", "Script plot.sh", "!copies")

	u.want(1, in+export+"fig.txt --data=false; "+runCrate, "job of plot: different")
	u.ok(in+"consort reproduce --check ~/s.crate.zip",
		"author left out: 1 file of the project that no job has read\n") // without the advice for the author
	u.ok(in+"consort prov retract out/chain.txt --reason unseeded --yes >/dev/null 2>&1; consort prov cite fig.txt",
		"out/chain.txt is retracted: unseeded")
}

func keptSamples(u *user) {
	in := enter("samples")
	u.ok(in + `echo '[ -e samples ] || date +%s%N >samples; echo A $(cat samples) >figure' >keep.sh
		consort run keep.sh; consort job ls | grep -m1 keep | cut -d' ' -f1 >~/first
		sed -i s/A/B/ keep.sh; consort run keep.sh`)
	u.want(1, in+export+"figure; "+runCrate, "2 steps", "first step that differs is 1", "!identical")

	u.ok(enter("copy")+`cp ~/samples/{keep.sh,samples,figure} .; sed -i s/B/C/ keep.sh; consort run keep.sh; consort prov cite figure`,
		"a step is missing", "without their origin: samples")
	u.want(3, in+"consort job rm --yes $(cat ~/first); "+export+"figure; "+runCrate,
		"samples came from a job that is deleted", "uses the author's copy", "the crate lacks a step")
}

// programAndRows passes the time through a program above the working directory, a sweep, and the files of rows.
func programAndRows(u *user) {
	in := enter("rows/scripts")
	u.ok(in + `echo 'printf "#!/bin/sh\necho %s\n" $(date +%N) >../tool; chmod +x ../tool' >build.sh
		echo 'echo $1 $(../tool) >y' >scan.sh; echo 'echo twice $(cat $1) >z' >twice.sh; echo 'cat twice/*/z >sum' >sum.sh
		(cd ..; ` + commitAll + `); consort run build.sh; chmod +x ../tool
		consort run --name scan --each n=1,2 scan.sh {n}
		consort run --name twice --each 'f=@scan/*/y' twice.sh {f}; consort run sum.sh`)
	u.ok(in+export+"sum; consort prov show sum", "4 steps with 6 jobs", "sweep twice", "!copies")

	u.want(1, in+runCrate+" --rows 1 -d ~/sample", "uses the author's copy, because the job that wrote the file was not run")
	u.want(1, in+runCrate, "first step that differs is 1", "!author's copy", "!has failed")
	u.ok(in+"cat new/sum", "twice 1 ", "twice 2 ", "!"+u.ok(in+"../tool"))
	u.ok(in+export+"new/sum; consort reproduce --check ~/s.crate.zip", "4 steps with 6 jobs", "!copies")
}

func sweepOfItsOwnRows(u *user) {
	in := enter("own")
	u.ok(in + `echo 'echo $(cat $1) $(date +%N) >o' >grow.sh; echo seed >a; echo 'cat grow/*/o >b; echo pick >>b' >pick.sh
		printf 'grow\nb\n' >.consortignore
		consort run --name grow --each f=@a grow.sh {f}; consort run --with grow pick.sh
		consort run --name grow --replace --each f=@b grow.sh {f}`)
	u.ok(in+"consort prov show sweep:grow; "+export+"sweep:grow", "3 steps with 3 jobs")
	u.want(1, in+runCrate, "Step 1, sweep grow", "Step 2, job of pick: different", "Step 3, sweep grow", "has produced 2 files", "!author's copy")
	u.ok(in+"consort run --name grow --replace --each f=@grow/b/o grow.sh {f}; "+export+"sweep:grow", "4 steps with 4 jobs")
}

func fileNotWrittenAgain(u *user) {
	in := enter("once")
	u.ok(in + `echo 'case $CONSORT_CORES in 1) echo once >table;; esac' >once.sh; echo 'wc table >count' >count.sh
		consort run once.sh; consort run count.sh; ` + export + "count")
	u.want(3, in+runCrate+" --cores 2", "author's copy, because the earlier step did not write the file this time: table",
		"count is the same, but made from the author's copy of a file; the first step that differs is 1")
}

func replacedFiles(u *user) {
	in := enter("replaced")
	u.ok(in + `echo 'rm -f table; echo 1 >table' >mk.sh; echo 'sed -i s/^/1/ table' >add.sh
		for s in mk mk add add; do consort run $s.sh; done`)
	u.ok(in+export+"table; "+runCrate, "3 steps with 3 jobs", "!earlier run")

	// Setting the times and patching both leave a doubt.
	const note = "an earlier run, which is not in the crate: "
	in = enter("doubt/scripts")
	u.ok(in + `mkdir out; echo 'echo 1 >out/a; touch out/a' >anew.sh; consort run anew.sh; consort run anew.sh`)
	u.ok(in+export+"out/a --data=false; "+runCrate, "job of anew: identical", "!earlier run")
	u.ok(in + `echo 'printf 1 1<>../b' >more.sh; consort run --fetch ../b sh -c 'echo 22 >../b'
		consort run --with ../b --fetch ../b more.sh; consort run --with ../b --fetch ../b more.sh`)
	u.want(1, in+export+"../b; "+runCrate, "job of more: different", note+"b", "\nb: different")

	in = enter("appended")
	u.ok(in + `echo 'echo $1 >>bands' >add.sh; consort run add.sh g; consort run add.sh r`)
	u.ok(in+export+"bands; "+runCrate, "2 steps with 2 jobs", "!earlier run")
}

func TestDownloadedResultIsAStep(t *testing.T) {
	f := withChain(t)
	u := f.alice
	first := u.ok("consort -q job submit square -p x=3 --wait")
	u.ok("consort job results get " + first + " -d got; echo 'wc $(find got -name y.json) >count' >count.sh; consort run count.sh")
	u.ok(export+"count; consort reproduce --site rome -y ~/s.crate.zip", "job of square: identical", "job of count: identical")

	last := u.ok("consort job ls | grep -v re- | grep -m1 count | cut -d' ' -f1")
	u.ok("consort job share " + last + " --user bob")
	f.bob.ok("consort prov cite -o json "+last+"; "+export+last+"; consort reproduce --check ~/s.crate.zip",
		"a step is missing", "!square", "!y.json", "!"+first)
}

func TestCratesOfProjectsForOthers(t *testing.T) {
	testenv.Soak(t)
	testenv.Need(t, "python3")
	u := atDev(t)
	u.ok("seq 6 | split -l1; touch empty; " + commitAll + fitAndPlot + `echo 'cat x?? fig.txt >all' >all.sh
		consort run --name all --each n=1,2 all.sh {n}`)

	const unpack = "; python3 -m zipfile -e ~/s.crate.zip ~/"
	u.ok("consort prov export --format rocrate --to ~/s.crate.zip fig.txt"+unpack+"one; cat ~/one/ro-crate-metadata.json",
		"out/chain.txt", "git commit")
	u.ok(export + "sweep:all --data=false" + unpack + "bare; " + export + "sweep:all" + unpack + "full")
	u.ok("cat ~/full/ro-crate-preview.html", "git commit", "out/chain.txt from step 1")
	u.ok("cat ~/full/ro-crate-metadata.json", "git commit", "Files that were read", "Files that may have been read")
	if problems := schemas.CrateProblems(t, u.home+"/one", u.home+"/bare", u.home+"/full"); problems != "" {
		t.Errorf("want valid crates, got:\n%s", problems)
	}
}
