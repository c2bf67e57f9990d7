package cli

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync/atomic"
	"unicode/utf8"

	"github.com/mattn/go-isatty"
	"golang.org/x/term"

	"consort/cmd/consort/cli/screen"
	"consort/shared/ids"
)

// isTerminal reports whether w writes to a terminal.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

// canRewrite reports whether w is a terminal on which a line can be erased and written again.
func canRewrite(w io.Writer) bool { return isTerminal(w) && enableEscapes(w.(*os.File)) }

// hasColour reports whether standard output should have colours; see https://no-color.org.
func (a *App) hasColour() bool {
	return a.Getenv("NO_COLOR") == "" && a.Getenv("TERM") != "dumb" && canRewrite(a.Out)
}

// codeName returns the name of a code for standard output. Pipes get the stored name of a script, and a terminal gets
// the name that the server has given for people.
func (a *App) codeName(stored, shown string) string {
	if !isTerminal(a.Out) {
		return stored
	}
	return cmp.Or(shown, ids.ShortName(stored))
}

// terminalWidth returns the width of the terminal w in characters; 80 if it is unknown.
func (a *App) terminalWidth(w io.Writer) int {
	if n, err := strconv.Atoi(a.Getenv("COLUMNS")); err == nil && n > 0 {
		return n
	}
	if f, ok := w.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width
		}
	}
	return 80
}

// rawOutput returns standard output for bytes from a server. Files and pipes get them unchanged. A terminal gets them
// without control characters, which could change its settings. closeRaw writes what is buffered.
func (a *App) rawOutput() (w io.Writer, closeRaw func() error) { return forRawBytes(a.Out) }

func forRawBytes(stream io.Writer) (w io.Writer, closeRaw func() error) {
	if !isTerminal(stream) {
		return stream, func() error { return nil }
	}
	f := &controlFilter{w: stream}
	return f, f.Close
}

// display is the terminal of this process, which standard output and standard error share.
var display screen.Screen

// forLog is forRawBytes for the log of a job, which keeps its colours and progress bars.
func forLog(stream io.Writer) (w io.Writer, closeLog func() error) {
	if !canRewrite(stream) {
		return forRawBytes(stream)
	}
	log := display.Open(stream)
	return log, log.Close
}

// printMessage prints a line on standard error, where no log can overwrite it.
func (a *App) printMessage(line string) {
	if isTerminal(a.Err) {
		display.Message(a.Err, line+"\n")
	} else {
		a.endLogLine()
		fmt.Fprintln(a.Err, line)
	}
}

// logEnd gets a copy of the logs that share a file or pipe with the messages.
type logEnd struct{ isInLine atomic.Bool }

func (e *logEnd) Write(p []byte) (int, error) {
	if len(p) > 0 {
		e.isInLine.Store(p[len(p)-1] != '\n')
	}
	return len(p), nil
}

// endLogLine lets the next message begin a line, if a job has left its last line unfinished.
func (a *App) endLogLine() {
	if a.logEnd != nil && a.logEnd.isInLine.Swap(false) {
		fmt.Fprintln(a.Err)
	}
}

// controlFilter writes text for a terminal. Control characters are printed as less(1) does (^[), other invisible
// characters and invalid UTF-8 as U+FFFD. Every kind of line end becomes a newline.
type controlFilter struct {
	w           io.Writer
	incomplete  []byte // an incomplete character
	afterReturn bool   // the last character was a carriage return
}

func (f *controlFilter) Write(p []byte) (int, error) {
	text := append(f.incomplete, p...)
	var out bytes.Buffer
	for len(text) > 0 && utf8.FullRune(text) {
		r, n := utf8.DecodeRune(text)
		text = text[n:]
		f.put(&out, r)
	}
	f.incomplete = bytes.Clone(text)
	if _, err := f.w.Write(out.Bytes()); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (f *controlFilter) put(out *bytes.Buffer, r rune) {
	after := f.afterReturn
	f.afterReturn = r == '\r'
	switch {
	case r == '\n' && after:
	case r == '\n' || r == '\r':
		out.WriteByte('\n')
	default:
		out.WriteString(screen.Visible(r))
	}
}

// Close writes U+FFFD if the text ended within a character.
func (f *controlFilter) Close() error {
	if len(f.incomplete) == 0 {
		return nil
	}
	f.incomplete = nil
	_, err := fmt.Fprint(f.w, string(utf8.RuneError))
	return err
}
