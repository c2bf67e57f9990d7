package status

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Shell is what reads the commands: a POSIX shell, or PowerShell.
type Shell struct {
	Quote     func(word string) string
	IsWindows bool
}

// quote also escapes the characters that a terminal must not get.
func (sh Shell) quote(word string) string {
	isControl := func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }
	if !strings.ContainsFunc(word, isControl) {
		return sh.Quote(word)
	}
	if sh.IsWindows {
		return `"` + inPowerShell(word) + `"`
	}

	var text strings.Builder
	for _, b := range []byte(word) {
		if b < ' ' || b > '~' || strings.ContainsRune(`'\!`, rune(b)) {
			fmt.Fprintf(&text, `\%03o`, b)
		} else {
			text.WriteByte(b)
		}
	}
	return "$'" + text.String() + "'"
}

// inPowerShell escapes a text for double quotes.
func inPowerShell(word string) string {
	var text strings.Builder
	for _, r := range word {
		if !unicode.IsPrint(r) || strings.ContainsRune("\"$`“”„", r) {
			fmt.Fprintf(&text, "$([char]::ConvertFromUtf32(%d))", r)
		} else {
			text.WriteRune(r)
		}
	}
	return text.String()
}

// around returns one word with a variable in its middle.
func (sh Shell) around(before, variable, after string) string {
	if sh.IsWindows {
		return `"` + inPowerShell(before) + "${" + variable + "}" + inPowerShell(after) + `"`
	}
	return sh.quote(before) + `"$` + variable + `"` + sh.quote(after)
}

// line runs a command in a directory, and keeps its output in a variable unless that is "".
func (sh Shell) line(dir, variable, command string) string {
	if !strings.HasPrefix(dir, ".") && !sh.IsWindows { // against CDPATH, and names that begin with "-"
		dir = "./" + dir
	}
	switch {
	case dir == ".":
	case sh.IsWindows:
		command = "pushd -LiteralPath " + sh.quote(dir) + "; " + command + "; popd"
	case variable == "":
		command = "(cd " + sh.cdTarget(dir) + " && " + command + ")"
	default:
		command = "cd " + sh.cdTarget(dir) + " && " + command
	}

	switch {
	case variable == "":
		return command
	case sh.IsWindows:
		return "$" + variable + " = $(" + command + ")"
	}
	return variable + "=$(" + command + ")"
}

// cdTarget makes ".." lead to the real parent, also if the user has come through a symbolic link.
func (sh Shell) cdTarget(dir string) string {
	if strings.HasPrefix(dir, "..") {
		return "-P " + sh.quote(dir)
	}
	return sh.quote(dir)
}
