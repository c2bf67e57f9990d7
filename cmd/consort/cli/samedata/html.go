package samedata

import (
	"io"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/table"
)

const uuidPattern = `[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}`

var (
	randomUUID = lazyregexp.New(uuidPattern)
	// htmlID finds the id of an element, or of a Bokeh document. Any other UUID can be data, such as a cell of a table.
	htmlID = lazyregexp.New(`(?:\sid=["']|"docid": ?")(` + uuidPattern + `)`)
)

// isHTML also accepts a fragment, which Plotly can write.
func (s *source) isHTML() bool {
	root := strings.ToLower(table.RootElement(string(s.head(table.SniffBytes))))
	return root == "html" || root == "div"
}

// withNumberedIDs replaces the random ids of a page with numbers, in the order in which the ids are defined.
func withNumberedIDs(s *source) *source {
	start, _ := io.ReadAll(io.LimitReader(s, maxTokenBytes)) // readRest returns the error
	page := string(start)

	numbers := map[string]int{}
	for _, m := range htmlID.FindAllStringSubmatch(page, -1) {
		if _, isKnown := numbers[m[1]]; !isKnown {
			numbers[m[1]] = len(numbers)
		}
	}
	page = randomUUID.ReplaceAllStringFunc(page, func(uuid string) string {
		if n, isID := numbers[uuid]; isID {
			return "random-id-" + strconv.Itoa(n)
		}
		return uuid
	})
	return newSource(io.MultiReader(strings.NewReader(page), s))
}

func (c *comparer) compareHTML(a, b *source) (Result, error) {
	x := withNumberedIDs(a)
	y := withNumberedIDs(b)
	result, err := c.compareText(x, y)

	isRead := x.readRest() == nil && y.readRest() == nil
	if isRead && x.hasBytesOf(y) { // also if a line is too long for compareText
		return remarks{"random ids"}.result(), nil
	}
	return result, err
}
