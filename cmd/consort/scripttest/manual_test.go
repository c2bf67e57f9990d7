package scripttest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"consort/shared/testenv"
)

var (
	// shownBlock matches a file after "<!-- file: PATH -->", or a console block.
	shownBlock = regexp.MustCompile("(?m)^(?:<!-- file: (.*) -->\n```\\w*|```console)\n((?s:.*?))^```$")
	// inOutput gives the placeholders in a shown output their meaning.
	inOutput = strings.NewReplacer("…\n", `(.*\n)*`, "…", ".*", "JOB", `j\w+`)
)

// followPage writes the files that a page of the manual shows, runs its console blocks, and compares their output.
func (u *user) followPage(page string) {
	u.Helper()
	text, err := os.ReadFile(testenv.RepositoryPath(page))
	if err != nil {
		u.Fatal(err)
	}

	var commands, want string
	for _, m := range shownBlock.FindAllStringSubmatch(string(text), -1) {
		if m[1] != "" {
			file := "~/study/work/" + m[1]
			commands += "mkdir -p " + filepath.Dir(file) + "; cat >" + file + " <<'END'\n" + m[2] + "END\n"
			continue
		}
		for line := range strings.Lines(m[2]) {
			if command, isCommand := strings.CutPrefix(line, "$ "); isCommand {
				commands += "echo '$'\n" + command
				line = "$\n"
			}
			want += line
		}
	}

	got := u.ok(commands) + "\n"
	if !regexp.MustCompile("^" + inOutput.Replace(regexp.QuoteMeta(want)) + "$").MatchString(got) {
		u.Errorf("the commands of %s have printed\n%s\nwant\n%s", page, got, want)
	}
}

func TestPageAboutScripts(t *testing.T) {
	testenv.Need(t, "git", "/usr/bin/python3")
	atDev(t).followPage("docs/users/scripts.md")
}

func TestTutorial(t *testing.T) {
	testenv.Need(t, "git", "/usr/bin/python3", "bwrap")
	python := testenv.Python(t)
	u := atDev(t)
	u.followPage("docs/tutorial.md")

	u.ok(python + ` -c 'from rocrate.rocrate import ROCrate
crate = ROCrate("scan.crate.zip")
crate.write_zip("saved.zip")
crate.keywords = ["variable stars"]
crate.write_zip("edited.zip")'`)
	u.ok("consort reproduce --check saved.zip", "is consistent", "!ro-crate-metadata.json")
	u.ok("consort reproduce --yes edited.zip", `the property "keywords"`, "(1 in all)", "scan.svg: identical")
}

func TestPageAboutPipelines(t *testing.T) {
	testenv.Need(t, "make", "/usr/bin/python3")
	snakemake := `BASH_FUNC_snakemake%%=() { ` + testenv.PythonProgram(t, "snakemake") + ` "$@"; }`
	atDev(t, snakemake).followPage("docs/users/chains.md")
}
