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

	"consort/shared/usertext"
)

const (
	maxMistakes = 10   // of a file that are named
	maxFindings = 1000 // that are counted
)

// finding is a mistake with the number of keys and indexes that lead to it.
type finding struct {
	Mistake
	depth int
}

// explain returns the causes of an error. The library gives a tree with all alternatives that it has tried.
func (c *check) explain(e *jsonschema.ValidationError) (found []finding) {
	add := func(more ...finding) {
		c.count(1 + len(more)/16)
		if found = append(found, more...); len(found) > 2*maxFindings {
			found = condense(found)
		}
	}
	switch k := e.ErrorKind.(type) {
	case *explained:
		add(k.findings...)
		return found
	case *kind.AdditionalProperties:
		for _, key := range k.Properties {
			add(c.document.locate(append(slices.Clone(e.InstanceLocation), key), "unknown key"))
		}
		return found
	case *kind.AnyOf, *kind.OneOf:
		if len(e.Causes) > 0 {
			return c.closestAlternative(e)
		}
	case *kind.Contains, *kind.MinContains, *kind.PropertyNames: // their causes are no mistakes of the values
		return []finding{c.document.locate(e.InstanceLocation, describe(k))}
	}

	for _, cause := range e.Causes {
		add(c.explain(cause)...)
	}
	if found == nil {
		add(c.document.locate(e.InstanceLocation, describe(e.ErrorKind)))
	}
	return found
}

// closestAlternative returns the mistakes of the alternative that fits the most levels of a value. If the value itself
// fits none, it names what each of them wants.
func (c *check) closestAlternative(e *jsonschema.ValidationError) (best []finding) {
	var wanted []string
	bestDepth := -1
	for _, cause := range e.Causes {
		found := c.explain(cause)
		first := slices.MinFunc(found, func(a, b finding) int { return a.depth - b.depth })
		if cmp.Or(first.depth-bestDepth, len(best)-len(found)) > 0 {
			best, bestDepth = found, first.depth
		}
		for _, f := range found {
			if f.depth == len(e.InstanceLocation) && len(wanted) < 50 && !slices.Contains(wanted, f.Why) {
				wanted = append(wanted, f.Why)
				break
			}
		}
	}
	if bestDepth > len(e.InstanceLocation) {
		return best
	}
	return []finding{c.document.locate(e.InstanceLocation, usertext.ShortenBytes(strings.Join(wanted, "; or "), 300))}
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
		return usertext.ShortenBytes("is missing the key "+strings.Join(k.Missing, ", "), 300)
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
	return usertext.ShortenBytes(k.LocalizedString(printer), 300)
}

// locate returns a finding with its line.
func (d *document) locate(path []string, why string) finding {
	const maxKey = 200
	at, key := d.place, ""
	for _, step := range path {
		switch {
		case len(key) > maxKey+1:
		case at.isList:
			key += "[" + step + "]"
		default:
			key += "." + step[:min(len(step), maxKey+1)]
		}
		at = cmp.Or(at.children[step], at)
	}
	return finding{Mistake{at.line, usertext.ShortenBytes(strings.TrimPrefix(key, "."), maxKey), why}, len(path)}
}

// condense returns the first different findings, in the order of their lines.
func condense(all []finding) []finding {
	slices.SortFunc(all, func(a, b finding) int {
		return cmp.Or(a.Line-b.Line, strings.Compare(a.Key, b.Key), strings.Compare(a.Why, b.Why))
	})
	all = slices.Compact(all)
	return slices.Clone(all[:min(len(all), maxFindings)])
}

// firstOf returns the first few mistakes, and counts the others.
func firstOf(all []finding) (first []Mistake) {
	all = condense(all)
	for i, f := range all {
		if i == maxMistakes && len(all) > maxMistakes+1 {
			more := strconv.Itoa(len(all) - maxMistakes)
			if len(all) == maxFindings {
				more = "at least " + more
			}
			return append(first, Mistake{Line: f.Line, Why: more + " more errors from here on"})
		}
		first = append(first, f.Mistake)
	}
	return first
}
