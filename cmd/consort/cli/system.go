package cli

import (
	"net/url"
	"runtime"
	"strings"

	"golang.org/x/text/unicode/norm"

	"consort/shared/filelist"
	"consort/shared/lazyregexp"
	"consort/shared/shellword"
)

// system is the operating system of the user. The rules that depend on it take it as a value, so that tests on Linux
// can check all of them.
type system int

const (
	onLinux system = iota
	onMacOS
	onWindows
)

func thisSystem() system {
	switch runtime.GOOS {
	case "darwin":
		return onMacOS
	case "windows":
		return onWindows
	}
	return onLinux
}

// homeVariable returns the environment variable with the home folder. The Python package reads the same variable, so
// both find the same logins.
func (s system) homeVariable() string {
	if s == onWindows {
		return "USERPROFILE"
	}
	return "HOME"
}

// browserCommand returns the command that opens a web page; nil if the user would not see the browser.
func (s system) browserCommand(getenv func(string) string, address string) []string {
	u, err := url.Parse(address)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || getenv("SSH_CONNECTION") != "":
	case s == onMacOS:
		return []string{"open", u.String()}
	case s == onWindows:
		return []string{"rundll32", "url.dll,FileProtocolHandler", u.String()}
	case getenv("DISPLAY") != "" || getenv("WAYLAND_DISPLAY") != "":
		return []string{"xdg-open", u.String()}
	}
	return nil
}

var plainOnWindows = lazyregexp.New(`^[A-Za-z0-9_./\\][A-Za-z0-9_@+:./\\-]*$`)

// quote returns a word of a command that the user may paste, in quotes if it needs them.
func (s system) quote(word string) string {
	switch {
	case s != onWindows:
		return shellword.Quote(word)
	case plainOnWindows.MatchString(word):
		return word
	}
	return s.alwaysQuote(word)
}

// alwaysQuote returns a word in quotes. Double quotes work in both cmd.exe and PowerShell. A word that would change
// within them is quoted for PowerShell.
func (s system) alwaysQuote(word string) string {
	switch {
	case s != onWindows:
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	case strings.ContainsAny(word, "\"$`%"):
		return "'" + strings.ReplaceAll(word, "'", "''") + "'"
	}
	return `"` + word + `"`
}

// expand expands the patterns among paths on Windows, whose shells do not. A pattern that matches nothing stays.
func (s system) expand(paths []string) []string {
	if s != onWindows {
		return paths
	}
	var expanded []string
	for _, path := range paths {
		matches, err := matchingFiles(s, path)
		if err != nil {
			matches = []string{path}
		}
		expanded = append(expanded, matches...)
	}
	return expanded
}

// skips reports whether a file does not count as content of its folder, because the system's file manager writes such
// files by itself.
func (s system) skips(name string) bool { return s != onLinux && filelist.IsDesktopFile(name) }

var (
	// windowsDevice matches the names that open a device, also with an ending.
	windowsDevice = lazyregexp.New(`(?i)^(CON|PRN|AUX|NUL|(COM|LPT)[0-9¹²³]|CONIN\$|CONOUT\$) *(\.|$)`)
	// windowsAlias matches the short names that Windows gives to other files, such as SPECTR~1.FIT.
	windowsAlias = lazyregexp.New(`^[^. ]{1,6}~[0-9]{1,2}(\.[^.]{1,3})?$`)
)

// possibleName changes the name of a file, without a folder, if the system would refuse it or take it for something
// else. On Windows, "a:b" is a hidden part of the file "a", and "a." is the file "a".
func (s system) possibleName(name string) string {
	if s != onWindows {
		return name
	}
	name = strings.Map(func(r rune) rune {
		if strings.ContainsRune(`\:*?"<>|`, r) {
			return '_'
		}
		return r
	}, name)
	kept := strings.TrimRight(name, ". ")
	name = kept + strings.Repeat("_", len(name)-len(kept))

	switch {
	case windowsDevice.MatchString(name):
		return "_" + name
	case windowsAlias.MatchString(name):
		return strings.ReplaceAll(name, "~", "_")
	}
	return name
}

// normalName returns one text for all spellings of a path that mean the same file, except for their case. Unicode has
// two spellings of "é", and macOS takes both for the same name.
func (s system) normalName(path string) string {
	if s == onMacOS {
		return norm.NFD.String(path)
	}
	return path
}
