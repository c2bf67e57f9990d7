package opus

import (
	"bytes"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/schemas"
	"consort/shared/testenv"
)

//go:embed testdata/stack_vot.xml
var stack []byte

func mustImport(t *testing.T, text []byte) (*definition.Bundle, Report) {
	t.Helper()
	return mustConvert(t, text, Options{})
}

func mustConvert(t *testing.T, text []byte, o Options) (*definition.Bundle, Report) {
	t.Helper()
	code, err := Convert(text, o)
	if err != nil {
		t.Fatal(err)
	}
	if code.Bundle == nil {
		t.Fatalf("%q\n%s", code.Report, code.Files[definition.MainFile])
	}
	return code.Bundle, code.Report
}

// description returns a job description with the elements of its RESOURCE.
func description(elements string) []byte {
	return []byte(`<VOTABLE><RESOURCE name="my_code" utype="` + descriptionType + `"><PARAM name="script" value="true"/>` +
		elements + `</RESOURCE></VOTABLE>`)
}

// checkReport checks that a report has one line for each text, in this order.
func checkReport(t *testing.T, report Report, want ...string) {
	t.Helper()
	for i := range max(len(report), len(want)) {
		if len(report) != len(want) || !strings.Contains(report[i], want[i]) {
			t.Fatalf("want lines with %q:\n%s", want, strings.Join(report, "\n"))
		}
	}
}

func TestImport(t *testing.T) {
	b, report := mustImport(t, stack)
	checkReport(t, report, "parameter PATH is left out", "parameter bins became a string", "phase is renamed to phase_",
		"result is renamed to result_")
	d := b.Definition
	sigma := d.Parameter("sigma")
	got := []any{d.Name, d.Version, d.Aliases, d.Subtype, d.People[0].Email, sigma.Default, string(sigma.Max), sigma.Unit,
		sigma.Group, d.Parameter("bins").Group, d.Parameter("method").Options[1].Value, d.Parameter("note").Default,
		d.Input("frames").ContentType, d.Main().NameFrom, d.Input("flat").URLOf("f 1")}
	want := []any{"stack-frames", "2.1", []string{"Stack_Frames"}, "stacking", "ada@obs.example", []string{"2.5"}, "9", "mag",
		"required", "advanced", "median", []string{""},
		[]string{"image/fits", "text/plain"}, "stack", "https://archive.example/get?id=f%201"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}

	for _, text := range []string{"", "<VOTABLE><RESOURCE/></VOTABLE>", "<!DOCTYPE x>" + string(stack)} {
		if _, err := Convert([]byte(text), Options{}); err == nil {
			t.Errorf("%.40q was imported", text)
		}
	}
}

func TestDefaultsThatOPUSDidNotCheck(t *testing.T) {
	b, report := mustImport(t, description(`<GROUP name="InputParams">
<PARAM name="low" datatype="int" value="-1"><VALUES><MIN value="0"/><MAX value="x"/></VALUES></PARAM>
<PARAM name="mode" value="c"><VALUES><OPTION value="a"/><OPTION value="a"/></VALUES></PARAM>
<PARAM name="step" datatype="double" value="1.0"><VALUES><OPTION value="1"/><OPTION value="2"/></VALUES></PARAM>
<PARAM name="erg" datatype="float" value="1e50"/><PARAM name="bins" datatype="short" value="INDEF"/></GROUP>`))
	checkReport(t, report, "min was changed to -1", "bins became a string", `max = "x" is left out`)
	values, problems := b.Definition.Check(nil, true)
	want := map[string][]string{"low": {"-1"}, "mode": {"c"}, "step": {"1.0"}, "erg": {"1e50"}, "bins": {"INDEF"}}
	if diff := cmp.Diff(want, values.Map()); diff != "" || problems != nil {
		t.Error(diff, problems)
	}
	if _, problems := b.Definition.Check(want, true); problems != nil {
		t.Errorf("a form cannot send the defaults: %v", problems)
	}
	for name, wrong := range map[string]string{"low": "-2", "mode": "b", "step": "3", "erg": "x", "bins": "1.5"} {
		if _, problems := b.Definition.Check(map[string][]string{name: {wrong}}, true); problems == nil {
			t.Errorf("%s=%s is accepted", name, wrong)
		}
	}
}

func TestTimeAndResources(t *testing.T) {
	for _, c := range []struct {
		seconds string
		Options
		want   string
		report []string
	}{
		{"600", Options{}, "10m 1d", nil},
		{"0", Options{}, "1d 1d", nil},
		{"172800", Options{}, "2d 2d", nil},
		{"", Options{}, "2m 1d", nil},
		{"", Options{DefaultDuration: time.Minute}, "1m 1d", nil},
		{"0", Options{MaxDuration: time.Hour}, "1h 1h", nil},
		{"7200", Options{MaxDuration: time.Hour}, "1h 1h", []string{"jobs are stopped after 1h"}},
		{"long", Options{}, "2m 1d", []string{"not a number of seconds"}},
	} {
		b, report := mustConvert(t, description(`<PARAM name="executionDuration" value="`+c.seconds+`"/>`), c.Options)
		checkReport(t, report, c.report...)
		if got := fmt.Sprint(b.Definition.Duration.Default, " ", b.Definition.Duration.Max); got != c.want {
			t.Errorf("%q with %+v: the default and maximum are %s, want %s", c.seconds, c.Options, got, c.want)
		}
	}

	b, _ := mustConvert(t, description(""), Options{Memory: 500 * config.MiB, Cores: 16})
	usual, _ := b.Definition.Resources(nil)
	asked, problems := b.Definition.Resources(map[string][]string{
		"resource_nodes": {"2"}, "resource_cores": {"4"}, "resource_memory": {"64 GiB"},
	})
	if usual.Cores != 16 || usual.MemoryBytes != 500<<20 || usual.Nodes != 1 || asked.Tasks != 2 || problems != nil {
		t.Errorf("the defaults are %+v; a user gets %+v, %v", usual, asked, problems)
	}
}

func TestParseMemory(t *testing.T) {
	for text, want := range map[string]config.Size{
		"1gb": config.GiB, "500mb": 500 * config.MiB, "4G": 4 * config.GiB, "2000": 2000 * config.MiB, "": 0, "-1g": 0, "1xb": 0,
	} {
		if got, err := ParseMemory(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
}

func TestNames(t *testing.T) {
	b, _ := mustImport(t, description(`<GROUP name="InputParams"><PARAM name="T"/><PARAM name="t"/><PARAM name="t_"/>
<PARAM name="runId"/><PARAM name="_n"/><PARAM name="resource_x"/><PARAM name="a-b"/></GROUP>
<GROUP name="Generated"><GROUP name="stdout"/><GROUP name="provenance"/></GROUP>`))
	d := b.Definition
	for old, want := range map[string]string{
		"T": "T", "t": "t__", "t_": "t_", "runId": "runId_", "_n": "x__n", "resource_x": "x_resource_x", "a-b": "a_b", "t__": "",
	} {
		if got, ok := Field(d, old); got != want || ok && OldField(d, got) != old {
			t.Errorf("the field %s is %q, which was %q; want %q", old, got, OldField(d, got), want)
		}
	}
	for old, want := range map[string]string{"stdout": "stdout_", "provenance": "x_provenance", "stdout_": ""} {
		if got, ok := Result(d, old); got != want || ok && OldResult(d, got) != old {
			t.Errorf("the result %s is %q, want %q", old, got, want)
		}
	}
	for old, want := range map[string]string{"CountLines": "countlines", "3D__fit_": "x-3d-fit", "_": "x"} {
		if got := DefinitionName(old); got != want {
			t.Errorf("the code %s is %q, want %q", old, got, want)
		}
	}
}

func TestReportReadsTheScript(t *testing.T) {
	_, report := mustConvert(t, description(`<PARAM name="quote" value="5"/>
<GROUP name="InputParams"><PARAM name="text" value="$HOME/a"/><PARAM name="n" value="https://a.example/b"/>
<PARAM name="phase"/></GROUP>`), Options{Script: []byte(`
# don't read $comment
echo "it's $obs_ids" '$quoted' \$escaped ${#text} ${JOBNAME:-none} $((n + offset)) $phase $wd $JOBID $HOME $1
own=1; for file in *; do read -r a b <$file; echo $own$a$b $SLURM_NTASKS; done
cat <<'END'
$literal
END
cat <<END
it's $in_document, key=$key
END
job_event ERROR "$last"`)})
	checkReport(t, report, "unset variables: JOBNAME, in_document, key, last, obs_ids, offset;", "not expanded", "treats it as text",
		"job_event", "phase is renamed to phase_", "parameter n can be any text")
}

func TestReportNamesFoldersThatAreEmptyHere(t *testing.T) {
	for script, want := range map[string]string{
		"source ~/.bashrc": "home directory", `PATH="$HOME"/conda/bin:$PATH`: "home directory", "cat $jd/parameters.sh": "$jd",
	} {
		_, report := mustConvert(t, description(""), Options{Script: []byte(script)})
		if !strings.Contains(strings.Join(report, "\n"), want) {
			t.Errorf("%s: %q; want a note on %s", script, report, want)
		}
	}
}

func TestErrorsRemain(t *testing.T) {
	code, err := Convert(description(`<GROUP name="Generated"><GROUP name="out"><PARAM name="default" value="/data/out"/>
</GROUP></GROUP>`), Options{})
	if err != nil || code.Bundle != nil {
		t.Fatalf("%v, %v; want files without a bundle", code, err)
	}
	checkReport(t, code.Report, "correct this by hand")
}

func TestFirstLayout(t *testing.T) {
	b, _ := mustImport(t, description(`<GROUP name="Used"><PARAM name="in" value="7"><LINK href="https://a.example/$ID/$ID.fits"/>
</PARAM></GROUP><GROUP name="Generated"><PARAM name="out" value="./a.txt" xtype="text/plain"/></GROUP>`))
	if in, out := b.Definition.Input("in"), b.Definition.Main(); in.URLOf(in.Default) != "https://a.example/7/7.fits" ||
		out.File != "a.txt" || out.ContentType != "text/plain" {
		t.Errorf("got %+v and %+v, want the address, the file and its type", in, out)
	}
}

func TestExportAndImportAgain(t *testing.T) {
	first, _ := mustImport(t, stack)
	if text, report, err := Export(first); err != nil || report != nil || !bytes.Equal(text, stack) {
		t.Fatalf("want the original: %v, %v\n%s", err, report, text)
	}

	for _, name := range []string{ScriptFile, definition.MainFile, DescriptionFile} {
		files := first.Contents()
		files[name] = append([]byte("# <edited\n"), files[name]...)
		edited, err := definition.FromFiles(files)
		if err != nil {
			t.Fatal(err)
		}
		text, _, err := Export(edited)
		if err != nil || bytes.Equal(text, stack) {
			t.Fatalf("%v; want a new description after a change of %s", err, name)
		}
		second, _ := mustImport(t, text)
		essence := func(b *definition.Bundle) []any {
			d := b.Definition
			return []any{d.Description, d.People, d.Parameters[:3], d.Inputs, d.Outputs, d.Run, b.File(ScriptFile),
				d.Opus.Name, d.Opus.Fields, d.Opus.Results}
		}
		if diff := cmp.Diff(essence(edited), essence(second)); diff != "" {
			t.Error(diff)
		}
		schemas.Validate(t, schemas.VOTable, text)
	}
}

func TestDescribe(t *testing.T) {
	b, _ := mustConvert(t, stack, Options{OldName: "Stack", Script: []byte("echo new\r\n")})
	d, err := Describe(b)
	if err != nil {
		t.Fatal(err)
	}
	got := []any{d.Attributes["name"], d.Attributes["script"], d.Attributes["quote"], d.Parameters[0], d.Parameters[7].Name,
		d.Parameters[3].Attributes["datatype"], d.Used[1].Attributes["url"], d.Generated[0].Attributes["default"]}
	want := []any{"Stack", "echo new\n", "30", Entry{"sigma", map[string]string{
		"datatype": "xs:double", "required": "true", "default": "2.5", "unit": "mag", "ucd": "stat.stdev", "utype": "",
		"annotation": "Limit", "min": "1", "max": "9", "options": "",
	}}, "phase", "xs:integer", "https://archive.example/get?id=$ID", "stack.txt"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestExportedScriptRuns(t *testing.T) {
	testenv.Need(t, "bash")
	b, err := definition.FromFiles(map[string][]byte{
		"bin/show.sh": []byte(`printf '[%s]' "$@" "$N"; cat`), "table.bin": {0},
		definition.MainFile: []byte(`format = 1
name = "show"
version = "1"
title = "Show"
files = ["bin/show.sh", "table.bin"]
resources = { cores = 3 }
parameter = [{ name = "text", max_length = 9 }, { name = "unset", required = false }, { name = "key", secret = true },
  { name = "on", type = "boolean" }, { name = "off", type = "boolean" }]
input = [{ name = "data" }]
output = [{ name = "out", main = true, file = "out" }]
[run]
script = "bin/show.sh"
stdin = "{input.data}"
environment = { N = "{resource.cores}" }
command = ["sh", "{script}", "it's={param.text}", ["-u", "{param.unset}"], { when = "on", arguments = ["--on"] },
  { when = "off", arguments = ["--off"] }]`)})
	if err != nil {
		t.Fatal(err)
	}
	text, report, err := Export(b)
	if err != nil {
		t.Fatal(err)
	}
	checkReport(t, report, "title, resources", "max_length", "table.bin is left out", "parameter key is left out")

	again, _ := mustImport(t, text)
	cmd := exec.Command("bash", "-ec", string(again.File(ScriptFile).Data))
	cmd.Dir, cmd.Env = t.TempDir(), []string{"PATH=/usr/bin:/bin", "text=a $(id)", "on=true", "off=false", "data=mine"}
	if err := os.WriteFile(filepath.Join(cmd.Dir, "mine"), []byte("input"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "[it's=a $(id)][--on][3]input" {
		t.Errorf("%s: %v", out, err)
	}
}

func FuzzImport(f *testing.F) {
	f.Add(stack)
	f.Add(bytes.ReplaceAll(stack, []byte(`"multiplicity" value="*"`), []byte(`"multiplicity" value="some"`)))
	f.Fuzz(func(t *testing.T, text []byte) {
		testenv.CheckAllocations(t, 8<<20+5000*len(text), func() {
			code, err := Convert(text, Options{})
			if err == nil && code.Bundle == nil && !strings.Contains(code.Report[0], "by hand") {
				t.Errorf("the report does not begin with the error: %q", code.Report)
			}
		})
	})
}

func TestImportKeepsLettersAndDigits(t *testing.T) {
	b, _ := mustImport(t, []byte(`<?xml version="1.0" encoding="ISO-8859-1"?><VOTABLE>
<RESOURCE name="stars" utype="`+descriptionType+`"><DESCRIPTION>`+"\xe9toile"+`</DESCRIPTION>
<GROUP name="InputParams"><PARAM name="mjd" datatype="float" value="59000.123456"/></GROUP>
<GROUP name="Generated"><GROUP name="out"><PARAM name="default" value="out.txt"/></GROUP></GROUP>
</RESOURCE></VOTABLE>`))
	if d := b.Definition; !strings.Contains(d.Title+d.Description, "étoile") || d.Parameters[0].Default[0] != "59000.123456" {
		t.Errorf("got %+v, want étoile and all digits", d)
	}
}
