package scripttest

import (
	"html"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"consort/shared/shellword"
	"consort/shared/testenv"
)

var (
	storedName = regexp.MustCompile(`.{0,60}--[0-9a-f]{20}.{0,20}`)
	pageLink   = regexp.MustCompile(`href="(/(?:(?:jobs|sweeps|cite)/[^"/?#]+(?:/retry)?|codes/[^"]*--[^"]*|rest/[^"]*/provsvg))["?]`)
	unseenText = regexp.MustCompile(`\s(href|src|action|data-[a-z]+|id)="[^"]*"|<option value="[^"]*"`)
)

// onTerminal is ok on a terminal of 100 columns, where no stored name may appear.
func (u *user) onTerminal(lines string, words ...string) string {
	u.Helper()
	out := u.ok("SHELL=/bin/bash COLUMNS=100 TERM=xterm "+shellword.Join([]string{"script", "-qec", "set -e; " + lines, "/dev/null"}), words...)
	if found := storedName.FindAllString(out, -1); found != nil {
		u.Errorf("want no stored names on a terminal, got %q", found)
	}
	return out
}

// readPages returns the pages with these paths, and the pages of jobs, sweeps and scripts to which their links lead.
func (u *user) readPages(paths ...string) map[string]string {
	server := u.ok("echo $CONSORT_SERVER")
	// While this process serves another account in a parallel test, consort dev takes it for a proxy.
	token := u.ok("cat ~/.local/state/consort/dev/coordinator/owner-token")
	pages := map[string]string{}
	for i := 0; i < len(paths); i++ {
		if pages[paths[i]] != "" {
			continue
		}
		request, err := http.NewRequestWithContext(u.Context(), http.MethodGet, server+paths[i], nil)
		if err != nil {
			u.Fatal(err)
		}
		request.Header.Set("Authorization", "Bearer "+token)
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			u.Fatal(err)
		}
		text, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		if err != nil || answer.StatusCode != http.StatusOK {
			u.Fatalf("%s: %s, %v; want a page\n%s", paths[i], answer.Status, err, text)
		}

		pages[paths[i]] = string(text)
		for _, link := range pageLink.FindAllStringSubmatch(string(text), -1) {
			paths = append(paths, html.UnescapeString(link[1]))
		}
	}
	return pages
}

func TestScriptsAreShownByTheirFiles(t *testing.T) {
	testenv.Need(t, "script")
	u := atDev(t)
	u.ok(`echo 'echo one > fig3.txt; test "$1" != 2' > fit.sh; echo 'cat "$1" > plot.txt' > plot.sh; echo true > fit.bash`)
	run := func(command string) string {
		u.Helper()
		u.onTerminal("consort run " + command)
		return u.ok(`consort job ls --limit 1 | tail -1 | cut -d' ' -f1`)
	}
	first := run("fit.sh")
	u.ok("sed -i s/one/two/ fit.sh")
	fit := run("fit.sh '<b>'")
	other := run("bash fit.bash")
	short := strings.Fields(u.onTerminal("consort job ls --search " + fit))[8]
	plot := run("--after " + short + " plot.sh consort:" + short + "/files/fig3.txt")
	u.onTerminal(`consort run --name scan --each a=1,2 fit.sh {a} || true
		consort prov export ` + plot + ` --format rocrate --depth all --data --yes --to ../paper.zip`)

	u.onTerminal("consort job ls --definition fit.sh", "\x1b[32mCOMPLETED", "fit.sh '<b>'", "!"+fit, "!fit.bash", "!plot.sh")
	u.onTerminal("NO_COLOR=1 consort job ls --definition fit.bash", "bash fit.bash", "!fit.sh", "!\x1b")
	u.ok("consort job ls --definition $(consort job ls | awk '/bash/ {print $2}')", "DEFINITION", "fit--", fit, other)
	u.ok("consort job ls --search fig3.txt", first)
	u.ok("consort job ls --search fit.sh", first)
	u.onTerminal("consort sweep ls --definition fit.sh; consort sweep get scan", "fit.sh@4", "fit.sh '{a}'", "!No sweep")
	row := u.ok(`consort job ls -p a=1 | tail -1 | cut -d' ' -f1`)
	u.onTerminal("consort job get "+row, "fit.sh 1", "!{a}")
	u.onTerminal("consort prov show "+row, "$ fit.sh 1")
	u.ok("consort sweep ls --definition fit.bash", "No sweep")
	u.want(1, "consort definition diff fit.sh", "fit.sh@1 with fit.sh@4", "-echo one", "+echo two", "!seal", "!salt", "!folder.list",
		"!fit.sh differ")
	u.ok("consort definition diff ./fit.bash", "no version of fit.bash before")
	u.onTerminal("consort prov diff "+first+" "+short+" --all || true", "./fit.sh")
	u.onTerminal("consort usage --by code --code plot.sh", "plot.sh", "!fit")
	u.onTerminal("consort prov show sweep:scan", "$ fit.sh", "code: fit.sh 4")
	if tree := u.onTerminal("consort prov show "+plot, "fit.sh 2"); !strings.HasPrefix(tree, "$ plot.sh consort:") {
		t.Error("want the command at the start of prov show")
	}

	u.onTerminal("cd ..; consort reproduce --yes --site local paper.zip; consort sweep ls", "re-paper-",
		"re-fit.sh@1", "job of fit.sh")
	u.ok("consort sweep ls --definition fit.sh@1", "No sweep")
	u.ok("consort job ls --definition fit.sh@1", first, "!re-fit")
	u.ok("consort job ls --definition re-fit.sh@1", "re-fit", "!"+first)
	u.ok("cd ..; mv paper.zip moved.zip; consort reproduce --yes --site local moved.zip", "from an earlier command. To start from scratch", "!re-moved")
	u.onTerminal(`J=` + short + `; for words in "job ls" "job get $J" "job why $J" "job logs $J" "job wait $J" "job results ls $J" \
		"prov lineage $J --forth" "prov verify $J" "prov cite $J" "prov footprint $J" "sweep table scan" \
		"definition show fit.sh" "definition advice fit.sh" usage "usage --by code" "job rm --dry-run $J"; do consort $words; done
		for words in status "job submit --like $J -p b=1" "sweep retry scan -p b=1" "sweep results get scan nothing" \
		"run plot.sh sweep:scan/nothing" "prov retract $J/files --reason bad --yes"; do consort $words || true; done`)

	pages := u.readPages("/", "/jobs", "/jobs?definition=fit.bash", "/account", "/usage?by=code", "/codes/fit.sh",
		"/jobs/confirm?do=delete&job="+fit, "/usage/footprint?job="+plot)
	for path, page := range pages {
		if found := storedName.FindAllString(unseenText.ReplaceAllString(page, ""), 3); found != nil {
			t.Errorf("%s: want no stored names, got %q", path, found)
		}
		for _, text := range []string{"with changes", "Change values", "Version of the code", "Count the jobs", "&#39;<b>"} {
			if strings.Contains(page, text) {
				t.Errorf("%s: want no %q", path, text)
			}
		}
		if strings.HasSuffix(path, fit+"/provsvg") && !strings.Contains(page, ">fit.sh<") {
			t.Errorf("%s: want a node fit.sh", path)
		}
	}
	if list := pages["/jobs?definition=fit.bash"]; !strings.Contains(list, other) || strings.Contains(list, "/sweeps/") {
		t.Error("want only the job of fit.bash in the filtered list")
	}
	if !strings.Contains(pages["/sweeps/scan"], "<code>fit.sh ") {
		t.Error("want the command on the page of the sweep")
	}
}

func TestScriptsOfTwoProjects(t *testing.T) {
	u := atDev(t)
	u.ok(`mkdir ../q; echo 'echo %PDF-1.4 one > f.pdf' > fit.sh; consort run fit.sh`)
	u.ok(`cd ../q; cat > fit.sh <<'END'
printf '%-8s= %20s%50s' SIMPLE T '' BITPIX 8 '' NAXIS 2 '' NAXIS1 2 '' NAXIS2 2 '' > m.fits
printf '%-2480s%-2880s' END abcd >> m.fits
END
consort run --label map fit.sh other`)
	const lastJob = `consort job ls --limit 1 | tail -1 | cut -d' ' -f1`
	image := u.ok(lastJob)
	u.ok("consort definition diff fit.sh", "This project has no version of fit.sh before version 1", "!differs")

	u.ok(`echo 'echo %PDF-1.4 two > f.pdf' > fit.sh; consort run --name scan --each a=7 fit.sh {a}`)
	row := u.ok(lastJob)
	u.want(1, "consort definition diff fit.sh", "fit.sh@1 with fit.sh@3", "+echo %PDF-1.4 two", "!printf", "!ed25519")
	u.want(1, "cd ..; consort definition diff fit.sh", "other projects", "fit.sh@2 with fit.sh@3")
	u.ok("consort definition show fit.sh", "COMMAND", "fit.sh other")
	u.ok("consort job get "+row, "fit.sh '{a}'")
	u.ok("consort job ls -o json", "fit.sh 7")

	pages := u.readPages("/jobs", "/jobs/"+row)
	for path, texts := range map[string][]string{
		"/jobs":          {">fit.sh other<", ">fit.sh '{a}'<"},
		"/jobs/" + row:   {">fit.sh 7<", "#toolbar=0&navpanes=0&view=Fit"},
		"/jobs/" + image: {"The figure m.fits"},
	} {
		for _, want := range texts {
			if !strings.Contains(html.UnescapeString(pages[path]), want) {
				t.Errorf("%s: want %q", path, want)
			}
		}
	}
}
