package samedata

import (
	"bytes"
	"crypto/sha256"
	"io"

	"consort/shared/lazyregexp"
)

// The formats of this file are compared by their bytes, apart from the time of writing.

const matStart = "MATLAB 5.0 MAT-file"

func compareMAT(x, y *source) Result {
	const description = 116 // bytes with the platform and the date
	_, errX := x.Discard(description)
	_, errY := y.Discard(description)
	if errX != nil || errY != nil || !haveSameRest(x, y) {
		return different("the bytes of the variables differ")
	}
	return remarks{"the date in the header"}.result()
}

func haveSameRest(x, y *source) bool {
	a := sha256.New()
	b := sha256.New()
	_, errA := io.Copy(a, x)
	_, errB := io.Copy(b, y)
	return errA == nil && errB == nil && bytes.Equal(a.Sum(nil), b.Sum(nil))
}

var (
	pdfDates        = lazyregexp.New(`/(?:(?:Creation|Mod)Date ?\(D:[-+\dZ']+\)|ID ?\[ ?<\w{32}> ?<\w{32}> ?\])`)
	postScriptDates = lazyregexp.New(`\n%%CreationDate:[^\r\n]*`)
)

// compareDrawings compares PDF or PostScript.
func compareDrawings(x, y *source, dates *lazyregexp.Regexp) Result {
	undated := func(s *source) string {
		start, _ := io.ReadAll(io.LimitReader(s, maxTokenBytes)) // readRest returns the error
		return dates.ReplaceAllLiteralString(string(start), "\x00")
	}
	if undated(x) != undated(y) || !haveSameRest(x, y) {
		return bytesDiffer
	}
	return remarks{"the creation date"}.result()
}
