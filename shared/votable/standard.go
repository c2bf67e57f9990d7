package votable

import (
	_ "embed"
	"strings"
	"sync"

	"consort/shared/lazyregexp"
	"consort/shared/units"
)

// Authors write units and UCDs freely, but a strict reader refuses a whole document for one that is not standard.

// Standard returns the field with its unit in the spelling of VOUnits. A unit or UCD that its standard does not have
// moves to the description.
func (f Field) Standard() Field {
	if unit := units.VOTable(f.Unit); unit != "" || units.IsNone(f.Unit) {
		f.Unit = unit
	} else {
		f.Description = strings.TrimSpace(f.Description + " (unit: " + f.Unit + ")")
		f.Unit = ""
	}
	if f.UCD != "" && !isUCD(f.UCD) {
		f.Description = strings.TrimSpace(f.Description + " (UCD: " + f.UCD + ")")
		f.UCD = ""
	}
	return f
}

//go:embed ucdwords.txt
var ucdWordList string

// ucdPlaces has the place that each word can have in a UCD: first, later or anywhere.
var ucdPlaces = sync.OnceValue(func() map[string]string {
	places := map[string]string{}
	for line := range strings.Lines(ucdWordList) {
		place, words, _ := strings.Cut(line, " ")
		if place == "#" {
			continue
		}
		for word := range strings.FieldsSeq(words) {
			places[word] = place
		}
	}
	return places
})

// foreignWord is a word with the prefix of another vocabulary.
var foreignWord = lazyregexp.New(`^[a-z0-9][a-z0-9_-]*:[a-z0-9][a-z0-9_.-]*$`)

// isUCD reports whether each word of a UCD is in the vocabulary, and is allowed at its place.
func isUCD(ucd string) bool {
	at := "first"
	for word := range strings.SplitSeq(strings.ToLower(ucd), ";") {
		word = strings.TrimPrefix(word, "ivoa:")
		place := ucdPlaces()[word]
		if place != at && place != "anywhere" && !foreignWord.MatchString(word) {
			return false
		}
		at = "later"
	}
	return true
}
