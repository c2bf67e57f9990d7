package sbatch

import (
	"fmt"
	"slices"
	"strings"
)

// ParseArguments reads the options at the beginning of a command line, and returns the words after them. more says of
// further long options whether they take a value. Any other unknown option has a value only after "=".
func ParseArguments(words []string, more map[string]bool) (all []Option, rest []string, _ error) {
	r := optionReader{words: slices.Clone(words), more: more}
	for len(r.words) > 0 {
		switch word := r.words[0]; {
		case word == "--":
			return all, r.words[1:], nil
		case word == ":":
			r.take()
			all = append(all, Option{Name: NextComponent})
		case !isOption(word):
			return all, r.words, nil
		default:
			o, err := r.next()
			if err != nil {
				return nil, nil, err
			}
			all = append(all, o)
		}
	}
	return all, nil, nil
}

func isOption(word string) bool { return len(word) > 1 && word[0] == '-' }

// optionReader reads words as getopt_long does.
type optionReader struct {
	words []string
	more  map[string]bool
	line  int // of the script; 0: the words are a command line
}

func (r *optionReader) take() string {
	word := r.words[0]
	r.words = r.words[1:]
	return word
}

// next reads one option. The first word must be one.
func (r *optionReader) next() (Option, error) {
	word := r.take()
	o := Option{Line: r.line}
	hasValue := false
	if long, isLong := strings.CutPrefix(word, "--"); isLong {
		o.Name, o.Value, hasValue = strings.Cut(long, "=")
	} else {
		o.Name = letters[word[1]]
		o.Value = word[2:]
		hasValue = o.Value != ""
	}
	if o.Name == "" || o.Name == NextComponent {
		return o, fmt.Errorf("%ssbatch has no option %q", o.place(), word)
	}

	needsValue, isMore := r.more[o.Name]
	if !isMore {
		o.Name = wholeName(o.Name)
		needsValue = slices.Contains(withValue, o.Name)
	}
	isBundle := word[1] != '-' && hasValue && !needsValue
	followsValue := r.line > 0 && len(r.words) > 0 && !isOption(r.words[0])
	switch {
	case isBundle && o.Name != "no-kill": // as in -Os
		r.words = slices.Insert(r.words, 0, "-"+o.Value)
		o.Value = ""
	case hasValue:
		o.IsEmpty = o.Value == ""
	case needsValue && len(r.words) == 0:
		return o, o.Errorf("it needs a value")
	case needsValue, followsValue && !o.IsKnown():
		o.Value = r.take()
		o.IsEmpty = o.Value == ""
	}
	return o, nil
}
