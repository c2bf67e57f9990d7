package main

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// TestInstall installs the last commit from a clone, deletes the clone, and finds the sunspot cycle in empty folders.
func TestInstall(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "git", "make")
	needReadmeClients(t)
	if _, err := os.Stat(testenv.RepositoryPath(".git")); err != nil {
		testenv.Skip(t, "needs a clone of the repository")
	}
	home := t.TempDir()
	bin := filepath.Join(home, ".local", "bin")
	install(t, home, "my programs")

	if out, err := exec.Command(filepath.Join(bin, "consort-agent"), "version").Output(); err != nil {
		t.Errorf("the installed agent: %v: %s", err, out)
	}
	inPath := []string{"HOME=" + home, "PATH=" + bin + ":/usr/bin:/bin", "PIP_NO_INDEX=1"}
	t.Run("README", func(t *testing.T) {
		testenv.Soak(t) // TestReadmeWorks runs the same commands with the programs of the tests
		url, _ := startInstalled(t, filepath.Join(bin, "consort"), inPath)
		steps := snippets(t, readPage(t, "README.md"))
		var blocks []string
		for _, s := range steps {
			blocks = append(blocks, strings.ReplaceAll(s.text, "http://127.0.0.1:8080", url))
		}
		startShell(t, t.TempDir(), append(inPath, "CONSORT_SERVER="+url), "sh", "-u").run(t, blocks, steps)
	})
	t.Run("printed commands", func(t *testing.T) {
		runPrintedCommands(t, filepath.Join(bin, "consort"), inPath, "  consort examples\n")
	})
	t.Run("printed commands outside PATH", func(t *testing.T) {
		program := filepath.Join(home, "my programs", "bin", "consort")
		runPrintedCommands(t, program, []string{"HOME=" + home, "PATH=/usr/bin:/bin"}, "  '"+program+"' examples\n")
	})
}

// install installs to the default place in a home folder, and to another folder there. It keeps GOFLAGS, so that Go
// finds the compiled packages of the tests in its cache.
func install(t *testing.T, home, other string) {
	const script = `
		eval "$(go env | grep -E '^(GOCACHE|GOMODCACHE|GOENV)=' | sed 's/^/export /')"
		unset MAKEFLAGS CGO_ENABLED PREFIX DESTDIR
		git clone -q "file://$1" "the source"
		HOME=$2 make -C "the source" install
		HOME=$2 make -C "the source" install PREFIX="~/$3"
		rm -rf "the source"`
	cmd := exec.Command("sh", "-ec", script, "sh", testenv.RepositoryPath("."), home, other)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("install: %v\n%s", err, out)
	}
}

// startInstalled starts "consort dev" in an empty folder. It returns its address, and what it printed for people.
func startInstalled(t *testing.T, program string, env []string) (url, text string) {
	cmd := exec.Command(program, "dev", "--http", "127.0.0.1:0", "--sftp", "127.0.0.1:0")
	cmd.Dir, cmd.Env = t.TempDir(), append([]string{"XDG_STATE_HOME=" + t.TempDir()}, env...)
	out, err := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	if err := errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { (&devServer{cmd: cmd}).interrupt(t) })

	for lines := bufio.NewScanner(out); lines.Scan(); text += lines.Text() + "\n" {
		if m := readyPattern.FindStringSubmatch(lines.Text()); m != nil {
			go func() { _, _ = io.Copy(io.Discard, out) }() // until the program ends
			return m[1], text
		}
	}
	t.Fatalf("consort dev ended before it was ready:\n%s", text)
	return "", ""
}

// runPrintedCommands runs the indented lines that "consort dev" prints. first is the command that they begin with.
func runPrintedCommands(t *testing.T, program string, env []string, first string) {
	_, text := startInstalled(t, program, env)
	commands := strings.Join(regexp.MustCompile(`(?m)^  .*\n`).FindAllString(text, -1), "")
	if !strings.HasPrefix(commands, first) {
		t.Fatalf("consort dev printed\n%s\nwant %q as the first command", text, first)
	}

	sh := exec.Command("sh", "-ec", commands)
	sh.Dir, sh.Env = t.TempDir(), env
	out, err := sh.CombinedOutput()
	want := regexp.MustCompile(`(?s)best period 1[01]\.\d+ yr.*HTTP/1.1 303`)
	if err != nil || !want.Match(out) {
		t.Errorf("%s\ngave %v:\n%s\nwant %s", commands, err, out, want)
	}
}
