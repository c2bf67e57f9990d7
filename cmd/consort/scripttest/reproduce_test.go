package scripttest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/schemas"
	"consort/shared/testenv"
)

const (
	askingExport = "consort prov export --format rocrate --depth all --data --replace --to ~/s.crate.zip "
	export       = askingExport + "--yes "
)

func testdata(name string) string {
	return testenv.DependOn(testenv.RepositoryPath("cmd/consort/scripttest/testdata/" + name))
}

// withChain returns a federation whose site runs the codes of testdata/chain, and the scripts of alice and bob.
func withChain(t *testing.T) *federation {
	f := newFederation(t)
	for _, code := range []string{"square", "old", "total"} {
		f.operator.ok("consort definition publish " + testdata("chain/"+code))
		f.allow(code)
	}
	f.allow("--scripts --key " + f.alice.ok("consort key") + " --key " + f.bob.ok("consort key"))
	return f
}

// TestEveryWayRunsAgain: each code lists all that it finds, so an identical result means an identical job.
func TestEveryWayRunsAgain(t *testing.T) {
	f := withChain(t)
	u, crate := f.alice, f.alice.home+"/s.crate.zip"
	u.ok(`mkdir -p raw/none; echo 1 >raw/a; echo 2 >'b é.txt'
		consort job submit square -p x=1 -f data=@raw -f 'data=@b é.txt' --wait
		consort sweep submit square --name s --reuse --each x=0..3 -f data=@raw -f 'data=@b é.txt'
		consort sweep submit total --name each --each many=sweep:s/parts
		consort job submit old -f rows=sweep:s/y --partial --wait >~/old
		consort job submit square -p x=5 -p k=1e-3 -p bands=i -f data=sweep:s/parts --partial --wait >~/one
		consort job submit total -f one=sweep:each/list -f many=sweep:s -f many=consort:$(cat ~/old)/list --partial \
			-f many=consort:$(cat ~/one)/parts/parts/deep -f many=consort:$(cat ~/one)/parts/parts/given --wait >~/last`)
	u.ok("consort prov show $(cat ~/last)", "made by  sweep each", "used many of  sweep s", "rows: 3 of 4", "missing: 0 (ERROR)",
		"varied: x = 1, 2, 3", "fixed: k = 0.1234567890123456789", "used rows of", "!y.json")
	u.ok("consort prov graph $(cat ~/last) --depth all --to - | grep -oE 'missing: [^<]*|/sweeps/s0'", "missing: 0 (ERROR)", "/sweeps/s0")
	u.ok("consort prov show sweep:each; consort prov verify sweep:s; consort prov footprint sweep:s", "square 1", "all 4 checks passed", "rome")
	for _, format := range []string{"ecsv", "vot", "fits"} {
		u.ok("consort sweep table s --to ~/t."+format+"; tr -cd ' -~' <~/t."+format, "square", "bands = g, r")
	}
	u.ok(export+"$(cat ~/last)", "5 steps with 9 jobs", "!Left out")

	u.ok("consort reproduce --check "+crate, "The records of the jobs were checked, but not the crate's web page", "!Warning")

	again := "consort reproduce --site rome " + crate
	f.bob.want(1, again, "as your own scripts (your user name on this server is bob) at the site rome", "nothing was started")
	f.bob.ok("consort sweep ls", "!re-")
	f.bob.ok(again+" --rows 1 --yes", "sweep s: identical (1 of 3 jobs ran)", "job of total: identical", "!the same data")
	f.bob.ok("echo mine >s-reproduced/list; echo y | "+again+"; cat s-reproduced/list", "reuses 1 row", "mine",
		"sweep each: identical (3 of 3 jobs ran)", "job of old: identical", "another name", "!the same data", "!author's copy")
	f.bob.want(1, `consort job submit -p x=9 --like $(consort job ls | grep -m1 re-square | cut -d' ' -f1)`, "has signed")
	f.bob.ok(export+"s-reproduced/list.j*; consort reproduce --site rome -y ~/s.crate.zip", "identical")
}

func TestVerdictNamesTheClock(t *testing.T) {
	u := atDev(t)
	u.ok(`printf '#!/bin/sh\n#SBATCH -o run-%%j.out\necho $1' >first.sh; chmod +x first.sh
		consort run --name first --each core_seconds=3,4 ./first.sh {core_seconds}
		consort run --name clock --each f=sweep:first/files sh -c 'date "+{\"α\": 1%N, \"δ\": 1}" >values.json' {f}
		consort run cp sweep:clock figure; ` + export + "figure")
	u.want(1, "consort reproduce --site local -y ~/s.crate.zip", "sweep first: identical", "sweep clock: different",
		"largest difference of numbers", "may depend on the clock", "job of cp: different", "first step that differs is 2, the sweep clock")

	u.ok(`consort run --name clock --replace --each f=sweep:first/files sh -c true {f}; `+export+`figure
		consort reproduce --check ~/s.crate.zip; consort prov show figure`, "newer jobs for 2 rows", "made by  sweep clock")
	u.ok(`consort run sort -o sorted first/*/run*; consort prov cite sorted`, "scripts first", "!copies")
}

func TestWhatACrateLeavesOut(t *testing.T) {
	testenv.Need(t, "python3")
	archive := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Disposition", `attachment; filename="named.txt"`)
		fmt.Fprintln(w, r.URL.Path)
	}))
	t.Cleanup(archive.Close)
	f := withChain(t)
	f.operator.ok(`sed -i '/^\[fetch\]/,/^urls/d' ~/site/policy.toml
		printf '[fetch]\nurls = ["` + archive.URL + `/"]\n' >>~/site/policy.toml`)
	u, again := f.alice, "consort reproduce --site rome -y ~/s.crate.zip"
	u.ok(`J=$(consort job submit square -p x=2 -p password=hush --wait)
		J=$(consort job submit old -f rows=consort:$J/y --wait)
		J=$(consort job submit total -f one=consort:$J/list -f many=`+archive.URL+`/open --wait)
		consort job submit total -f one=consort:$J/list -f 'many=`+archive.URL+`/closed?token=hush' --wait >~/last
		consort --token `+coordtest.Operator+` access set definition old --user alice
		`+export+`$(cat ~/last); python3 -m zipfile -e ~/s.crate.zip ~/s; ! grep -r hush ~/s`,
		"secrets: password", "restricted codes and drafts (add with --restricted): old 1", "with a credential or a key")
	u.ok("consort prov cite $(cat ~/last)", archive.URL+"/open", "!hush", "expire on")
	u.want(3, `echo >>~/s/ro-crate-preview.html; sed -i 's/^/  /' ~/s/ro-crate-metadata.json; consort reproduce --site rome -y ~/s`,
		"needs the secret password", "does not contain the source of old 1", "the job's input many", "Step 3, job of total: identical",
		"Warning: ro-crate-preview.html was changed", "!ro-crate-metadata.json")
	u.want(3, "echo /closed >own; "+export+"$(cat ~/last) --restricted --input own; "+again,
		"Step 2, job of old: identical", "Step 4, job of total: identical")

	u.ok(`printf 'x,bands\n1,https://a.example/a\n0,https://a.example/b?token=hush\n2,https://me:hush@a.example/\n' >rows.csv
		consort sweep submit square --name keys --rows rows.csv
		`+export+`$(consort job submit total -f one=sweep:keys -f many=sweep:keys/y --partial --wait) --allow-secrets
		python3 -m zipfile -e ~/s.crate.zip ~/keys; ! grep -r hush ~/keys --exclude-dir results`, "tables that contain URLs with keys")

	u.ok("consort job share $(cat ~/last) --user bob")
	f.bob.want(3, export+u.ok("cat ~/last")+"; consort reproduce --check ~/s.crate.zip", "1 step", "may not read", "no signature")
}

func TestStrangerSeesNothing(t *testing.T) {
	testenv.Need(t, "bwrap")
	u := atDev(t)
	u.ok(`consort run sh -c "(ls -d /var/log /run /home; ls -d /proc/`+strconv.Itoa(os.Getpid())+`; test -w / && echo /; grep -c : /proc/net/dev) >seen 2>/dev/null"; cat seen`, "/var/log")
	u.want(1, export+"seen; consort reproduce -y ~/s.crate.zip", "in a sandbox")
	if seen := u.ok("cat s-reproduced/seen"); seen != "1" {
		t.Errorf("it has seen %q; want no folder or process, and 1 network interface", seen)
	}

	u.ok(`consort run sh -c 'test -d /var/log || exec tail -f /dev/null; echo slow >slow'; ` + export + "slow")
	u.want(1, "consort reproduce -y --duration 1s ~/s.crate.zip", "has failed", "run limit")
}

// atEmptyDev runs commands as a new user with a new "consort dev", on a machine without a network.
func atEmptyDev(t *testing.T, lines string, words ...string) {
	stranger := newUser(t)
	stranger.as = []string{"unshare", "--net", "--map-root-user"}
	stranger.ok(`ip link set lo up; PATH=${PATH%%:*}:/usr/bin:/bin; mkfifo ~/ready
		consort dev >~/ready 2>~/log & trap "kill $!; wait" EXIT; exec 3<~/ready; read -r <&3
		`+lines, words...)
}

// TestFigureRunsAgain takes a study from two sites to a machine without a network and without its software.
func TestFigureRunsAgain(t *testing.T) {
	testenv.Soak(t)
	testenv.Need(t, "bwrap", "unshare", "ip")
	channel := testenv.NeedChannel(t)
	f := newFederation(t)
	u := f.alice
	f.operator.env, u.env = append(f.operator.env, channel...), append(u.env, channel...)
	f.addSite("oslo", "~/oslo")
	for site, rules := range map[string]string{
		"site": `definition = "orbit"\nversion = ["*"]\n[[allow]]\nscripts = true\nkeys = ["` + u.ok("consort key") + `"]`,
		"oslo": `definition = "period"\nversion = ["*"]`,
	} {
		f.operator.ok(`printf 'format = 1\n[packages]\npath = "%s"\nmax_size = "5 GB"\nmax_files = 100000\n[[allow]]\n` + rules + `\n' ~/packages >~/` + site + "/policy.toml")
	}
	f.operator.ok("cp -r " + testdata("figure") + "/* .; consort definition publish orbit; consort definition publish period")
	u.want(3, `seq 0 0.25 60 >~/times; consort sweep submit orbit --name scan --each a=-1,2,3,4 -p noise=0.25 -f times=@$HOME/times
		consort sweep submit period --name periods --each curve=sweep:scan/curve; consort sweep wait scan`)
	f.operator.ok(`sed -i 's/WIDEST = 3/WIDEST = 9/; s/^version = "1"/version = "2"/' orbit/[do]*; consort definition publish orbit`)
	u.want(3, "consort sweep retry scan --version 2; consort sweep wait scan || consort sweep wait periods")
	u.ok("cp " + testdata("figure/draw") + "/* .; consort run draw.py sweep:periods:partial sweep:scan/curve:partial")
	u.ok("consort prov cite figure3.pdf; consort prov cite figure3.pdf --bibtex", "orbit 1 (2 jobs; doi:10.1038/s41586-020-2649-2)",
		"orbit 2 (1 job;", "period 1 (3 jobs)", "at oslo and rome", "core hours", `velocities \& their`, "Script draw.py", "draw.py used Python 3.")
	u.ok(export+"figure3.pdf --packages; python3 -m zipfile -e ~/s.crate.zip ~/s", "3 steps with 7 jobs", "Left out: 1 file", "!dependencies of")
	unpacked := u.ok("echo ~/s")
	t.Run("validators", func(t *testing.T) {
		if problems := schemas.CrateProblems(t, unpacked); problems != "" {
			t.Errorf("want a valid crate, got:\n%s", problems)
		}
	})
	u.ok("cat ~/s/ro-crate-preview.html", "figure3.png", "noise = 0.25", "-1 (ERROR)")

	atEmptyDev(t, `consort reproduce --yes `+u.home+`/s.crate.zip
		for f in figure3.p{df,ng}; do cmp s-reproduced/$f `+u.home+`/study/work/$f; done`,
		"in a sandbox", "sweep scan: identical (3 of 3", "sweep periods: identical (3 of 3",
		"job of draw: the same data", "figure3.svg: the files differ only in random ids")

	u.want(1, `consort reproduce --check ~/s; cd ~/s; for f in record/{1-scan.jsonl,study.json} tables/1-scan.ecsv; do
			old=$(sha256sum <$f); sed -i 's/"0\.25"/"0.15"/g; s/= 0\.25/= 0.15/' $f; new=$(sha256sum <$f)
			sed -i "s/${old::64}/${new::64}/"'; s/"0\.25"/"0.15"/g; s/= 0\.25/= 0.15/' ro-crate-*
		done; consort reproduce --check .`, "site oslo SHA256:", "site rome SHA256:",
		"is consistent", "signed statement names different values")
}
