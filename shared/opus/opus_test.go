package opus

import (
	"bytes"
	_ "embed"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/shared/definition"
	"consort/shared/schemas"
	"consort/shared/testenv"
)

//go:embed testdata/stack_vot.xml
var stack []byte

func mustImport(t *testing.T, text []byte) (*definition.Bundle, Report) {
	t.Helper()
	files, report, err := Import(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	b, err := definition.FromFiles(files)
	if err != nil {
		t.Fatalf("%v\n%s", err, files[definition.MainFile])
	}
	return b, report
}

func checkReport(t *testing.T, report Report, want ...string) {
	t.Helper()
	text := strings.Join(report, "\n")
	for _, line := range want {
		if !strings.Contains(text, line) || len(report) != len(want) {
			t.Fatalf("want %d lines, one with %q:\n%s", len(want), line, text)
		}
	}
}

func TestImport(t *testing.T) {
	b, report := mustImport(t, stack)
	checkReport(t, report, `"Stack_Frames" became "stack-frames"`, `quote = "30"`, `type = "stacking"`,
		`bins: default = "INDEF"`, "parameter phase is left out", "parameter PATH is left out",
		"result became out_result", `role = "summary"`, "note can be any text")
	d := b.Definition
	sigma := d.Parameter("sigma")
	got := []any{d.Version, d.Aliases, d.Duration.Default.String(), d.People[0].Email, sigma.Default, string(sigma.Max),
		sigma.Unit, d.Parameter("method").Options[1].Value, d.Parameter("note").Required, d.Input("flat").Required,
		d.Input("frames").ContentType, d.Main().NameFrom, d.Input("flat").URLOf("f 1")}
	want := []any{"2.1", []string{"Stack_Frames"}, "10m", "ada@obs.example", []string{"2.5"}, "9",
		"mag", "median", true, false, []string{"image/fits", "text/plain"}, "stack",
		"https://archive.example/get?id=f%201"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}

	for _, text := range []string{"", "<VOTABLE><RESOURCE/></VOTABLE>", "<!DOCTYPE x>" + string(stack)} {
		if _, _, err := Import(strings.NewReader(text)); err == nil {
			t.Errorf("%.40q was imported", text)
		}
	}
}

func TestExportAndImportAgain(t *testing.T) {
	first, _ := mustImport(t, bytes.ReplaceAll(stack, []byte("result"), []byte("summary")))
	text, _, err := Export(first)
	if err != nil {
		t.Fatal(err)
	}
	second, _ := mustImport(t, text)
	essence := func(b *definition.Bundle) []any {
		d := b.Definition
		return []any{d.Description, d.People, d.Parameters, d.Inputs[0], d.Outputs, d.Run, b.File(scriptFile)}
	}
	if diff := cmp.Diff(essence(first), essence(second)); diff != "" {
		t.Error(diff)
	}
	schemas.Validate(t, schemas.VOTable, text)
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
	checkReport(t, report, "title, resources", "max_length", "parameter key is left out", "table.bin is left out")

	again, _ := mustImport(t, text)
	cmd := exec.Command("bash", "-ec", string(again.File(scriptFile).Data))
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
		files, report, err := Import(bytes.NewReader(text))
		if err != nil {
			return
		}
		if _, err := definition.FromFiles(files); err != nil && !strings.Contains(strings.Join(report, ""), "by hand") {
			t.Errorf("the report does not have the error %v", err)
		}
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
