package authortest

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

const opusFile = "../../../shared/opus/testdata/stack_vot.xml"

// opusCode has the elements in the groups of a job description, and the script that OPUS runs for it.
type opusCode struct{ parameters, used, generated, script string }

func opusEntry(name, usual, url, multiplicity string) string {
	return fmt.Sprintf(`<GROUP name=%q><PARAM name="default" value=%q/><PARAM name="url" value=%q/>`+
		`<PARAM name="multiplicity" value=%q/></GROUP>`, name, usual, url, multiplicity)
}

// describe writes the code as OPUS stores it, and returns the path of its description.
func (c opusCode) describe(t *testing.T) string {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "scripts", "My_Code.sh"), c.script+"\n")
	return write(t, filepath.Join(dir, "votable", "My_Code_vot.xml"), `<VOTABLE>
<RESOURCE name="My_Code" utype="voprov:ActivityDescription">
<PARAM name="executionDuration" value="600"/><PARAM name="script" value="echo an older script; exit 9"/>
<GROUP name="InputParams">`+c.parameters+`</GROUP><GROUP name="Used">`+c.used+`</GROUP>
<GROUP name="Generated">`+c.generated+`</GROUP></RESOURCE></VOTABLE>`)
}

// imported returns the folder of the imported code.
func (c opusCode) imported(t *testing.T) string {
	testenv.Need(t, "bash")
	code := filepath.Join(t.TempDir(), "code")
	user{t: t}.ok("definition import", c.describe(t), code)
	return code
}

var outputLine = regexp.MustCompile(`(?m)^output (\w+) +\S+/job/work/(\S+)`)

// wantRun runs a code, and checks its results. Each is "NAME FILE: CONTENT".
func wantRun(t *testing.T, code string, args []string, want ...string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "try")
	var got []string
	for _, m := range outputLine.FindAllStringSubmatch(user{t: t}.ok("definition try", append(args, code, "-d", dir)...), -1) {
		content, err := os.ReadFile(filepath.Join(dir, "job/work", m[2]))
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprintf("%s %s: %s", m[1], m[2], strings.TrimSpace(string(content))))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%q gives the results\n%q, want\n%q", args, got, want)
	}
}

var opusValues = opusCode{
	parameters: `<PARAM name="x" datatype="double" value="100.0"/><PARAM name="on" datatype="boolean" value="no"/>
<PARAM name="n" datatype="int" value="007"><VALUES><MAX value="9"/></VALUES></PARAM>
<PARAM name="empty" datatype="int" value=""/><PARAM name="T" value="big"/><PARAM name="t" value=""/>
<PARAM name="phase" value="1"/>`,
	used:      opusEntry("ids", "101 102", "", "*"),
	generated: opusEntry("result", "out.txt", "", "2"),
	script:    `set -u; echo "$x|$on|$n|$empty|$T|$t|$phase|$ids" >$result`,
}

func TestImportedCodeGetsValuesAsSent(t *testing.T) {
	code := opusValues.imported(t)
	wantRun(t, code, nil, "result_ out.txt: 100.0|no|007||big||1|101 102")
	wantRun(t, code, []string{
		"-px=1000000.0", "-pon=Y", "-pn=+08", "-pempty=3", "-pT=", "-pt_=$(id); `id` a=b", "-pphase_=-2", "-fids=-5  PATH=$(id)",
	}, "result_ out.txt: 1000000.0|Y|+08|3||$(id); `id` a=b|-2|-5  PATH=$(id)")
	for _, wrong := range []string{"x=a", "on=maybe", "n=010"} {
		user{t: t}.want(1, "must be", "definition try -p "+wrong, code)
	}
}

func TestImportedCodeGetsInputs(t *testing.T) {
	archive := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Disposition", `attachment; filename="from archive.dat"`)
		_, _ = io.WriteString(w, r.URL.RawQuery)
	}))
	defer archive.Close()
	policy := "--policy=" + write(t, filepath.Join(t.TempDir(), "policy.toml"), "format = 1\nfetch.urls = ['"+archive.URL+"/']\n")
	file := func(input, name string) string {
		return "-f" + input + "=@" + write(t, filepath.Join(t.TempDir(), name), "sent\n")
	}

	code := opusCode{
		used: opusEntry("table", "table.txt", "file://$ID", "1") + opusEntry("any", "none", "", "*") +
			opusEntry("cutout", "", archive.URL+"/?id=$ID", ""),
		generated: opusEntry("out", "out.txt", "", "") + opusEntry("table", "table.txt", "", "") + opusEntry("any", "", "", ""),
		script: `seen="$table|$any|$cutout|$(ls -A | wc -l)"
if [ -f $table ]; then echo changed >>$table; fi
if [ -n "$cutout" ]; then mv $cutout moved; seen+="|$(cat moved)"; rm moved; fi
echo "$seen" >>$out`,
	}.imported(t)
	wantRun(t, code, nil, "out out.txt: table.txt|none||0")
	wantRun(t, code, []string{file("table", "-my stars=(1)+.txt"), file("any", ".bashrc"), file("any", "script.sh")},
		"out out.txt: _my_stars__1_+.txt|_bashrc 2-script.sh||3", "table _my_stars__1_+.txt: sent\nchanged",
		"any 2-script.sh: sent", "any _bashrc: sent")
	wantRun(t, code, []string{file("any", "out.txt")}, "out out.txt: table.txt|2-out.txt||1", "any 2-out.txt: sent")
	wantRun(t, code, []string{policy, "-fcutout=M 31&x"}, "out out.txt: table.txt|none|from_archive.dat|1|id=M%2031%26x")
	wantRun(t, code, []string{policy, "-ftable=" + archive.URL + "/?q"},
		"out out.txt: from_archive.dat|none||1", "table from_archive.dat: qchanged")
}

func TestInputIsNoOutputByAccident(t *testing.T) {
	file := func(name string) string { return "-finput=@" + write(t, filepath.Join(t.TempDir(), name), "one\n") }
	code := func(parameters, result, script string) string {
		return opusCode{parameters, opusEntry("input", "", "file://$ID", ""), opusEntry("output", result, "", ""), script}.
			imported(t)
	}
	const appends, hasName = "cat $input >$output; echo two >>$output", `<PARAM name="output" value="output.txt"/>`

	wantRun(t, code("", "output.txt", appends), []string{file("output.txt")}, "output output.txt: one\ntwo")
	wantRun(t, code(hasName, "", appends), []string{file("output.txt")}, "output output.txt: one\ntwo")
	wantRun(t, code(`<PARAM name="phase" value="run"/>`, "${phase}.txt", appends), []string{file("run.txt")},
		"output output.result/run.txt: one\ntwo")

	inPlace := code(hasName, "", "echo two >>$input")
	wantRun(t, inPlace, []string{file("mine.txt"), "-poutput=mine.txt"}, "output mine.txt: one\ntwo")
	user{t: t}.want(0, "is also the file of output output", "definition try -poutput=a", file("a"), inPlace)

	pattern := code("", "*.txt", "cat $input >copy.txt")
	user{t: t}.want(0, `is meant to keep or edit them: "a.txt"`, "definition try", file("a.txt"), pattern)
}

func TestImportedCodeHasOptionalResults(t *testing.T) {
	code := opusCode{
		parameters: `<PARAM name="map" value="map.txt"/><PARAM name="parts" datatype="int" value="0"/>
<PARAM name="prefix" value="run"/><PARAM name="folder" value="."/>`,
		generated: opusEntry("plot", "plot.png", "", "1") + opusEntry("tables", "part_*.tab", "", "1") +
			opusEntry("map", "ignored", "", "") + opusEntry("log", "${prefix}.log", "", ""),
		script: `mkdir -p $folder; cd $folder
for n in $(seq $parts); do echo $n >part_$n.tab; echo "$tables" >$map; echo done >$log; done`,
	}.imported(t)
	wantRun(t, code, nil)
	for _, folder := range []string{".", "below"} {
		wantRun(t, code, []string{"-pparts=2", "-pmap=mine.txt", "-pfolder=" + folder},
			"tables part_1.tab: 1", "tables part_2.tab: 2", "map mine.txt: part_*.tab", "log log.result/run.log: done")
	}
	user{t: t}.want(1, "plain relative file name", "definition try -p map=../x", code)
	wantRun(t, opusCode{script: "true"}.imported(t), nil)
}

func TestResultsOfImportedCodeWithVariablesInTheirNames(t *testing.T) {
	code := opusCode{
		parameters: `<PARAM name="source" value="m31"/><PARAM name="end" value="true"/>`,
		generated: opusEntry("sky-map", "${source}_$band.fits", "", "") + opusEntry("logs", "$source.*.log last.log", "", "") +
			opusEntry("other", "other_x.fits", "", ""),
		script: `band=r; echo map >"$source"_r.fits; echo x >other_x.fits; echo y >unwanted_y.fits
for file in "$source".1.log last.log; do echo log >"$file"; done; $end`,
	}.imported(t)
	for source, end := range map[string]string{"m31": "true", "$band": "exit"} {
		wantRun(t, code, []string{"-psource=" + source, "-pend=" + end}, "sky_map sky_map.result/"+source+"_r.fits: map",
			"logs logs.result/"+min(source+".1.log", "last.log")+": log", "logs logs.result/"+max(source+".1.log", "last.log")+": log",
			"other other_x.fits: x")
	}
}

func TestResultsOfImportedCodeWithVariablesInTheirPaths(t *testing.T) {
	code := opusCode{
		parameters: `<PARAM name="n" value="1"/>`,
		generated: opusEntry("map", "$wd/out.fits", "", "") + opusEntry("logs", "*/$n.log", "", "") +
			opusEntry("first", "a/$n.log", "", ""),
		script: `echo map >out.fits; mkdir a b; echo a >a/1.log; echo b >b/1.log`,
	}.imported(t)
	wantRun(t, code, nil, "map map.result/out.fits: map", "logs logs.result/a_1.log: a", "logs logs.result/b_1.log: b",
		"first first.result/1.log: a")

	outside := opusCode{
		parameters: `<PARAM name="n" value="1"/>`, generated: opusEntry("outside", "$jd/$n.txt", "", ""), script: "echo x >$jd/1.txt",
	}.imported(t)
	user{t: t}.want(3, `the result outside lacks "1.txt"`, "definition try", outside)

	quiet := opusCode{
		parameters: `<PARAM name="to" value="../tmp"/>`, generated: opusEntry("out", "$to/a.txt", "", ""),
		script: "exec 2>errors; echo x >$out",
	}.imported(t)
	user{t: t}.want(0, `is outside the working directory: "a.txt" of result out`, "definition try", quiet)
}

func TestShellOfImportedCode(t *testing.T) {
	tools := t.TempDir()
	if err := os.Chmod(write(t, filepath.Join(tools, "fit"), "#!/bin/sh\necho fitted\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	code := opusCode{generated: opusEntry("out", "out.txt", "", ""), script: `shopt -q login_shell
goes_on() { false; echo function; }
[[ $JOBID == "$CONSORT_JOB" && $wd == "$PWD" && $jd != "$rs" && -z $(ls -A $jd)$(ls -A $rs)$runId$1 ]]
touch $jd/a $rs/a
{ goes_on; (false; echo subshell); fit; echo $executionDuration; } >$out`}.imported(t)
	main, _ := os.ReadFile(filepath.Join(code, "definition.toml"))
	write(t, filepath.Join(code, "definition.toml"), "software = [{ name = 'fit' }]\n"+string(main))
	policy := write(t, filepath.Join(t.TempDir(), "policy.toml"), "format = 1\nsoftware.fit.path = ['"+tools+"']\n")
	wantRun(t, code, []string{"--policy", policy}, "out out.txt: function\nsubshell\nfitted\n600")

	u, dir := user{t: t}, filepath.Join(t.TempDir(), "try")
	u.want(3, "): Error in My_Code.sh running command: ls $out.missing\n", "definition try -d", dir,
		opusCode{generated: opusEntry("out", "out.txt", "", ""), script: "echo a >$out\nls $out.missing\necho b >$out"}.imported(t))
	wantFile(t, "a\n", dir, "job/work/out.txt")
}

func TestImportEndsWithErrors(t *testing.T) {
	file := opusCode{generated: opusEntry("out", "/data/out", "", ""), script: "true"}.describe(t)
	user{t: t}.want(1, "correct this by hand", "definition import", file, filepath.Join(t.TempDir(), "code"))
}

// TestTextOfInputAtServer follows the text of an input through the interfaces of a coordinator.
func TestTextOfInputAtServer(t *testing.T) {
	w := newWorld(t)
	w.alice.ok(publish, opusValues.imported(t))
	wantIDs := func(job, text string, files int) {
		t.Helper()
		j, got := w.alice.job(coordtest.JobID(job)), ""
		for _, p := range j.Parameters {
			if p.Name == "ids" {
				got = p.Values[0]
			}
		}
		if got != text || len(j.Inputs) != files {
			t.Errorf("the job has the text %q and the files %v, want %q and %d", got, j.Inputs, text, files)
		}
	}

	wantIDs(w.CreateAs(coordtest.Alice, "My_Code"), "101 102", 0)
	draft := coordtest.JobID(w.CreateAs(coordtest.Alice, "My_Code", "ids", "7 8", "x", "1.50", "on", "yes"))
	wantIDs(draft, "7 8", 0)
	wantIDs(w.alice.ok("job submit --draft --like "+draft), "7 8", 0)

	browser := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	coordtest.CheckHas(t, browser.Open(http.StatusOK, "/codes/my-code?from="+draft), `name="ids.id" value="7 8"`,
		`name="on" value="no"`, `name="on" value="yes" checked`)
	w.WantWords(w.GetAs(coordtest.Alice, "/api/v1/definitions/my-code/schema").Text(), `"default":7`, `"default":false`)

	other := coordtest.JobID(w.CreateAs(coordtest.Alice, "My_Code", "ids", "1"))
	w.PostAs(coordtest.Alice, "/rest/my-code/"+other+"/parameters", http.StatusSeeOther, "ids", "https://archive.example/a")
	wantIDs(other, "", 1)
	w.WantWords(w.PostAs(coordtest.Alice, "/rest/my-code/"+other+"/parameters", http.StatusBadRequest, "ids", "2").Text(),
		"cannot be changed to a text value")

	w.alice.ok("job run", draft)
	attempt := w.TakeLeaseOf(draft)
	if got := fmt.Sprint(attempt.Parameters); got != "[{x [1.50] false} {on [yes] false} {ids [7 8] false}]" {
		t.Errorf("the site gets %s, want the values as they were sent", got)
	}
	attempt.Commit(siteapi.Facts{})
	w.WaitPhase(draft, "COMPLETED")
	w.WantWords(w.GetAs(coordtest.Alice, "/rest/my-code/"+draft+"/results/provjson").Text(), `"7 8"`)
	coordtest.CheckHas(t, browser.Open(http.StatusOK, "/jobs/"+draft), "7 8")
	w.alice.want(0, draft, "job ls", "-p", "ids=7 8")
	wantIDs(w.PostAs(coordtest.Alice, "/codes/my-code", http.StatusSeeOther, "ids.id", "9").Header.Get("Location"), "9", 0)

	w.alice.ok("sweep submit my-code --name each --each ids=1,2 --each on=yes")
	w.alice.wantCells("each", "ids", "1", "2")
	w.alice.wantCells("each", "on", "true", "true")
	testenv.WaitFor(t, "the row has a job", func() bool { return w.alice.rows("each")[1].Job != "" })
	wantIDs(w.alice.rows("each")[1].Job, "2", 0)
	w.WantWords(w.GetAs(coordtest.Alice, "/rest/my-code/"+w.alice.rows("each")[1].Job+"/parameters/on").Text(), "yes")
}
