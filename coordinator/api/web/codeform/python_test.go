package codeform_test

import (
	"fmt"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

const python = "/usr/bin/python3" // Debian's, which has the packages python3-*

func needPython(t *testing.T) {
	t.Helper()
	testenv.Need(t, python)
	if exec.Command(python, "-c", "import requests").Run() != nil {
		testenv.Skip(t, "needs python3-requests")
	}
}

// programEnvironment returns the environment of alice, who has the Python client.
func programEnvironment(t *testing.T) []string {
	return append(os.Environ(), "CONSORT_TOKEN="+coordtest.Alice, "MY_PASSWORD=hush", "XDG_CONFIG_HOME="+t.TempDir(),
		"PYTHONPATH="+testenv.RepositoryPath("shared/python/src"), "no_proxy=*")
}

func runPython(t *testing.T, dir, program string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), python, "-c", program)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, programEnvironment(t), t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, program)
	}
	return strings.TrimSpace(string(out))
}

// pythonOf returns the Python program of a page without its wait, because no site runs the jobs.
func pythonOf(t *testing.T, page string) string {
	t.Helper()
	m := regexp.MustCompile(`(?s)<pre tabindex="0">(# pip install .*?)</pre>`).FindStringSubmatch(page)
	if m == nil {
		t.Fatalf("no Python program in %s", page)
	}
	return strings.NewReplacer("job.wait()\n", "", "sweep.table()", "sweep.id").Replace(html.UnescapeString(m[1]))
}

func TestPythonOfASweep(t *testing.T) {
	needPython(t)
	b := newBrowser(t, coordtest.New(t, withEverything)).Login(coordtest.Alice)
	dir := t.TempDir()
	for _, name := range []string{"night-1.fits", "night-2.fits"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	page := b.sendForm(form, nights, "form.name", "scan", "count", "3", "tables.url", "https://example.org/t.vot",
		"password", "hush", "ratio.vary", "on", "ratio.how", "range", "ratio.first", "0.2", "ratio.last", "3.2",
		"ratio.count", "5", "ratio.steps", "log", "text.vary", "on", "text.list", "a, b\r\n007\r\n", "PHASE", "RUN").Text()

	var s userapi.Sweep
	b.JSON(coordtest.Alice, "/sweeps/"+runPython(t, dir, pythonOf(t, page)), &s)
	if s.Name != "scan" || s.Counts.Rows != 20 {
		t.Errorf("got the sweep %s with %d rows, want scan with 20", s.Name, s.Counts.Rows)
	}
}

// TestPythonWithReservedNames has a parameter for each name that Python or the client uses itself, and values that
// look like Python's numbers and booleans.
func TestPythonWithReservedNames(t *testing.T) {
	needPython(t)
	names := strings.Fields(runPython(t, "", "import keyword, consort._describe as d; "+
		"print(*{*keyword.kwlist, *d.OWN_ARGUMENTS} - {'reuse'}, 'self')")) // a definition cannot have "reuse"
	texts := []string{"1.50", "007", "-0", "0.00001", "1e3", "12345678901234567.5", "true", "True", "-1.25", "0.0001"}
	source := "format = 2\nname = 'odd'\nversion = '1'\ntitle = 'Odd'\nrun.command = ['/bin/true']\n" +
		"[[output]]\nname = 'out'\nmain = true\nfile = 'out'\ncontent_type = 'text/plain'\n"
	var pairs []string
	for i, name := range names {
		source += fmt.Sprintf("[[parameter]]\nname = %q\ntype = 'string'\n", name)
		pairs = append(pairs, name, texts[i%len(texts)])
	}
	n := coordtest.New(t, func(c *coordinator.Config) {
		files := fstest.MapFS{"odd/definition.toml": {Data: []byte(source)}}
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "odd", FS: files})
	})

	page := newBrowser(t, n).Login(coordtest.Alice).Send(coordtest.Form("/codes/odd/preview", pairs...)).Text()
	got := values(n.View(runPython(t, "", pythonOf(t, page))))
	for i, name := range names {
		if want := texts[i%len(texts)]; got[name] != want {
			t.Errorf("%s: got %q, want %q", name, got[name], want)
		}
	}
}

func TestLinkCannotChooseAFileForThePrograms(t *testing.T) {
	b := newBrowser(t, coordtest.New(t, withEverything)).Login(coordtest.Alice)
	programs := regexp.MustCompile(`(?s)<pre tabindex="0">.*?</pre>`)
	for query, isShown := range map[string]bool{
		"image=~/private.txt": false, "image=@private.txt": false, "image.file=private.txt": false,
		"image.ref=private.txt": false, "image.sweep=@private.txt": false,
		"tables=private.txt&tables=private.txt&tables.vary=on":   false,
		"tables=@private.txt&tables=@private.txt&tables.vary=on": false,
		"tables=https%3A//example.org/private.txt":               true,
	} {
		got := strings.Join(programs.FindAllString(b.Open(200, form+"?"+query), -1), "\n")
		if got == "" || strings.Contains(got, "private") != isShown {
			t.Errorf("%s: the programs must have the text: %v; got\n%s", query, isShown, got)
		}
	}
}
