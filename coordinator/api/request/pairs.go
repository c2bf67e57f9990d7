package request

import (
	"cmp"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/shared/usertext"
)

// Pair is a parameter of a query or form.
type Pair struct{ Name, Value string }

// Pairs are decoded parameters in their original order.
type Pairs []Pair

// All yields the pairs in order.
func (p Pairs) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, x := range p {
			if !yield(x.Name, x.Value) {
				return
			}
		}
	}
}

// Single returns the value of a parameter. It fails if the parameter is given more than once. The name matches in any
// case (DALI 1.1, section 3.1).
func (p Pairs) Single(name string) (value string, given bool, err error) {
	for _, x := range p {
		if !strings.EqualFold(x.Name, name) {
			continue
		}
		if given {
			return "", false, httperror.BadRequest(name + " is given more than once")
		}
		value, given = x.Value, true
	}
	return value, given, nil
}

// CheckNames fails if a parameter has none of the names, which are in lower case. A mistyped filter must not select
// everything.
func (p Pairs) CheckNames(known ...string) error {
	for _, x := range p {
		if !slices.Contains(known, strings.ToLower(x.Name)) {
			return httperror.BadRequest(fmt.Sprintf("unknown query parameter %q; supported: %s",
				shorten(x.Name), cmp.Or(strings.Join(known, ", "), "none")))
		}
	}
	return nil
}

// Form returns a form with the pairs.
func (p Pairs) Form() *Form {
	f := newForm()
	for _, x := range p {
		f.Add(x.Name, x.Value)
	}
	return f
}

// Query returns the parameters of the query.
func Query(c *fiber.Ctx) (Pairs, error) {
	return parsePairs(string(c.Context().URI().QueryString()), 0)
}

// parsePairs reads text of the type application/x-www-form-urlencoded. It refuses values longer than limit; 0 is no
// limit. The pairs share the memory of the text, so it must not be a buffer that is used again.
func parsePairs(text string, limit int) (Pairs, error) {
	var pairs Pairs
	for part := range strings.SplitSeq(text, "&") {
		if part == "" {
			continue
		}
		rawName, rawValue, _ := strings.Cut(part, "=")
		name, err := url.QueryUnescape(rawName)
		if err != nil {
			return nil, httperror.BadRequest("the name of a parameter has a malformed percent-escape")
		}
		value, err := url.QueryUnescape(rawValue)
		if err != nil {
			return nil, badValue(name, "has a malformed percent-escape")
		}
		if err := checkParameter(name, value, limit); err != nil {
			return nil, err
		}
		pairs = append(pairs, Pair{name, value})
	}
	return pairs, nil
}

func checkParameter(name, value string, limit int) error {
	if name == "" {
		return httperror.BadRequest("a parameter has no name: " + shorten("="+value))
	}
	if !utf8.ValidString(name) {
		return httperror.BadRequest("the name of a parameter is not UTF-8")
	}
	if !utf8.ValidString(value) {
		return badValue(name, "is not UTF-8")
	}
	if limit > 0 && len(value) > limit {
		return httperror.TooLarge("parameter " + shorten(name) + " is too long; send large values as a file")
	}
	return nil
}

func badValue(name, why string) error {
	return httperror.BadRequest("the value of parameter " + shorten(name) + " " + why)
}

// shorten returns text of a client in a form that is safe in a message.
func shorten(name string) string {
	return usertext.Shorten(strings.ToValidUTF8(name, "\uFFFD"), 60)
}
