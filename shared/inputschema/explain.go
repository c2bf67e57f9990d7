package inputschema

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"golang.org/x/text/language"
	"golang.org/x/text/message"
)

// maxMistakes is how many mistakes of a file are named.
const maxMistakes = 10

// finding is a mistake at a path of keys and indexes.
type finding struct {
	path []string
	why  string
}

// explain returns the causes of an error. The library gives a tree with all alternatives that it has tried.
func explain(e *jsonschema.ValidationError) (found []finding) {
	switch k := e.ErrorKind.(type) {
	case *kind.AdditionalProperties:
		for _, key := range k.Properties {
			found = append(found, finding{append(slices.Clone(e.InstanceLocation), key), "unknown key"})
		}
		return found
	case *kind.AnyOf, *kind.OneOf:
		if len(e.Causes) > 0 {
			return closestAlternative(e)
		}
	case *kind.Contains, *kind.MinContains, *kind.PropertyNames: // their causes are no mistakes of the values
		return []finding{{e.InstanceLocation, describe(k)}}
	}

	for _, cause := range e.Causes {
		found = append(found, explain(cause)...)
	}
	if found == nil {
		found = []finding{{e.InstanceLocation, describe(e.ErrorKind)}}
	}
	return found
}

// closestAlternative returns the mistakes of the alternative that fits the most levels of a value. If the value itself
// fits none, it names what each of them wants.
func closestAlternative(e *jsonschema.ValidationError) (best []finding) {
	depth := func(found []finding) int {
		return len(slices.MinFunc(found, func(a, b finding) int { return len(a.path) - len(b.path) }).path)
	}
	var wanted []string
	for _, cause := range e.Causes {
		found := explain(cause)
		if best == nil || cmp.Or(depth(found)-depth(best), len(best)-len(found)) > 0 {
			best = found
		}
		for _, f := range found {
			if len(f.path) == len(e.InstanceLocation) && !slices.Contains(wanted, f.why) {
				wanted = append(wanted, f.why)
				break
			}
		}
	}
	if depth(best) > len(e.InstanceLocation) {
		return best
	}
	return []finding{{e.InstanceLocation, clip(strings.Join(wanted, "; or "), 300)}}
}

var printer = message.NewPrinter(language.English)

func describe(k jsonschema.ErrorKind) string {
	limit := func(how string, got, want *big.Rat) string {
		a, _ := got.Float64()
		b, _ := want.Float64()
		return fmt.Sprintf("must be %s %v, not %v", how, b, a)
	}
	switch k := k.(type) {
	case *kind.Type:
		return "must be of type " + strings.Join(k.Want, " or ") + ", not " + k.Got
	case *kind.Required:
		return clip("lacks the key "+strings.Join(k.Missing, ", "), 300)
	case *kind.FalseSchema:
		return "is not allowed here"
	case *kind.Minimum:
		return limit("at least", k.Got, k.Want)
	case *kind.Maximum:
		return limit("at most", k.Got, k.Want)
	case *kind.ExclusiveMinimum:
		return limit("above", k.Got, k.Want)
	case *kind.ExclusiveMaximum:
		return limit("below", k.Got, k.Want)
	}
	return clip(k.LocalizedString(printer), 300)
}

// locate returns a finding with its line.
func (d *document) locate(f finding) Mistake {
	at, key := d.place, ""
	for _, step := range f.path {
		if at.isList {
			key += "[" + step + "]"
		} else {
			key += "." + step
		}
		at = cmp.Or(at.children[step], at)
	}
	return Mistake{at.line, clip(strings.TrimPrefix(key, "."), 200), f.why}
}

// firstOf sorts mistakes by their lines, and counts those after the first few.
func firstOf(all []Mistake) []Mistake {
	slices.SortFunc(all, func(a, b Mistake) int {
		return cmp.Or(a.Line-b.Line, strings.Compare(a.Key, b.Key), strings.Compare(a.Why, b.Why))
	})
	if all = slices.Compact(all); len(all) > maxMistakes+1 {
		more := Mistake{Line: all[maxMistakes].Line, Why: strconv.Itoa(len(all)-maxMistakes) + " more mistakes begin here"}
		return append(all[:maxMistakes:maxMistakes], more)
	}
	return all
}

// clip shortens a text to a number of bytes.
func clip(text string, most int) string {
	if len(text) > most {
		return strings.ToValidUTF8(text[:most], "") + "…"
	}
	return text
}
