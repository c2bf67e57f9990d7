// Package sbatch reads the options of sbatch, from the #SBATCH lines of a job script and from a command line.
package sbatch

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"consort/shared/lazyregexp"
)

// Option is one option of sbatch.
type Option struct {
	Name, Value string // the long name, without dashes
	IsEmpty     bool   // it has a value, and that is ""
	Line        int    // from 1; 0: it is not from the script
}

// NextComponent is the Name of the separator in a heterogeneous job.
const NextComponent = "hetjob"

// String returns the option as one argument.
func (o Option) String() string {
	switch {
	case o.Name == NextComponent:
		return ":"
	case o.Value == "" && !o.IsEmpty:
		return "--" + o.Name
	}
	return "--" + o.Name + "=" + o.Value
}

// Words returns options as arguments.
func Words(options []Option) (words []string) {
	for _, o := range options {
		words = append(words, o.String())
	}
	return words
}

// FirstComponent returns the options for the part of a job in which its script runs.
func FirstComponent(options []Option) []Option {
	for i, o := range options {
		if o.Name == NextComponent {
			return options[:i]
		}
	}
	return options
}

var plainWord = lazyregexp.New(`^[\w=%/.,:@+-]*$`)

// directive returns the option as it follows "#SBATCH".
func (o Option) directive() string {
	switch {
	case o.Name == NextComponent:
		return o.Name
	case plainWord.MatchString(o.String()):
		return o.String()
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(o.String()) + `"`
}

func (o Option) place() string {
	if o.Line == 0 {
		return ""
	}
	return fmt.Sprintf("line %d: ", o.Line)
}

// Errorf returns an error that names the option and its line.
func (o Option) Errorf(format string, args ...any) error {
	written := o.String()
	if o.Line > 0 {
		written = "#SBATCH " + o.directive()
	}
	return fmt.Errorf("%s%s: %s", o.place(), written, fmt.Sprintf(format, args...))
}

// Header is what sbatch reads in a script.
type Header struct {
	Options []Option
	Foreign []string // the #PBS and #BSUB lines, which sbatch translates
	Skipped []int    // the numbers of #SBATCH lines that sbatch takes for comments
}

// Lines returns lines in which sbatch finds the same request.
func (h Header) Lines() []string {
	var lines []string
	for _, o := range h.Options {
		lines = append(lines, "#SBATCH "+o.directive())
	}
	return append(lines, h.Foreign...)
}

var (
	hereDocument = lazyregexp.New(`(?:^|[^<])<<-?\s*['"\\]?([A-Za-z_]\w*)`)
	foreignLine  = lazyregexp.New(`^#(PBS|BSUB)\s+-`)
	foreignLog   = lazyregexp.New(`^#\w+[^#]*\s-o`)
	foreignArray = lazyregexp.New(`^(#PBS[^#]*?)\s-[tJ]\s*(\d[\d,:%-]*)(.*)`)
)

// NamesForeignLog reports whether a line for another batch system sets the file for standard output.
func (h Header) NamesForeignLog() bool { return slices.ContainsFunc(h.Foreign, foreignLog.MatchString) }

// TakeForeignArray returns the array that a #PBS line asks for, or "", and removes it from that line.
func (h *Header) TakeForeignArray() (tasks string) {
	for i, line := range h.Foreign {
		if m := foreignArray.FindStringSubmatch(line); m != nil {
			tasks = m[2]
			h.Foreign[i] = m[1] + m[3]
		}
	}
	return tasks
}

// Parse returns the options in their order. An option need not be known, because each centre can add its own.
func Parse(script string) (h Header, _ error) {
	const foreignReach = 100 // sbatch looks for lines of other systems among so many commands
	isBody := false
	commands := 0
	documentEnd := ""
	for i, line := range strings.Split(script, "\n") {
		text := strings.TrimSpace(strings.TrimPrefix(line, "\ufeff"))
		rest, isDirective := strings.CutPrefix(text, "#SBATCH")
		if line != "" && line[0] != '#' {
			commands++
		}

		switch {
		case documentEnd != "": // the script writes another one
			if strings.Contains(text, documentEnd) {
				documentEnd = ""
			}
		case isDirective && (isBody || line[0] != '#'):
			h.Skipped = append(h.Skipped, i+1)
		case isDirective:
			options, err := parseLine(rest, i+1)
			if err != nil {
				return Header{}, err
			}
			h.Options = append(h.Options, options...)
		case commands <= foreignReach && foreignLine.MatchString(line):
			h.Foreign = append(h.Foreign, strings.ToValidUTF8(text, "\ufffd"))
		case text != "" && text[0] != '#':
			isBody = true
			documentEnd = endOfDocument(text)
		}
	}
	return h, nil
}

// endOfDocument returns what ends the text of several lines that a line of a shell or of Python begins, or "".
func endOfDocument(line string) string {
	for _, quotes := range []string{`"""`, "'''", `"`} {
		if strings.Count(line, quotes)%2 == 1 {
			return quotes
		}
	}
	if m := hereDocument.FindStringSubmatch(line); m != nil {
		return m[1]
	}
	return ""
}

func parseLine(text string, line int) (all []Option, _ error) {
	words, isClosed := split(text)
	if !isClosed {
		return nil, fmt.Errorf("line %d: a quote in this #SBATCH line is not closed", line)
	}
	r := optionReader{words: words, line: line}
	for len(r.words) > 0 {
		word := r.words[0]
		if strings.EqualFold(word, NextComponent) || strings.EqualFold(word, "packjob") {
			return append(all, Option{Name: NextComponent, Line: line}), nil
		}
		if !isOption(word) {
			return nil, fmt.Errorf("line %d: #SBATCH: %q is not an option", line, word)
		}
		o, err := r.next()
		if err != nil {
			return nil, err
		}
		all = append(all, o)
	}
	return all, nil
}

// split reads words as sbatch does: with quotes and backslashes, and up to a "#".
func split(text string) (words []string, isClosed bool) {
	var word strings.Builder
	var quote rune
	isEscaped := false
	for _, r := range text + "\n" {
		switch {
		case isEscaped && r != '\n':
			word.WriteRune(r)
			isEscaped = false
		case r == '\\':
			isEscaped = true
		case r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\''):
			quote = r
		case quote != 0 || r != '#' && !unicode.IsSpace(r):
			word.WriteRune(r)
		default:
			if word.Len() > 0 {
				words = append(words, word.String())
			}
			if word.Reset(); r == '#' {
				return words, true
			}
		}
	}
	return words, quote == 0 && word.Len() == 0
}
