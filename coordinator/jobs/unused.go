package jobs

import (
	"maps"
	"slices"
	"strings"

	"consort/shared/definition"
)

// unusedParts returns a warning for each part of a valid request that does not reach the code as it was sent.
func unusedParts(d *definition.Definition, r Request) (doubts []definition.Problem) {
	for _, name := range slices.Sorted(maps.Keys(r.Parameters)) {
		texts := slices.DeleteFunc(slices.Clone(r.Parameters[name]), func(text string) bool { return text == "" })
		switch in := d.Input(name); {
		case len(texts) == 0, d.Parameter(name) != nil, strings.HasPrefix(strings.ToLower(name), definition.ResourcePrefix):
		case in == nil: // a field of UWS or DALI, which clients may send to any service
			doubts = append(doubts, definition.Problem{Name: name, Why: "has no effect here"})
		case losesOrder(in, texts, r.Uploads):
			doubts = append(doubts, definition.Problem{Name: in.Name, Why: "the code receives the files in this " +
				"order: results and URLs, then files sent with the request, then files given as upload:ID"})
		}
	}
	return doubts
}

// losesOrder reports whether an input has files of several kinds. A request has an order only within each kind.
func losesOrder(in *definition.Input, texts []string, uploads []Upload) bool {
	isOther := func(text string) bool { return !isUploadReference(text) }
	return slices.ContainsFunc(uploads, func(u Upload) bool { return strings.EqualFold(u.Name, in.Name) }) ||
		slices.ContainsFunc(texts, isUploadReference) && slices.ContainsFunc(texts, isOther)
}
