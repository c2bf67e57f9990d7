package scripttest

import (
	"archive/zip"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"consort/agent/batch/slurm/slurmtest"
	"consort/coordinator/coordtest"
	"consort/shared/filelist"
	"consort/shared/testenv"
)

const crateOf = "consort crate --replace --to ~/s.crate.zip "

// planted has the private files of a project, none of which its scripts read.
var planted = map[string]string{
	"reply-to-referee.txt":        "The referee is mistaken.",
	"scripts/id_ed25519":          "-----BEGIN OPENSSH PRIVATE" + " KEY-----\nb3BlbnNzaC1rZXktdjEAAAAABG5vbmUAAAAEbm9uZQ",
	"scripts/archive.yaml":        "password: Betelgeuse42",
	"scripts/m31.fits?token=Mira": "proprietary pixels",
	"embargoed/candidates.csv":    "J1234+5678",
	"data/unpublished-flux.txt":   "99 98 97",
}

const plantedVariable = "Aldebaran77Rigel"

// makePaper runs three steps in a project with private files, and exports two figures.
func makePaper(u *user) {
	in := enter("paper")
	u.ok(in + "mkdir scripts embargoed data figures")
	for name, content := range planted {
		if err := os.WriteFile(u.home+"/paper/"+name, []byte(content), 0o600); err != nil {
			u.Fatal(err)
		}
	}

	u.ok(in + `seq 5 >data/flux.txt; echo old >figures/one.txt; cd scripts
		echo 'sort -r ../data/flux.txt >clean.txt' >clean.sh
		echo 'cat -n clean.txt >../figures/one.txt' >one.sh
		echo 'wc -l <clean.txt >../figures/two.txt # not fetch.sh' >two.sh
		echo 'curl -u ada:Canopus9 archive' >fetch.sh
		cd ..; ` + commitAll + `cd scripts; export ADS_TOKEN=` + plantedVariable + `
		consort run --secret ADS_TOKEN clean.sh; consort run one.sh; consort run two.sh`)
	u.ok(in+crateOf+"figures/*.txt", "3 steps with 3 jobs", "7 files of the project that no job has read",
		"publish it: consort reproduce", "needs the secret ADS_TOKEN", "!Set that environment variable", "!seems to contain")
}

// crateBytes returns the user's crate as it is, followed by all its files.
func crateBytes(u *user) (all string, names []string) {
	raw, err := os.ReadFile(u.home + "/s.crate.zip")
	if err != nil {
		u.Fatal(err)
	}
	all = string(raw)

	z, err := zip.NewReader(strings.NewReader(all), int64(len(all)))
	if err != nil {
		u.Fatal(err)
	}
	for _, f := range z.File {
		r, err := f.Open()
		if err != nil {
			u.Fatal(err)
		}
		content, err := io.ReadAll(r)
		if err != nil {
			u.Fatal(err)
		}
		all += string(content)
		names = append(names, f.Name)
	}
	return all, names
}

func wantNotInCrate(u *user, texts ...string) {
	u.Helper()
	all, _ := crateBytes(u)
	for _, text := range texts {
		if i := strings.Index(all, text); i >= 0 {
			u.Errorf("the crate must not have %q, but has %q", text, all[max(0, i-100):i+len(text)])
		}
	}
}

func checksum(content string) string { return filelist.Hash([]byte(content)) }

func TestCrateHasNothingPrivate(t *testing.T) {
	u := atDev(t)
	makePaper(u)

	wantNotInCrate(u, plantedVariable, u.home, "embargoed", "Mira", "Canopus9", checksum("curl -u ada:Canopus9 archive\n"))
	for name, content := range planted {
		wantNotInCrate(u, name[strings.LastIndex(name, "/")+1:], content, checksum(content))
	}

	_, names := crateBytes(u)
	listed := u.ok(enter("paper")+"consort crate figures/*.txt --dry-run 2>/dev/null; ! ls *.zip 2>/dev/null", names...)
	if got := strings.Count(listed, "\n") + 1; got != len(names) {
		t.Errorf("--dry-run lists %d files, want %d", got, len(names))
	}

	again := "ADS_TOKEN=readers consort reproduce -y --secret ADS_TOKEN " + u.home + "/s.crate.zip"
	verdicts := []string{"one.txt: identical", "two.txt: identical", "job of clean: identical", "!Warning"}

	t.Run("without a network", func(t *testing.T) {
		testenv.Need(t, "bwrap", "unshare", "ip")
		atEmptyDev(t, again, verdicts...)
	})

	t.Run("at Slurm", func(t *testing.T) {
		slurm := slurmtest.Start(t, slurmtest.Options{Nodes: 1, NoAccounting: true})
		reader := newUser(t, "CONSORT_SERVER="+coordtest.New(t).URL, "CONSORT_TOKEN="+coordtest.Operator,
			"SLURM_CONF="+slurm.ConfFile, "CONSORT_SPEED=10")
		reader.ok(`consort -q site add -o json rome | sed -n 's/.*"token": "\([^"]*\)".*/\1/p' |
			consort-agent enroll --server $CONSORT_SERVER --token-file - --batch slurm --dir ~/site
			consort-agent --config ~/site/agent.toml allow --yes --scripts --key $(consort key)`)
		reader.serve("consort-agent run --config ~/site/agent.toml")
		reader.until("consort site ls | grep -q online")
		reader.ok(again+" --site rome --memory 200MiB", verdicts...)
	})
}

func TestWhatGoesIntoACrate(t *testing.T) {
	u := atDev(t)
	secretsNeedConsent(u)
	filesThatAreNeverRead(u)
	privatePartsOfRows(u)
	filesAsTheAuthorKnowsThem(u)
}

func secretsNeedConsent(u *user) {
	in := enter("secrets")
	u.ok(in + `echo 'password: Betelgeuse42' >login.yaml; echo private >notes.md
		echo 'cat login.yaml >run.log; echo drawn >fig' >plot.sh; consort run plot.sh; rm -f ~/s.crate.zip`)

	u.want(1, in+crateOf+"fig --yes --quiet", "login.yaml: a password", "run.log: a password", "was not written", "!Betelgeuse42")
	u.ok("! ls -A ~ | grep -e crate.zip -e .consort-")
	u.want(1, in+export+"fig", "login.yaml: a password", "was not written")
	u.want(1, in+export+"fig --to - >/dev/null", "login.yaml: a password", "was not written")
	u.ok(in + export + "fig --allow-secrets")
	wantNotInCrate(u, "notes.md")
	u.ok(in + "echo y | " + crateOf + "fig; " + crateOf + "fig --allow-secrets")

	u.ok(in+crateOf+"fig --without login.yaml", "(--without): login.yaml, run.log\n") // the log is a copy
	wantNotInCrate(u, "Betelgeuse42")
	u.want(1, in+crateOf+"fig --without loign.yaml --allow-secrets", "--without loign.yaml matches no file", "not confirmed")
	u.want(1, in+askingExport+"fig --without loign.yaml --allow-secrets", "matches no file", "not confirmed")
	u.ok(in+crateOf+"fig --without login.yaml --without '*.log'", "may not run")
	wantNotInCrate(u, "Betelgeuse42")
	u.ok(in+runCrate, "fig: identical", "run.log: different", "read or may have read them (supply them with --input FILE): login.yaml")
	u.ok(in+runCrate+" --input login.yaml", "uses your file from --input", "fig: identical", "!different")

	u.want(1, in+"consort run env ADS_TOKEN=Deneb1234567 sh -c 'echo 1 >one' /home/ada/in /Users/Mead/in; USER=ada "+crateOf+"one",
		"ADS_TOKEN", "/home/ada in", "!/Users/Mead in", "was not written")
	u.ok(in+"USER=ada consort prov export one --format rocrate", "ADS_TOKEN", "/home/ada in")
	u.want(1, in+crateOf+"fig --without 'f*'", "that the crate is meant to reproduce")

	in = enter("wget")
	u.ok(in + `echo 1 >'m31?token=Mira'; echo private >notes.md; consort run sh -c 'cat m3* >fig'`)
	u.want(3, in+crateOf+"fig; "+runCrate, "names contain keys", "fig: not run")
	wantNotInCrate(u, "Mira", "notes.md")
}

func filesThatAreNeverRead(u *user) {
	in := enter("unread")
	u.ok(in + `mkdir a; echo 1 >flag; echo private >a/flag; : >ask-bob-about-job; echo 'pin 1234' >optional
		echo 'cat opt* >/dev/null; ls flag >fig; true' >plot.sh; consort run plot.sh`)

	u.ok(in+crateOf+"fig", "cannot tell whether", "ask-bob-about-job")
	u.want(1, in+crateOf+"fig --yes; "+runCrate, "fig: different", "that the crate leaves out")
	u.ok(in+crateOf+"fig --with flag --without 'ask*' --without optional; "+runCrate, "Added by --with: flag\n", "fig: identical")
	wantNotInCrate(u, "ask-bob", "a/flag", checksum("pin 1234\n"))
	u.want(1, in+crateOf+"fig --with flog", "--with flog matches no file")
	u.ok(in+"cd a; consort run cp ../flag one; "+crateOf+"one --with flag", "Added by --with: a/flag")
}

func privatePartsOfRows(u *user) {
	in := enter("nights")
	u.ok(in + `mkdir n1; echo 1 >n1/d; echo Sirius >n1/diary; printf 'f,remark\n@n1,Procyon\n' >rows.csv
		echo 'cat -n $1/d >fig; echo "{\"target\": \"Anta""res\"}" >values.json' >r.sh
		consort run --name nights --rows rows.csv r.sh {f}`)

	u.want(1, in+crateOf+"sweep:nights", "cannot tell whether", "n1/diary", "not confirmed")
	u.want(1, in+askingExport+"sweep:nights", "n1/diary", "not confirmed")
	u.want(1, in+askingExport+"sweep:nights --to - >/dev/null", "n1/diary", "not confirmed")
	u.ok(in+crateOf+"sweep:nights --without diary --without values.json --yes; "+runCrate, "received: remark", "fig: identical")
	wantNotInCrate(u, "Sirius", "Procyon", "Antares")

	u.want(1, in+"consort run tar cf all.tar n1; "+crateOf+"all.tar --without diary", `all.tar: an excluded file in "n1/diary"`)
	u.want(1, in+askingExport+"all.tar --without diary", "all.tar: an excluded file", "not confirmed")
	u.want(1, in+"consort run sh -c 'head -c 11000000 /dev/zero >zeros; tar cf big.tar n1 zeros; rm zeros'; "+
		askingExport+"big.tar --without diary --to - >/dev/null", "only when the crate is written to a file", "not confirmed")
	u.want(1, in+"ADS=Mizar consort run --secret ADS sh -c 'env | grep ^ADS >seen'; "+crateOf+"seen", "the value of the secret ADS")
}

func filesAsTheAuthorKnowsThem(u *user) {
	in := enter("fetched")
	u.ok(in + `mkdir -p out/Alcor; seq 5 >raw
		consort run --name stars --each s=Vega,Thuban -d run1 sh -c 'cat raw >o; echo Elec""tra >debug' {s}
		consort run sh -c 'test -e raw && cat -n run1/Vega/o >out/fig'`)

	u.ok(in+crateOf+"out/fig --without 'run*/*/debug'; "+runCrate, "out/fig: identical")
	wantNotInCrate(u, "Alcor", "Thuban", "Electra")

	u.ok(in+`for n in 1 2; do consort run -d res sh -c 'echo Ma""ia$0 >"list [a]"; echo 7$0 >fig$0' $n; done
		echo edited >>res/list*; consort run sh -c 'cat -n res/fig1 >fig'; `+crateOf+"fig res/fig2 --without res/list*", "!out/Alcor")
	wantNotInCrate(u, "Maia")

	// The record has the path of a file that was removed or edited, and its content shows where it has moved.
	u.ok(in+`consort run --name two --each n=1,2 -d grid sh -c 'echo Mi""ntaka$0 >c' {n}; rm grid/2/c; echo edited >>grid/1/c; `+
		crateOf+"sweep:two --without 'grid/*/c'", "2 files that the author has excluded")
	wantNotInCrate(u, "Mintaka")
	u.ok(in+"mkdir hush; echo Mintaka1 >hush/d; "+crateOf+"sweep:two --without hush --without grid/2", "2 files that the author has excluded")
	wantNotInCrate(u, "Mintaka")
	u.want(1, in+"mv grid/1/c hush; rm hush/d; "+crateOf+"sweep:two --without hush --without grid/2", "moved and changed:\n  grid/1/c\n", "not confirmed")

	// The outputs of stars are copies of raw.
	u.ok(in+"mv raw hush; "+crateOf+"out/fig --without hush", "(--without): raw, run1/Thuban/o, run1/Vega/o\n", "!results: raw")
	u.want(1, in+crateOf+"out/fig --without hush --with run1/Vega/o", " as results/1-stars/1-Vega/o", "not confirmed")

	in = enter("nested")
	u.ok(in + `mkdir ~/disk; ln -s ~/disk link; consort run -d runs/hush sh -c 'echo Alhe""na >a; echo Sha""ula >b; echo 1 >c; echo 2 >f'
		mv runs/hush/f .; mv runs/hush/b link; rm runs/hush/c`)
	u.ok(in+crateOf+"f --without hush", "(--without): runs/hush/a, runs/hush/b, runs/hush/c\n")
	wantNotInCrate(u, "Alhena", "Shaula", "hush")

	// Another machine has no record, so only the contents of a, b and f tell where they are.
	const elsewhere = "XDG_CONFIG_HOME=~/other " + crateOf
	u.want(1, in+elsewhere+"f --without hush --without link", "(--without): a, b\n", "moved and changed:\n  c\n", "not confirmed")
	u.ok(in + elsewhere + "f --without hush --without link --without c")
	wantNotInCrate(u, "Alhena", "Shaula")

	u.want(3, in+"consort sweep table stars >t.csv; consort sweep table two -o json >t.json; consort run sh -c 'wc t.* >sum'; "+
		crateOf+"sum; "+runCrate, "t.csv is a saved table of the sweep stars", "t.json is a saved table")
	u.ok(in+"consort run --name tt --each t=@t.csv sort -o sorted {t}; "+crateOf+"sweep:tt", "t.csv is a saved table")
}

func TestCrateOfUnseenOutputs(t *testing.T) {
	u := atDev(t)
	in := enter("cookies")
	u.ok(in+`echo 'echo Sad""r$RANDOM$RANDOM >.cookies; echo Ke""id >.index; echo 12345 | tee .cache >draft; echo Wa""sat >notes' >get.sh
		echo 'cat -n .index >fig' >plot.sh; consort run --fetch .index get.sh`, "Not downloaded", ".cookies")
	u.ok(in + "consort run --with .index plot.sh; rm draft; echo redacted >notes")

	const missing = "changed or deleted (leave out with --without): "
	u.ok(in+crateOf+"fig", "no later step has read (add with --with): .cache, .cookies\n", missing+"draft, notes\n")
	wantNotInCrate(u, "Sadr")
	u.ok(in+runCrate, "fig: identical", ".cookies: different", "leaves out this hidden file")

	u.ok(in+crateOf+"fig --with .cookies --dry-run", "1-get/.cookies", "1-get/.index", "!1-get/.cache", missing+".cookies, ")
	u.ok(in+export+"fig --dry-run", "!1-get/.cookies", "no later step has read")

	in = enter("downloaded")
	u.ok(in + "job=$(" + submitStep + `sh -c 'mkdir plots; echo Sad""r | tee .cookies >plots/.h; echo drawn >fig')
		consort job wait $job; consort job results get $job -d res; test -f res/files/.cookies`)
	for _, command := range []string{crateOf, askingExport} {
		u.ok(in+command+"res/files/fig", "(add with --with): res/files/.cookies, res/files/plots/.h\n")
		wantNotInCrate(u, "Sadr")
	}

	in = enter("rows")
	u.ok(in + `consort run --name jar --each n=1,2 sh -c 'echo Sad""r$RANDOM$RANDOM >.cookies; echo $0 >r' {n}
		consort run sh -c 'for d; do cat $d/r; done >fig' sh sweep:jar/files`)
	u.ok(in+crateOf+"fig", "no later step has read (add with --with): jar/1/.cookies, jar/2/.cookies\n")
	wantNotInCrate(u, "Sadr")
	u.ok(in+runCrate, "fig: identical")

	u.ok(in + `consort run --name only --each n=1,2 sh -c 'echo Sad""r$RANDOM$0 >.cookies' {n}
		consort run sh -c 'echo $# >count' sh sweep:only/files; ` + crateOf + "count")
	wantNotInCrate(u, "Sadr")

	// A later step reads a hidden output through the server.
	in = enter("passed")
	job := u.ok(in + submitStep + "sh -c 'seq 9 >.state; seq 8 >.other'")
	u.ok(in + "consort job wait " + job + "; consort run sh -c 'cat -n $0 >fig' consort:" + job + "/files/.state")
	u.ok(in+crateOf+"fig; "+runCrate, "(add with --with): .other\n", missing+".state\n", "fig: identical")
}

func TestCrateOfOutputsWithSecrets(t *testing.T) {
	u := atDev(t)
	in := enter("login")
	u.ok(in + `echo 'echo "login ada $PW ok" >query.log; echo "{\"who\": \"$PW\"}" >values.json; echo figure >fig' >a.sh
		PW=qZxaaLmNwPbT consort run --secret PW a.sh`)

	for _, shell := range []string{"", "PW=another-value ", "PW=qZxaaLmNwPbT "} {
		u.ok(in+shell+crateOf+"fig --quiet --with query.log", "(add with --allow-secrets): query.log, values.json\n", "!Set that environment")
		wantNotInCrate(u, "qZxaaLmNwPbT", "searched")
	}
	u.ok(in+"PW=qZxaaLmNwPbT "+runCrate+" --secret PW", "Reproduced: ", "!not compared", "!the same data")

	const found = "query.log: the value of the secret PW"
	u.ok(in+crateOf+"fig --allow-secrets", found, "!Left out: 2 files with")
	if all, _ := crateBytes(u); !strings.Contains(all, "login ada qZxaaLmNwPbT") {
		t.Error("with --allow-secrets, the crate lacks query.log")
	}
	u.want(1, in+crateOf+"query.log --yes", found, "was not written")
	for flags, says := range map[string]string{
		"--depth all --data": "(add with --allow-secrets)", "--depth all": "(add with --allow-secrets)", "--data": "the crate lacks",
	} {
		u.ok(in+"consort prov export fig --format rocrate --replace --to ~/s.crate.zip "+flags, says)
		wantNotInCrate(u, "qZxaaLmNwPbT")
	}

	u.ok(in+`job=$(PW=qZxaaLmNwPbT `+submitStep+`--secret PW sh -c 'echo $PW >&2; exit 1'); ! consort job wait $job
		consort prov export -q $job --format rocrate --data --replace --to ~/s.crate.zip`, "the crate lacks")
	wantNotInCrate(u, "qZxaaLmNwPbT")

	// The file must not come back as the input of a later step.
	u.ok(in+"consort run sh -c 'wc -l <query.log >count'; "+crateOf+"count", "may not run without them: query.log",
		"Set that environment variable")
	wantNotInCrate(u, "qZxaaLmNwPbT")

	u.ok(in+`PW=qZxaaLmNwPbT consort run --secret PW --name logins --each n=1,2 a.sh {n}
		consort run sh -c 'wc -l <$0 >rows' sweep:logins; `+crateOf+"rows --yes", "Set that environment variable")
	wantNotInCrate(u, "qZxaaLmNwPbT")

	u.ok(in+"PW=qZxaaLmNwPbT consort run --secret PW sh -c 'echo $PW | gzip >z.gz'; "+crateOf+"z.gz", "Set that environment variable")
	u.ok(in+"PW=qZxaaLmNwPbT consort run --secret PW sh -c 'echo | tee n-$PW >two'; "+crateOf+"two", "Set that environment variable")
	edited := enter("edited")
	u.ok(edited+`PW=qZxaaLmNwPbT consort run --secret PW sh -c 'echo x $PW >cfg'; echo more >>cfg
		consort run sh -c 'wc -l <cfg >fig'; `+crateOf+"fig", "Set that environment variable")
	u.want(1, edited+"PW=qZxaaLmNwPbT "+crateOf+"fig", "cfg", "the value of the secret PW")

	u.ok(in+"PW=short consort run --secret PW sh -c 'echo 1 >one'; "+crateOf+"one", "Set that environment variable")
}

func TestCrateAfterExpiry(t *testing.T) {
	f := newFederation(t)
	u := f.alice
	f.allow("--scripts --key " + u.ok("consort key"))

	in := enter("months")
	u.ok(in + `mkdir -p raw/b/deep; seq 3 >raw/a; seq 4 >raw/b/deep/c; seq 555 >in.txt; echo v1 >notes.md; ` + commitAll + `seq 9 >loose
		consort run --name s --each 'f=@raw/*' sh -c 'find $0 -type f | xargs cat >part' {f}
		consort run sh -c 'cat in.txt loose s/*/part >fig'
		echo v2 >notes.md; echo edited >in.txt; mv loose renamed
		for job in $(consort prov lineage fig -o json | grep -ow 'j0[0-9a-z]\{20,\}' | sort -u); do
			consort job get $job -o json | grep -om1 'http.*/rest/[^"]*'$job
		done >~/urls`)
	for _, job := range strings.Fields(u.ok("cat ~/urls")) {
		soon := time.Now().UTC().Add(3 * time.Second).Format(time.RFC3339)
		expire := coordtest.Form(job+"/destruction", "DESTRUCTION", soon)
		expire.Token = coordtest.Alice
		f.Do(expire)
	}
	u.ok(in + "mv renamed ~/aside")
	u.until(in + crateOf + "fig --dry-run 2>&1 | tr -d '\\n' | grep 'nor in git.*loose' | grep -q 'files of 3 jobs have expired'")

	u.ok(in+crateOf+"fig --yes", "neither in the project nor in git (add with --input): loose", "cannot run", "such as loose")
	u.ok(in+"mv ~/aside renamed; "+crateOf+"fig --yes --to ~/whole.zip", "!cannot run")
	u.ok(in+"consort reproduce --site rome -y ~/whole.zip", "fig: identical", "sweep s: identical")
}

// addOslo adds a second site that runs the scripts of alice, with a line at the top of its agent.toml.
func (f *federation) addOslo(line string) {
	key := f.alice.ok("consort key")
	f.allow("--scripts --key " + key)
	f.operator.ok(`consort -q site add -o json oslo | sed -n 's/.*"token": "\([^"]*\)".*/\1/p' |
		consort-agent enroll --server $CONSORT_SERVER --token-file - --batch local --dir ~/oslo
		sed -i '1i ` + line + `' ~/oslo/agent.toml; consort-agent --config ~/oslo/agent.toml allow --yes --scripts --key ` + key)
	f.operator.serve("consort-agent run --config ~/oslo/agent.toml")
	f.alice.until("consort run --dry-run --site oslo true && consort run --dry-run --site rome true")
}

func TestCrateOfUnobservedJobs(t *testing.T) {
	f := newFederation(t)
	f.addOslo("ignore_reads = true")
	u := f.alice
	u.ok(`echo 'date +%N >scooped # Spica' >trial.sh; echo 'seq 7 >chain' >fit.sh; echo 'cat -n chain >fig' >plot.sh
		for step in trial fit plot; do consort run --site oslo $step.sh; done`)

	u.want(1, crateOf+"fig", "3 steps", "job of trial: scooped", "job of fit: chain", "not confirmed")
	u.ok(crateOf+"fig --without scooped --without trial.sh --yes", "2 steps with 2 jobs")
	wantNotInCrate(u, "Spica", "trial", "scooped")
	u.ok("consort reproduce --site rome -y ~/s.crate.zip", "fig: identical\n")
	u.want(3, crateOf+"fig --without scooped --without chain --yes; consort reproduce --site rome -y ~/s.crate.zip", "fig: not run")
}

// TestStoredJobsAndCrateOfThirdRelease has unsealed jobs, and a crate of format 1.
func TestStoredJobsAndCrateOfThirdRelease(t *testing.T) {
	testenv.Soak(t)
	released := testenv.Releases(t)[2].Programs(t)
	u := atDev(t)
	const plot = " -d ~/out plot.sh"

	u.ok(`echo 'cat in >fig # see old.sh' >plot.sh; seq 9 >in; echo Capella >old.sh; echo Vega >notes.md; ` + released.Consort + " run" + plot)
	const keyed = " run --key k -d ~/other plot.sh 2"
	u.ok(released.Consort + keyed + "; consort run -d ~/other plot.sh 3; consort" + keyed)
	u.ok("consort run --reuse"+plot, "reused from the identical job")
	u.want(1, crateOf+"~/out/fig", "names and checksums", "notes.md", "not confirmed")
	u.ok(crateOf+"~/out/fig --yes; "+runCrate, "fig: identical")
	wantNotInCrate(u, "Capella", "Vega")

	old := newUser(t)
	old.startDevOf(released.Consort, "")
	old.until(released.Consort + " site ls | grep -q online")
	old.ok("cp " + u.home + "/study/work/{plot.sh,in,notes.md} .; " + released.Consort + " run plot.sh")
	old.ok(released.Consort + strings.TrimPrefix(askingExport, "consort") + "fig")
	u.ok("cp "+old.home+"/s.crate.zip ~; "+runCrate, "is consistent", "fig: identical", "!Warning")
}

func TestPageAboutCrates(t *testing.T) {
	testenv.Need(t, "python3", "bwrap")
	atDev(t).followPage("docs/users/reproduce.md")
}
