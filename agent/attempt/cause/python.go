package cause

import (
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

var (
	// exceptionLine matches the line that ends a traceback. That of an exception group has a bar in front.
	exceptionLine = lazyregexp.New(`^(?:  \| )?([\pL_][\pL\pN_.<>]*(?::.*)?)$`)
	// topFrame matches the first frame of an exception that nothing has caught.
	topFrame = lazyregexp.New(`, in (?:<module>|_run_module_as_main)$`)
	// errorLine matches a line in which one of the first words says that it is an error.
	errorLine = lazyregexp.New(`^(?:\S+ +){0,4}\W*(?:ERROR|FATAL|CRITICAL|(?:[Ee]rror|[Ff]atal):)`)
)

// exception returns the line that names the exception of the last Python traceback. It returns "" if there is none,
// or if the code has gone on after it. lines has no blank lines.
//
// A traceback that the code has printed itself is taken for the cause, too, unless a later line matches errorLine.
func exception(lines []string) string {
	for i, line := range slices.Backward(lines) {
		// A progress bar may be in front. The tracebacks within an exception group have a bar.
		if !strings.HasSuffix(line, "Traceback (most recent call last):") || strings.HasPrefix(line, "    | ") {
			continue
		}
		if i > 0 && strings.HasPrefix(lines[i-1], "Exception ignored") { // while Python ends
			return beforeIgnored(lines[:i-1], lines[i+1:])
		}
		return exceptionOf(lines[i+1:])
	}
	return ""
}

// beforeIgnored returns the cause in the lines before an ignored exception, unless the code has printed more after it.
func beforeIgnored(before, traceback []string) string {
	if slices.IndexFunc(traceback, exceptionLine.MatchString) < len(traceback)-1 {
		return ""
	}
	if found := exception(before); found != "" {
		return found
	}
	return last(before)
}

// exceptionOf is exception for the lines after the first of a traceback.
func exceptionOf(lines []string) string {
	at := slices.IndexFunc(lines, exceptionLine.MatchString)
	if at < 0 {
		return ""
	}
	named, after := exceptionLine.FindStringSubmatch(lines[at])[1], lines[at+1:]
	if len(after) == 0 {
		return named
	}

	// What follows is the rest of the exception's message, or what the code printed later.
	final := after[len(after)-1]
	wasCaught := !topFrame.MatchString(lines[0])
	switch {
	case strings.HasSuffix(named, ":"):
		return continued(append([]string{named}, after...))
	case errorLine.MatchString(final), wasCaught && !strings.HasPrefix(final, " "):
		return ""
	}
	return named
}
