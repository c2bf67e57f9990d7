package samedata

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"

	"consort/shared/fits"
)

const maxHeader = 8 << 20 // bytes: 100,000 cards

var (
	// writingCards change whenever a file is written.
	writingCards = []string{"DATE", "DATE-HDU", "CHECKSUM", "ZHECKSUM"}

	// remarkCards are text for people. They do not change what the data mean.
	remarkCards = []string{"HISTORY", "COMMENT", ""}
)

// compareFITS compares headers and data of each HDU. After a card that differs it reads on, so that the reason can
// state whether the data differ too.
func (c *comparer) compareFITS(x, y *source) (Result, error) {
	var found remarks
	cards := sameData
	data := sameData
	for hdu := 0; ; hdu++ {
		a, errA := readHeader(x, hdu)
		b, errB := readHeader(y, hdu)
		if errA != nil || errB != nil {
			return Result{}, cmp.Or(errA, errB)
		}
		if a == nil || b == nil {
			if a != b {
				data.worsen(different("one file ends before HDU %d", hdu))
			}
			break
		}

		// STILTS describes its tables in a VOTable, which is the data of the first HDU and has the time of writing.
		isVOTable := hdu == 0 && a.Text("VOTMETA") == "T" && b.Text("VOTMETA") == "T"
		got, inStep, err := c.compareData(x, y, a, b, isVOTable)
		if err != nil {
			return Result{}, err
		}
		got.Reason = fmt.Sprintf("HDU %d: %s", hdu, got.Reason)
		data.worsen(got)

		p := dataCards(a, isVOTable, got.Verdict)
		q := dataCards(b, isVOTable, got.Verdict)
		if key, differs := compareCards(p, q); differs {
			cards.worsen(changed(c.compareCardValues(p, q), "HDU %d: card %s; ", hdu, keyName(key)))
		}
		cards.worsen(c.compareRemarks(a, b, hdu, &found))
		if !inStep {
			break
		}
	}

	verdict := min(cards.Verdict, data.Verdict)
	if verdict == SameData {
		return found.result(), nil
	}
	return Result{Verdict: verdict, Reason: cards.Reason + cmp.Or(data.Reason, "the bytes of the data are identical")}, nil
}

// compareRemarks is stricter than the standard, for which these cards have no value: a number in them can be a result.
func (c *comparer) compareRemarks(a, b *fits.Header, hdu int, found *remarks) Result {
	result := sameData
	for _, key := range remarkCards {
		if _, differs := compareCards(cardsWith(a, key), cardsWith(b, key)); !differs {
			continue
		}
		found.add(fmt.Sprintf("card %s of HDU %d", keyName(key), hdu))

		p := remarkNumbers(cardsWith(a, key))
		q := remarkNumbers(cardsWith(b, key))
		if p != q && cardsWith(a, key) != nil && cardsWith(b, key) != nil {
			result.worsen(changed(c.compareWords(p, q), "HDU %d: a number in card %s; ", hdu, keyName(key)))
		}
	}
	return result
}

// readHeader returns nil after the last HDU. The current standard permits nothing there (FITS 4.0, section 3.5), so
// anything else is malformed.
func readHeader(s *source, hdu int) (*fits.Header, error) {
	start, err := s.Peek(len(fits.ExtensionStart))
	if err == io.EOF && len(start) == 0 {
		return nil, nil
	}
	if hdu > 0 && string(start) != fits.ExtensionStart {
		return nil, fmt.Errorf("HDU %d is not an extension", hdu)
	}
	h, err := fits.ReadHeader(s, maxHeader)
	if err != nil {
		return nil, fmt.Errorf("HDU %d: %w", hdu, err)
	}
	return h, nil
}

// dataCards returns the cards that describe the data.
func dataCards(h *fits.Header, isVOTable bool, data Verdict) []fits.Card {
	var cards []fits.Card
	for _, c := range h.Cards {
		if c.Key == "DATASUM" && data == WithinTolerance { // it changes with the numbers
			continue
		}
		if c.Key == "DATASUM" || c.Key == "ZDATASUM" {
			c.Lines = c.Key + c.Value // the comment usually has the time
		}
		ofText := isVOTable && (c.Key == "NAXIS1" || c.Key == "DATASUM")
		if !ofText && !slices.Contains(writingCards, c.Key) && !slices.Contains(remarkCards, c.Key) {
			cards = append(cards, c)
		}
	}
	return cards
}

func cardsWith(h *fits.Header, key string) (cards []fits.Card) {
	for _, c := range h.Cards {
		if c.Key == key {
			cards = append(cards, c)
		}
	}
	return cards
}

// compareCards returns the keyword of the first card that differs.
func compareCards(a, b []fits.Card) (key string, differs bool) {
	for i := range max(len(a), len(b)) {
		switch {
		case i >= len(a) || i < len(b) && len(b) > len(a) && a[i].Key != b[i].Key:
			return b[i].Key, true
		case i >= len(b) || a[i].Lines != b[i].Lines:
			return a[i].Key, true
		}
	}
	return "", false
}

func keyName(key string) string {
	if key == "" {
		return "without a keyword"
	}
	return strconv.Quote(key)
}

// compareData compares the data after two headers. inStep reports whether both files are then at their next HDU.
func (c *comparer) compareData(x, y *source, a, b *fits.Header, isVOTable bool) (result Result, inStep bool, err error) {
	sizeA, errA := a.DataSize()
	sizeB, errB := b.DataSize()
	switch {
	case errA != nil || errB != nil:
		return Result{}, false, cmp.Or(errA, errB)
	case isVOTable:
		result, err = c.compareVOTable(io.LimitReader(x, sizeA), io.LimitReader(y, sizeB), maxTokenBytes)
	case sizeA != sizeB:
		return different("the data have different sizes"), false, nil
	default:
		l := fitsLayout(a, sizeA)
		if !slices.Equal(l.fields, fitsLayout(b, sizeB).fields) {
			l.fields = nil
		}
		result, err = c.compareArrays(x, y, sizeA, l)
	}
	if err != nil || isVOTable && result.Verdict == Different {
		return result, false, err
	}

	if err := fits.SkipPadding(x, sizeA); err != nil {
		return result, false, err
	}
	return result, true, fits.SkipPadding(y, sizeB)
}
