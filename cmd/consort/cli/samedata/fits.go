package samedata

import (
	"bytes"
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
func compareFITS(x, y *source) (Result, error) {
	var found remarks
	card := "" // the first that differs
	for hdu := 0; ; hdu++ {
		a, errA := readHeader(x, hdu)
		b, errB := readHeader(y, hdu)
		switch {
		case errA != nil || errB != nil:
			return Result{}, cmp.Or(errA, errB)
		case a == nil && b == nil && card != "":
			return different("%sthe bytes of the data are identical", card), nil
		case a == nil && b == nil:
			return found.result(), nil
		case a == nil || b == nil:
			return different("%sone file ends before HDU %d", card, hdu), nil
		}

		// STILTS describes its tables in a VOTable, which is the data of the first HDU and has the time of writing.
		isVOTable := hdu == 0 && a.Text("VOTMETA") == "T" && b.Text("VOTMETA") == "T"
		if key, differs := compareCards(dataCards(a, isVOTable), dataCards(b, isVOTable)); differs && card == "" {
			card = fmt.Sprintf("HDU %d: card %s; ", hdu, keyName(key))
		}
		for _, key := range remarkCards {
			if _, differs := compareCards(cardsWith(a, key), cardsWith(b, key)); differs {
				found.add(fmt.Sprintf("card %s of HDU %d", keyName(key), hdu))
			}
		}

		if where, err := compareData(x, y, a, b, isVOTable); err != nil || where != "" {
			return different("%sHDU %d: %s", card, hdu, where), err
		}
	}
}

// readHeader returns nil after the last HDU. The current standard permits nothing there (FITS 4.0, section 3.5), so
// anything else is malformed.
func readHeader(s *source, hdu int) (*fits.Header, error) {
	start, err := s.Peek(len(fits.ExtensionStart))
	if err == io.EOF && len(start) == 0 {
		return nil, nil
	}
	if hdu > 0 && string(start) != fits.ExtensionStart {
		return nil, malformed("HDU %d is not an extension", hdu)
	}
	h, err := fits.ReadHeader(s, maxHeader)
	if err != nil {
		return nil, malformed("HDU %d: %w", hdu, err)
	}
	return h, nil
}

// dataCards returns the cards that describe the data.
func dataCards(h *fits.Header, isVOTable bool) []fits.Card {
	var cards []fits.Card
	for _, c := range h.Cards {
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

// compareData compares the data after two headers, and returns where they differ, or "".
func compareData(x, y *source, a, b *fits.Header, isVOTable bool) (string, error) {
	sizeA, errA := a.DataSize()
	sizeB, errB := b.DataSize()
	switch {
	case errA != nil || errB != nil:
		return "", cmp.Or(errA, errB)
	case isVOTable:
		result, err := compareVOTable(io.LimitReader(x, sizeA), io.LimitReader(y, sizeB), maxTokenBytes)
		if err != nil || result.Verdict == Different {
			return result.Reason, err
		}
	case sizeA != sizeB:
		return "the data have different sizes", nil
	default:
		if at, err := compareBytes(x, y, sizeA); err != nil || at >= 0 {
			return fmt.Sprintf("data at byte %d", at), err
		}
	}
	if err := fits.SkipPadding(x, sizeA); err != nil {
		return "", err
	}
	return "", fits.SkipPadding(y, sizeB)
}

// compareBytes compares the next size bytes. It returns the position of the first difference, or -1.
func compareBytes(x, y *source, size int64) (int64, error) {
	a, b := make([]byte, 64<<10), make([]byte, 64<<10)
	for at := int64(0); at < size; {
		n := min(size-at, int64(len(a)))
		if _, err := io.ReadFull(x, a[:n]); err != nil {
			return -1, fits.Short(err)
		}
		if _, err := io.ReadFull(y, b[:n]); err != nil {
			return -1, fits.Short(err)
		}
		if !bytes.Equal(a[:n], b[:n]) {
			for i := range n {
				if a[i] != b[i] {
					return at + i, nil
				}
			}
		}
		at += n
	}
	return -1, nil
}
