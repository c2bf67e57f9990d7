package samedata

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"consort/shared/fits"
	"consort/shared/lazyregexp"
)

const (
	clockPattern = `\d\d:\d\d(:\d\d(\.\d+|,\d{3,9})?)?(Z|[-+]\d\d:?\d\d)?`
	monthPattern = `(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)[a-z]*`
)

var (
	pixelCodes = map[int64]byte{8: 'B', 16: 'I', 32: 'J', 64: 'K', -32: 'E', -64: 'D'}

	// fitsNumbers has the numeric codes of TFORMn.
	fitsNumbers = map[byte]field{
		'B': {kind: 'u', width: 1}, 'I': {kind: 'i', width: 2}, 'J': {kind: 'i', width: 4}, 'K': {kind: 'i', width: 8},
		'E': {kind: 'f', width: 4}, 'C': {kind: 'f', width: 4}, 'D': {kind: 'f', width: 8}, 'M': {kind: 'f', width: 8},
	}

	// quantities also matches the numbers within words, as in "0.8arcsec".
	quantities = lazyregexp.New(`(?i)[-+]?(?:\d+\.?\d*|\.\d+)(?:[ed][-+]?\d+)?|\b(?:nan|inf)\b`)
	// times finds dates in the forms of ISO 8601, of the program date and of mail, each with or without its time.
	times = lazyregexp.New(`\b((Mon|Tue|Wed|Thu|Fri|Sat|Sun)[a-z]*,? +)?(` +
		`\d{4}[-/]\d\d[-/]\d\d|\d\d?[./]\d\d?[./]\d{4}|\d\d?[ -]` + monthPattern + `[ -]\d{4}|` +
		monthPattern + ` +\d\d?,? +(` + clockPattern + ` ([AP]M )?([A-Z]+ )?)?\d{4})((T|,? +(at )?)` + clockPattern + `)?`)
	// absolutePaths have the id of the job.
	absolutePaths = lazyregexp.New(`(?:^|[\s='"])/\pL[^\s'"]*/`)

	// exactCard matches dates, and the cards that change the value of each number.
	exactCard = lazyregexp.New(`JD|DATE|EPOCH|^[BT](ZERO|SCAL)`)
)

// fitsLayout returns the numbers of an HDU, without those in the heap.
func fitsLayout(h *fits.Header, size int64) *layout {
	l := &layout{rowSize: size, end: size}
	add := func(c fits.Column, scale, zero string) {
		f, isNumber := fitsNumbers[c.Code]
		if h.IsTextTable() {
			f = field{kind: 't', width: c.Size}
			isNumber = c.Code != 'A'
		}
		if isNumber && !c.InHeap && c.Size > 0 {
			l.fields = append(l.fields, field{c.Offset, c.Size, f.width, f.kind, binary.BigEndian, h.Float(scale, 1), h.Float(zero, 0)})
		}
	}

	switch extension := h.Text("XTENSION"); {
	case extension == "" || extension == "IMAGE":
		add(fits.Column{Code: pixelCodes[h.Integer("BITPIX", 0)], Size: size}, "BSCALE", "BZERO")
	case h.IsTable():
		l.rowSize = h.Integer("NAXIS1", 0)
		l.end = fits.Multiply(l.rowSize, h.Integer("NAXIS2", 0))
		columns, _ := h.Columns() // without columns, the bytes must be equal
		for _, c := range columns {
			add(c, "TSCAL"+c.Number, "TZERO"+c.Number)
		}
		slices.SortFunc(l.fields, func(a, b field) int { return cmp.Compare(a.offset, b.offset) })
	}
	return l
}

// compareCardValues reports whether two lists of cards differ only in numbers.
func (c *comparer) compareCardValues(a, b []fits.Card) (onlyNumbers bool) {
	return slices.EqualFunc(a, b, func(p, q fits.Card) bool {
		if p.Lines == q.Lines {
			return true
		}
		if p.Key != q.Key || p.Comment != q.Comment || p.Value == q.Value {
			return false
		}
		value, _, _ := strings.Cut(p.Lines, "/")
		return !strings.Contains(value, "'") && !exactCard.MatchString(p.Key) && c.compareWords(p.Value, q.Value)
	})
}

// remarkNumbers returns the numbers in cards such as HISTORY, apart from those in dates and paths.
func remarkNumbers(cards []fits.Card) string {
	var text strings.Builder
	for _, card := range cards {
		text.WriteString(card.Lines[min(8, len(card.Lines)):]) // a long text goes on in the next card
	}
	remark := absolutePaths.ReplaceAllString(times.ReplaceAllString(text.String(), "\x00"), " ")
	return strings.Join(quantities.FindAllString(remark, -1), " ")
}
