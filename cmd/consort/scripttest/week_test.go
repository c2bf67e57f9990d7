package scripttest

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var updatesWeek = flag.Bool("update", false, "write testdata/week.txt anew")

var (
	idOfJob = regexp.MustCompile(`\bj0[0-9a-z]{7,}`)
	amounts = regexp.MustCompile(`about [\d.]+ kB|[\d.]+ core hours`)
	digests = regexp.MustCompile(`\([0-9a-f]{12}\)`)
	// A busy machine can make a job wait, and the outputs older.
	ages        = regexp.MustCompile(`  +(WHEN|now|\d+ min)  +`)
	waitingLine = regexp.MustCompile(`(?m)^Job JOB waits: .*\n`)
)

// TestWeek runs the lines of week.txt that begin with "$ ", and compares all that they print with the rest of that file.
func TestWeek(t *testing.T) {
	const file = "testdata/week.txt"
	u := atDev(t)
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	var got strings.Builder
	for line := range strings.Lines(string(want)) {
		command, isCommand := strings.CutPrefix(line, "$ ")
		if isCommand || line == "\n" || strings.HasPrefix(line, "# ") {
			got.WriteString(line)
		}
		if isCommand {
			got.WriteString(u.transcriptOf(command))
		}
	}

	if *updatesWeek {
		err = os.WriteFile(file, []byte(got.String()), 0o644)
	} else if diff := cmp.Diff(ages.ReplaceAllString(string(want), " "), ages.ReplaceAllString(got.String(), " ")); diff != "" {
		t.Errorf("the output differs from %s (-want +got); if that is intended, add -update:\n%s", file, diff)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// transcriptOf returns the output of a command without empty lines, and a status other than 0.
func (u *user) transcriptOf(command string) (text string) {
	out := u.ok("exec 2>&1; set +e; " + command + `s=$?; [ $s = 0 ] || echo "[status $s]"`)
	out = strings.ReplaceAll(idOfJob.ReplaceAllString(out, "JOB"), u.home, "~")
	out = digests.ReplaceAllString(amounts.ReplaceAllString(out, "AMOUNT"), "(DIGEST)")
	for line := range strings.Lines(waitingLine.ReplaceAllString(out+"\n", "")) {
		if line != "\n" {
			text += line
		}
	}
	return text
}

func TestFailureOnTerminal(t *testing.T) {
	u := atDev(t)
	u.ok(`git init -q ..; mkdir ../lib; echo 'def fit(): 1/0' >../lib/model.py; git add ..
		echo 'import sys; sys.path[:0] = ["../lib"]; import model; model.fit()' >fit.py`)
	u.onTerminal("! consort run fit.py", `File "fit.py", line 1`, `File "../lib/model.py", line 1`, "!_/_/_")
	u.want(1, "consort run fit.py", "/_/_/_/")

	u.ok(`mkdir ~/plain; cd ~/plain; echo 'import no_such_module' >fit.py`)
	u.onTerminal("cd ~/plain; ! consort run fit.py", `File "fit.py", line 1`, "--packages current")
}

func TestFailureNamesDeletedOutput(t *testing.T) {
	u := atDev(t)
	u.ok("consort run sh -c 'echo 1 >a'; consort run sh -c 'cat a >b'; rm a")
	u.want(1, "consort run sh -c 'cat a >b'", "The job did not get a, which an earlier job wrote", "sh -c 'echo 1 >a'")
}

func TestCrateOfUnbuiltEdit(t *testing.T) {
	u := atDev(t)
	u.ok(`echo 1 | tee i p; printf 'o: i\n\tcat i p >o\n' >Makefile; consort run make; echo 2 >p; consort run make`)
	u.ok("consort crate o", "consort status")
}

func TestOptionsOfProject(t *testing.T) {
	u := atDev(t)
	u.ok(`git init -q ..; mkdir ../data ../cal; echo 1 | tee ../data/a ../data/b.tmp ../cal/c; printf 'data\ncal\n' >../.gitignore
		printf '[run]\nwith = ["data"]\nwithout = ["*.tmp", "*.bak"]\nmemory = "300MiB"\nduration = "5m"\nno_ignored = true\n' >../consort.toml`)
	u.ok("consort run --duration 7m --with ../cal sh -c 'cd ..; echo */*'", "cal/c data/a", "!b.tmp", "300 MiB", "limit of 7 m", "!Warning")
	u.ok("consort run --dry-run --duration 7m true", "with: ../data (from ../consort.toml)", "duration: 7m (from the command line)",
		"duration: 5m (in ../consort.toml, but overridden")
	u.ok(`consort run -q -p resource_memory=200MiB sh -c 'echo $CONSORT_MEMORY_MB'`, "200")
	u.ok(`consort run -q --name m --each resource_memory=100MiB sh -c 'echo $CONSORT_MEMORY_MB >mb'; cat m/*/mb`, "100")

	u.ok(`printf '#!/bin/sh\n#SBATCH -t 3\ncd ..; ls data/\n' >job; consort run --no-ignored job`, "2 GiB", "!\na")

	u.ok(`consort run -q --fetch ../consort.toml --fetch consort.toml sh -c 'echo x | tee consort.toml >../consort.toml' && exit 1
		[ ! -e consort.toml ]; grep memory ../consort.toml`, "no job may write the options", "!--fetch")
	u.want(125, `ln -s ~/.config ../data/link; consort run true`, "../data/link leads out of the project")
}
