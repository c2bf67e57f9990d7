package scripttest

import "testing"

func TestVerdictOnAWholeStep(t *testing.T) {
	u := atDev(t)
	in := enter("logged")
	u.ok(in + `consort run --name s --each n=1,2 sh -c 'echo $0 >y; date +%N >run.log' {n}`)
	u.want(1, in+export+"sweep:s; "+runCrate, "the output of the sweep s is different", "logs count too")
	u.ok(in+crateOf+"s/*/y --yes; "+runCrate, "2 other files are different: run.log.")

	in = enter("hidden")
	u.ok(in+`consort run --name h --each n=1 sh -c 'echo $0 >y; date +%N >.cache' {n}; `+crateOf+"sweep:h --yes; "+runCrate,
		".cache: different", "Reproduced: the output of the sweep h is the same; 1 other file is different: .cache.")
}

// The scripts write other results with two cores, as they might with another processor.
func TestVerdictIsAboutTheFigure(t *testing.T) {
	u := atDev(t)
	const elsewhere = runCrate + " --cores 2"

	in := enter("rounding")
	u.ok(in + `echo 'echo picture >f.pdf; echo 1.50000000$CONSORT_CORES >a.txt
		date "+%F %T,00$CONSORT_CORES INFO step 1" >run.log; tar czf a.tar.gz --mtime=@$CONSORT_CORES f.pdf' >fit.sh
		consort run fit.sh; ` + export + "f.pdf")
	u.ok(in+elsewhere, "f.pdf: identical", "4 files: 2 different, 1 the same data, 1 identical", "run.log: different",
		"Reproduced: f.pdf is the same; 2 other files are different: a.txt, run.log.")
	u.want(1, in+export+"a.txt; "+elsewhere, "a.txt is different", "with --tolerance 1e-09", "!logs count too")
	u.ok(in+elsewhere+" --tolerance 1e-9 -o json", "reuses 1 row", "a.txt is the same within the tolerance",
		`"largestAccepted": 6.66`, `"name": "run.log"`, `"same": true`)
	for _, bad := range []string{"-1", "1", "nan", "1%"} {
		u.want(2, in+runCrate+" --tolerance="+bad, "--tolerance must be at least 0 and less than 1")
	}

	u.want(3, enter("printed")+`consort run --name h0 --each n=1 sh -c 'date +%N; mkdir out; touch done' {n}; `+export+"sweep:h0; "+runCrate,
		"sweep h0: not compared", "sweep h0 is not compared", "!identical")

	in = enter("failing")
	u.ok(in + `echo '[ $CONSORT_CORES = 1 ] && echo 1 >a' >one.sh; echo 'wc a >b; echo 2 >note' >two.sh
		echo 'wc b >c; echo 3 >note' >three.sh; for s in one two three; do consort run $s.sh; done`)
	u.want(1, in+export+"c; "+elsewhere, "c: identical, but made from the author's copy of a", "the job has failed")

	const crate = "consort crate --yes --replace --to ~/s.crate.zip "
	u.want(1, in+crate+"a b c; "+elsewhere, "a: failed", "a is not reproduced; b, c are the same, but")
	u.ok(in + "grep 2 new/2-two/note; grep 3 new/3-three/note")

	u.want(3, enter("sample")+`consort run --name s --each n=1,2,3 sh -c 'echo $0 >y' {n}; `+crate+"s/2/y s/3/y; "+runCrate+" --rows 1",
		"row 2, y: identical", "row 3, y: not run; the file's row is not in the sample")

	u.want(3, enter("lacking")+`echo 1 >own.cfg; echo 'cat -n *.cfg >fig' >draw.sh; consort run draw.sh
		`+crate+"fig --without own.cfg; "+runCrate, "fig: not run", "may have read are missing from the crate (own.cfg)", "consort sweep logs", "!different")
}
