package scripttest

import "testing"

// The scripts write other results with two cores, as they might with another processor.
func TestVerdictIsAboutTheFigure(t *testing.T) {
	u := atDev(t)
	const elsewhere = runCrate + " --cores 2"

	in := enter("rounding")
	u.ok(in + `echo 'echo picture >f.pdf; echo 1.50000000$CONSORT_CORES >a.txt
		date "+%F %T,00$CONSORT_CORES step 1" >run.log; tar czf a.tar.gz run.log' >fit.sh
		consort run fit.sh; ` + export + "f.pdf")
	u.want(1, in+elsewhere, "f.pdf: identical", "4 files: 1 different, 2 the same data, 1 identical",
		"a.txt: different", "with --tolerance 1e-09")
	u.ok(in+elsewhere+" --tolerance 1e-9 -o json", "reuses 1 row", "job of fit: within tolerance",
		`"largestAccepted": 6.66`, `"name": "run.log"`, `"same": true`)
	for _, bad := range []string{"-1", "1", "nan", "1%"} {
		u.want(2, in+runCrate+" --tolerance="+bad, "--tolerance must be at least 0 and less than 1")
	}

	u.want(3, enter("printed")+`consort run --name h0 --each n=1 sh -c 'date +%N; mkdir out; touch done' {n}; `+export+"sweep:h0; "+runCrate,
		"sweep h0: not compared", "nothing was compared in step 1", "!identical")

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
