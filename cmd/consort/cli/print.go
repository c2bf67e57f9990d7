package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"consort/shared/config"
	"consort/shared/usertext"
)

// outputFormat is the value of --output.
type outputFormat string

const jsonFormat outputFormat = "json"

func (f *outputFormat) String() string {
	if *f == "" {
		return "table"
	}
	return string(*f)
}

func (f *outputFormat) Set(s string) error {
	if s != "table" && s != "json" {
		return fmt.Errorf("unknown format %q; use table or json", s)
	}
	*f = outputFormat(s)
	return nil
}

func (f *outputFormat) Type() string { return "format" }

// notify prints a message for the user on standard error, unless --quiet is set.
func (a *App) notify(format string, args ...any) {
	if !a.quiet {
		a.printMessage(safeText(fmt.Sprintf(format, args...)))
	}
}

// printJSON prints v as indented JSON. Characters that could control a terminal are escaped.
func (a *App) printJSON(v any) error { return writeJSON(a.Out, v) }

func writeJSON(to io.Writer, v any) error {
	var buf bytes.Buffer
	e := json.NewEncoder(&buf)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	if err := e.Encode(v); err != nil {
		return fmt.Errorf("write JSON: %w", err)
	}
	var out strings.Builder
	for _, r := range buf.String() {
		switch {
		case r == '\n' || unicode.IsPrint(r):
			out.WriteRune(r)
		case r > 0xFFFF:
			r -= 0x10000
			fmt.Fprintf(&out, `\u%04x\u%04x`, 0xD800+r>>10, 0xDC00+r&0x3FF)
		default:
			fmt.Fprintf(&out, `\u%04x`, r)
		}
	}
	_, err := io.WriteString(to, out.String())
	return err
}

// printTable prints rows under a heading. On a terminal, lines are cut at its width.
func (a *App) printTable(heading []string, rows [][]string) error {
	all := append([][]string{heading}, rows...)
	widths := make([]int, len(heading))
	for _, row := range all {
		for i := range row {
			row[i] = safeLine(row[i])
			if row[i] == "" && len(row) > 1 {
				row[i] = "-"
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i]))
		}
	}

	width := 0
	if isTerminal(a.Out) {
		width = a.terminalWidth(a.Out)
	}

	var out strings.Builder
	for _, row := range all {
		var line strings.Builder
		for i, text := range row {
			if i > 0 {
				line.WriteString("  ")
			}
			line.WriteString(text)
			if i < len(row)-1 {
				line.WriteString(strings.Repeat(" ", widths[i]-utf8.RuneCountInString(text)))
			}
		}
		out.WriteString(truncate(line.String(), width) + "\n")
	}
	_, err := io.WriteString(a.Out, out.String())
	return err
}

// printList prints items as JSON, or as a table with one row for each item.
func printList[T any](a *App, items []T, heading []string, row func(T) []string) error {
	if a.output == jsonFormat {
		return a.printJSON(items)
	}

	rows := make([][]string, len(items))
	for i, item := range items {
		rows[i] = row(item)
	}
	return a.printTable(heading, rows)
}

// printLine prints a line on standard output. The caller makes it safe for a terminal.
func (a *App) printLine(line string) error {
	_, err := fmt.Fprintln(a.Out, line)
	return err
}

// printText prints text on standard output, without the characters that could control a terminal.
func (a *App) printText(text string) error {
	_, err := io.WriteString(a.Out, safeText(text))
	return err
}

// printJSONOrLine prints v as JSON, or the line that stands for it.
func (a *App) printJSONOrLine(v any, line string) error {
	if a.output == jsonFormat {
		return a.printJSON(v)
	}
	return a.printLine(line)
}

// printFacts prints names with their values, without those that are empty.
func (a *App) printFacts(facts [][2]string) error {
	widest := 0
	for _, f := range facts {
		if f[1] != "" {
			widest = max(widest, utf8.RuneCountInString(f[0]))
		}
	}
	var out strings.Builder
	for _, f := range facts {
		if f[1] != "" {
			fmt.Fprintf(&out, "%-*s  %s\n", widest, f[0], safeLine(f[1]))
		}
	}
	_, err := io.WriteString(a.Out, out.String())
	return err
}

// printSection prints a table under a title, or nothing if there are no rows.
func (a *App) printSection(title string, heading []string, rows [][]string) error {
	if len(rows) == 0 {
		return nil
	}
	if _, err := fmt.Fprintf(a.Out, "\n%s\n", title); err != nil {
		return err
	}
	return a.printTable(heading, rows)
}

// safeText replaces characters that could control a terminal, and keeps line breaks.
func safeText(s string) string { return replaceControls(s, true) }

// safeLine is safeText without line breaks.
func safeLine(s string) string { return replaceControls(s, false) }

func replaceControls(s string, lines bool) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' && lines:
			return r
		case r == '\n' || r == '\t':
			return ' '
		case r == '\r' && lines:
			return -1
		case !unicode.IsPrint(r):
			return utf8.RuneError
		}
		return r
	}, s)
}

// truncate cuts a line to a width in characters. Width 0 is no limit.
func truncate(s string, width int) string {
	if width <= 0 {
		return s
	}
	return usertext.Shorten(s, width)
}

func timeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04:05")
}

// bytesText formats the size of files, such as "12.3 kB".
func bytesText(n int64) string { return config.Size(n).Decimal() }

// runFunc does the work of a command.
type runFunc func(cmd *cobra.Command, args []string) error

// command makes a command with the fields that nearly all commands of this package need.
func command(use, short, long, example string, args cobra.PositionalArgs, run runFunc) *cobra.Command {
	return &cobra.Command{Use: use, Short: short, Long: long, Example: example, Args: args, RunE: run}
}

// listCommand makes the command "ls" of a group.
func listCommand(short, long, example string, run runFunc) *cobra.Command {
	cmd := command("ls", short, long, example, argumentCount(0, 0), run)
	cmd.Aliases = []string{"list"}
	return cmd
}

// leastReason is how many characters of a reason a terminal should show.
const leastReason = 30

// makeRoom removes spare columns from the rows until a terminal shows the last column, and returns the new heading.
func (a *App) makeRoom(heading []string, rows [][]string, spare ...string) []string {
	for _, name := range spare {
		needed := 0
		for i, title := range heading {
			width := len(title)
			for _, row := range rows {
				width = max(width, utf8.RuneCountInString(row[i]))
			}
			if i == len(heading)-1 {
				width = min(width, leastReason)
			}
			needed += width + 2
		}
		if !isTerminal(a.Out) || needed-2 <= cmp.Or(a.terminalWidth(a.Out), needed) {
			break
		}
		at := slices.Index(heading, name)
		heading = slices.Delete(heading, at, at+1)
		for i := range rows {
			rows[i] = slices.Delete(rows[i], at, at+1)
		}
	}
	return heading
}
