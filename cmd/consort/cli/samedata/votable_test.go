package samedata

import (
	"errors"
	"io"
	"strings"
	"testing"
)

// TestLargeText checks that only one piece of text is limited, not the length of the document.
func TestLargeText(t *testing.T) {
	const most = 256 << 10
	pieces := "<VOTABLE>" + strings.Repeat("<TD>0123456789</TD>", most/8) + "</VOTABLE>"
	large := "<VOTABLE><TD>" + strings.Repeat("x", 2*most) + "</TD></VOTABLE>"
	differ := func(a, b string) (Result, error) {
		return new(comparer).compareVOTable(newSource(strings.NewReader(a)), newSource(strings.NewReader(b)), most)
	}
	if got, err := differ(pieces, pieces); got.Verdict != SameData || err != nil {
		t.Errorf("many small texts: got %v, %v; want identical data", got, err)
	}
	if _, err := differ(large, large); !errors.Is(err, errTokenTooLarge) {
		t.Errorf("%v", err)
	}
	endless := io.MultiReader(strings.NewReader("<VOTABLE><!--"), zeros{})
	if _, err := new(comparer).compareVOTable(newSource(endless), newSource(strings.NewReader(pieces)), most); !errors.Is(err, errTokenTooLarge) {
		t.Errorf("%v", err)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = '0'
	}
	return len(p), nil
}
