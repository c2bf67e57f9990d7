package cli

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"consort/shared/userapi"
)

// writeEmptyFiles makes files in a new folder, and returns the folder.
func writeEmptyFiles(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o777), os.WriteFile(path, nil, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestNeedsLinux(t *testing.T) {
	for _, args := range [][]string{
		{"dev"}, {"--server", "x", "coordinator", "--help"}, {"state", "dump", "x"},
		{"cluster", "restore", "file", "--data", "x"}, {"cluster", "recover"},
	} {
		var messages bytes.Buffer
		app := &App{Out: io.Discard, Err: &messages}
		root := app.Root()
		ExplainMissingCommands(root)
		status := app.Run(t.Context(), root, args)
		if got := messages.String(); status != exitFailure || !strings.Contains(got, " needs Linux") ||
			strings.Count(got, "\n") != 1 {
			t.Errorf("%q: got status %d and %q, want 1 and one line that names Linux", args, status, got)
		}
	}
}

func TestHintsNameNoCommandForLinux(t *testing.T) {
	refused := &userapi.Unreachable{Server: DefaultServer, Err: syscall.ECONNREFUSED}
	for _, s := range []system{onLinux, onMacOS, onWindows} {
		hints := afterInit(s, "code") + connectionAdvice(refused, s)
		for _, word := range []string{"definition try", "consort dev"} {
			if strings.Contains(hints, word) != (s == onLinux) {
				t.Errorf("system %d: got %q, want %q only on Linux", s, hints, word)
			}
		}
	}
}

func TestLoginsOnEachSystem(t *testing.T) {
	env := map[string]string{"HOME": "/home", "USERPROFILE": "/profile"}
	token := filepath.Join(writeEmptyFiles(t, "token"), "token")
	if err := os.Chmod(token, 0o666); err != nil { // as Go reports every file of Windows
		t.Fatal(err)
	}
	for s, home := range map[system]string{onLinux: "/home", onMacOS: "/home", onWindows: "/profile"} {
		app := &App{system: s, Getenv: func(key string) string { return env[key] }}
		if got, want := app.loginsFile(), home+"/.config/consort/logins.json"; got != want {
			t.Errorf("system %d: got %s, want %s", s, got, want)
		}
		if _, err := app.readSecretFile(token); (err == nil) != (s == onWindows) {
			t.Errorf("system %d: got %v, want that only Windows ignores the mode", s, err)
		}
	}
}

func TestBrowserCommand(t *testing.T) {
	const page = "https://example.org/login?a=1&b=2"
	for _, c := range []struct {
		system                  system
		variable, address, want string
	}{
		{onLinux, "", page, ""},
		{onLinux, "DISPLAY", page, "xdg-open " + page},
		{onMacOS, "", page, "open " + page},
		{onMacOS, "SSH_CONNECTION", page, ""},
		{onWindows, "", page, "rundll32 url.dll,FileProtocolHandler " + page},
		{onWindows, "", `C:\program.exe`, ""},
	} {
		getenv := func(key string) string { return map[string]string{c.variable: "set"}[key] }
		if got := strings.Join(c.system.browserCommand(getenv, c.address), " "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestQuoteForWindows(t *testing.T) {
	for word, want := range map[string]string{
		`C:\data\x.csv`: `C:\data\x.csv`, `My Code`: `"My Code"`, `@a`: `"@a"`, `o'neil&co`: `"o'neil&co"`,
		`it's $5`: `'it''s $5'`,
	} {
		if got := onWindows.quote(word); got != want {
			t.Errorf("%s: got %s, want %s", word, got, want)
		}
	}
}

func TestPatternsOnWindows(t *testing.T) {
	t.Chdir(writeEmptyFiles(t, "a", "b", "Thumbs.db"))
	given := []string{"*", "c*", "b"}
	if got, want := onWindows.expand(given), []string{"a", "b", "c*", "b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := onMacOS.expand(given); !slices.Equal(got, given) {
		t.Errorf("got %q, want no change: the shell has expanded what was not in quotes", got)
	}
	if _, err := matchingFiles(onWindows, "'*'"); err == nil || !strings.Contains(err.Error(), "double quotes") {
		t.Errorf("got %v, want a hint about the quotes of cmd.exe", err)
	}
}

func TestLocalNamesOnEachSystem(t *testing.T) {
	const composed, decomposed = "\u00e9", "e\u0301"
	for s, names := range map[system][][2]string{
		onLinux: {{"a:b", "a:b"}, {"CON", "CON"}, {composed, composed}, {decomposed, decomposed}},
		onMacOS: {{"a:b", "a:b"}, {composed, composed}, {decomposed, decomposed + "-2"}, {"σ", "σ"}, {"ς", "ς-2"}},
		onWindows: {
			{"12:30.fits", "12_30.fits"}, {"12?30.fits", "12_30-2.fits"}, {`..\..\x`, ".._.._x"}, {`C:\x`, "C__x"},
			{"CON", "_CON"}, {"nul .tar.gz", "_nul .tar.gz"}, {"com¹", "_com¹"}, {"console", "console"},
			{"a", "a"}, {"a.", "a_"}, {".. ", "___"}, {"SPECTR~1.FIT", "SPECTR_1.FIT"}, {"a.txt~", "a.txt~"},
		},
	} {
		isReported := false
		n := newLocalNames("", s, func(string) { isReported = true })
		n.ignoresCase = func() bool { return true }
		for _, name := range names {
			isReported = false
			if got := n.add("", name[0]); got != name[1] || isReported != (got != name[0]) {
				t.Errorf("system %d, %q: got %q (reported: %t), want %q, and a report of each change",
					s, name[0], got, isReported, name[1])
			}
		}
	}
}

func TestFilesOfCodeAreNotRenamed(t *testing.T) {
	dir := t.TempDir()
	app := &App{Out: io.Discard, system: onWindows}
	err := app.writeFolder(dir, map[string][]byte{"a": nil, "data/12:30.txt": nil})
	if written := readTree(t, dir); err == nil || !strings.Contains(err.Error(), "12:30.txt") || len(written) != 1 {
		t.Errorf("got %v and the files %q, want an error with the name, and no file", err, written)
	}
}

func TestDesktopFilesAreNotSent(t *testing.T) {
	dir := filepath.Join(writeEmptyFiles(t, "in/.lock", "in/._a", "in/a", "in/empty/.DS_Store", "in/thumbs.db"), "in")
	for s, want := range map[system]string{
		onLinux: "in/._a in/.lock in/a in/empty/.DS_Store in/thumbs.db",
		onMacOS: `in/.lock in/a in/empty/Metadata files of Finder and Explorer are not uploaded: ` +
			`in/._a, in/thumbs.db, in/empty/.DS_Store` + "\n",
	} {
		var messages bytes.Buffer
		folder, _, err := (&App{Err: &messages, system: s}).readInputFolder(dir)
		if err != nil {
			t.Fatal(err)
		}
		var paths []string
		for _, e := range folder.entries {
			paths = append(paths, e.Path)
		}
		if got := strings.Join(paths, " ") + messages.String(); got != want {
			t.Errorf("system %d: got the files and messages %q, want %q", s, got, want)
		}
	}
}

func TestFolderThatFinderHasShown(t *testing.T) {
	s, dir := newFolderServer(t, ""), t.TempDir()
	s.names, s.system = s.names[:22], onMacOS
	s.fetch(dir)
	if err := os.WriteFile(filepath.Join(dir, "obs.ms", ".DS_Store"), nil, 0o666); err != nil {
		t.Fatal(err)
	}
	if o := s.run("job", "results", "get", fold, "-d", dir); o.status != 0 {
		t.Errorf("got %+v, want that the folder counts as fetched", o)
	}
}
