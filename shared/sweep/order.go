package sweep

import (
	"cmp"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

var nameParts = lazyregexp.New(`[0-9]+|[^0-9]+`)

// CompareNames orders names as people count: night-2 comes before night-10.
func CompareNames(a, b string) int {
	order := slices.CompareFunc(nameParts.FindAllString(a, -1), nameParts.FindAllString(b, -1), func(x, y string) int {
		if !isDigit(x[0]) || !isDigit(y[0]) {
			return strings.Compare(x, y)
		}
		x, y = strings.TrimLeft(x, "0"), strings.TrimLeft(y, "0")
		return cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y))
	})
	return cmp.Or(order, strings.Compare(a, b))
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// ShortName returns the name of a row for people. A long name loses the last decimals of its numbers, then its middle.
func ShortName(name string) string {
	const short, longest = 16, 40
	if len(name) <= short {
		return name
	}
	letters := []rune(usertext.ShortenDecimals(name))
	if len(letters) > longest {
		return string(letters[:longest/2-1]) + "…" + string(letters[len(letters)-longest/2:])
	}
	return string(letters)
}

// ShortNames is ShortName for the names of a table. Names that would become equal stay whole.
func ShortNames(names []string) []string {
	short, count := make([]string, len(names)), map[string]int{}
	for i, name := range names {
		short[i] = ShortName(name)
		count[short[i]]++
	}
	for i, name := range names {
		if count[short[i]] > 1 {
			short[i] = name
		}
	}
	return short
}
