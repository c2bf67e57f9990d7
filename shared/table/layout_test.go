package table_test

import (
	"encoding/json"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/shared/table"
)

// TestLayoutsOfPython has the cases of test_layouts_of_the_server in shared/python, which finds layouts by itself.
func TestLayoutsOfPython(t *testing.T) {
	type layout struct {
		Text  string
		Names []string // nil: the text has none
		Rows  [][]string
	}
	var cases []layout
	if data, err := os.ReadFile("testdata/layouts.json"); err != nil || json.Unmarshal(data, &cases) != nil {
		t.Fatalf("cannot read the cases: %v", err)
	}

	for _, want := range cases {
		r, err := table.NewReader(strings.NewReader(want.Text), table.Options{})
		if err != nil {
			t.Fatalf("%q: %v", want.Text, err)
		}
		got := layout{Text: want.Text}
		for _, c := range r.Columns {
			if want.Names != nil {
				got.Names = append(got.Names, c.Name)
			}
		}
		for row, err := r.Next(); err != io.EOF; row, err = r.Next() {
			if err != nil {
				t.Fatalf("%q: %v", want.Text, err)
			}
			got.Rows = append(got.Rows, append([]string(nil), row.Cells...))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got): %s", diff)
		}
	}
}
