package sweep

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

var nameParts = regexp.MustCompile(`[0-9]+|[^0-9]+`)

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
