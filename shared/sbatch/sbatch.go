// Package sbatch reads the #SBATCH lines of a job script. Each of their options is returned, or is an error.
package sbatch

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// Option is one option of sbatch.
type Option struct {
	Name, Value string // the long name, without dashes
	Line        int    // from 1; 0: it is not from the script
}

// String returns the option as one argument.
func (o Option) String() string {
	if o.Value == "" {
		return "--" + o.Name
	}
	return "--" + o.Name + "=" + o.Value
}

// Errorf returns an error that names the option and its line.
func (o Option) Errorf(format string, args ...any) error {
	return fmt.Errorf("line %d: #SBATCH %s: %s", o.Line, o, fmt.Sprintf(format, args...))
}

var hereDocument = regexp.MustCompile(`(?:^|[^<])<<-?\s*['"\\]?([A-Za-z_]\w*)`)

// Parse returns the options in their order. It refuses the lines that sbatch would take for comments without a word.
func Parse(script string) (all []Option, _ error) {
	isBody, documentEnd := false, ""
	for i, line := range strings.Split(script, "\n") {
		text := strings.TrimSpace(strings.TrimPrefix(line, "\ufeff"))
		rest, isDirective := strings.CutPrefix(text, "#SBATCH")
		switch {
		case documentEnd != "": // the script writes another one
			if strings.Contains(text, documentEnd) {
				documentEnd = ""
			}
		case isDirective && (isBody || line[0] != '#'):
			return nil, fmt.Errorf("line %d: sbatch would ignore this #SBATCH line, because it is indented or follows a "+
				"command; move it to the top, or write ##SBATCH", i+1)
		case isDirective:
			options, err := parseLine(rest, i+1)
			if err != nil {
				return nil, err
			}
			all = append(all, options...)
		case text != "" && text[0] != '#':
			isBody, documentEnd = true, endOfDocument(text)
		}
	}
	return all, nil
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
		return nil, fmt.Errorf("line %d: a quote of this #SBATCH line is not closed", line)
	}
	for len(words) > 0 {
		word := words[0]
		name, value, hasValue := strings.Cut(strings.TrimPrefix(word, "--"), "=")
		if words = words[1:]; len(word) < 2 || word[0] != '-' {
			return nil, fmt.Errorf("line %d: #SBATCH: %q is no option", line, word)
		} else if word[1] != '-' {
			name, value, hasValue = letters[word[1]], word[2:], len(word) > 2
		}
		o := Option{Name: wholeName(name), Value: value, Line: line}
		if o.Name == "" {
			return nil, fmt.Errorf("line %d: #SBATCH: the option %q is unknown or ambiguous", line, word)
		}
		if why := refused[o.Name]; why != "" {
			return nil, o.Errorf("%s", why)
		}
		if needsValue := slices.Contains(withValue, o.Name); needsValue && !hasValue && len(words) > 0 {
			o.Value, words = words[0], words[1:]
		} else if needsValue && value == "" {
			return nil, o.Errorf("it needs a value")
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
	for _, r := range text + " " {
		switch {
		case isEscaped:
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
