package inputs

import (
	"slices"
	"strings"
	"testing"

	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestOpusNames has the names that OPUS 1.0.1 gave the same files, apart from the ids of new files.
func TestOpusNames(t *testing.T) {
	sum := strings.Repeat("ab", 32)
	names := opusNames{prefix: definition.PrefixID, stored: map[string]bool{}, given: map[string]bool{}}
	var got []string
	for _, sent := range []siteapi.Input{
		{FileName: "out.txt", FormerID: "fc05eb", IsResult: true},
		{FileName: "out.txt", FormerID: "fc05eb", IsResult: true},
		{FileName: "81a489_p1.dat", FormerID: "81a489"},
		{FileName: "a--b.txt", SHA256: sum, IsResult: true},
		{FileName: "a--b.txt", SHA256: sum},
		{FileName: "r.txt", URL: "https://example.org/r.txt"},
	} {
		in := &input{Input: sent, def: &definition.Input{File: "./"}, transfer: siteapi.Transfer{SHA256: "0b95eb77"}}
		got = append(got, names.of(in, sent.FileName))
	}
	want := []string{"fc05eb_out.txt", "fc05eb_out_1.txt", "81a489_p1.dat", "ababab_a--b.txt", "ababab_a-b.txt", "0b95eb_r.txt"}
	if !slices.Equal(got, want) {
		t.Errorf("the names are\n%q, want\n%q", got, want)
	}
}
