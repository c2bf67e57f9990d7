package study

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// TestNotationOfFacts has every form of the notation that published crates store.
func TestNotationOfFacts(t *testing.T) {
	var s Summary
	for i := range 6 {
		j := &userapi.JobRecord{
			Values: []siteapi.Parameter{
				{Name: "bands", Values: []string{"g", "r"}},
				{Name: "long", Values: []string{strings.Repeat("a", 121)}},
				{Name: "odd", Values: []string{fmt.Sprint(i % 2)}},
				{Name: "password", Secret: true},
				{Name: "x", Values: []string{fmt.Sprint(12 - i)}},
			},
			Inputs: []userapi.RecordInput{{Name: "image", FileName: "m51.fits", SHA256: strings.Repeat("b", 64)}},
		}
		if i < 1 {
			j.Inputs = append(j.Inputs, userapi.RecordInput{Name: "flat"})
		}
		if i < 2 {
			j.Inputs = append(j.Inputs, userapi.RecordInput{Name: "mask", URL: "https://a.example/m"})
		}
		s.Add(j)
	}

	want := [][]string{
		{"bands = g, r", "image = m51.fits (sha256 bbbbbbbbbbbb)", "long = " + strings.Repeat("a", 119) + "…", "password = (secret)"},
		{"flat = (not known) in 1 row", "mask = https://a.example/m in 2 rows", "odd = 0, 1", "x = 7 to 12 (6 values)"},
	}
	if diff := cmp.Diff(want, [][]string{s.Facts().Fixed, s.Facts().Varied}); diff != "" {
		t.Errorf("published crates would be inconsistent (-want +got):\n%s", diff)
	}
}

func TestCreditOfRelease(t *testing.T) {
	for _, c := range []struct {
		command, stated string
		isAccepted      bool
	}{
		{"psql postgres://me:pw@db.example/a", "psql postgres://db.example/a", true},
		{"psql postgres://me:pw@db.example/a", "psql postgres://me:pw@db.example/a", true},
		{"get https://a.example/?authz=1&token=2", "get https://a.example/?authz=1&token=", true},
		{"get https://a.example/é?token=2", "get https://a.example/%C3%A9?token=", true},
		{"get https://a.example/?token=2", "get https://b.example/?token=", false},
		{"fit.py 1", "fit.py 2", false},
	} {
		d := &definition.Definition{Script: &definition.Script{Line: c.command}}
		got := ExpectedCredit(d, userapi.Credit{Command: c.stated}).Command
		if (got == c.stated) != c.isAccepted {
			t.Errorf("got the command %q, want %+v", got, c)
		}
	}
}
