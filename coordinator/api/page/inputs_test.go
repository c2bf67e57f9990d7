package page_test

import (
	"testing"

	"consort/coordinator/api/page"
	"consort/coordinator/command"
	"consort/shared/definition"
)

func TestFoldersAreOfferedFromFormat2(t *testing.T) {
	in := &definition.Input{Multiplicity: definition.Multiplicity{Min: 1, Max: 1}, ContentType: []string{"image/fits"}}
	for _, out := range []*command.Output{
		{Collection: true, ContentType: "image/fits"}, {Collection: true, Folder: true},
	} {
		if first, second := page.CanUse(1, in, out), page.CanUse(2, in, out); first || !second {
			t.Errorf("%v: offered in format 1: %t, in format 2: %t; want only in format 2", out, first, second)
		}
	}
}
