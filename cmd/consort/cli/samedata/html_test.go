package samedata_test

import (
	"strings"
	"testing"

	"consort/cmd/consort/cli/samedata"
)

// The pages are invented, after the places in which Plotly and Bokeh write their ids.
func TestRandomIDsInHTML(t *testing.T) {
	const (
		plotly = `<div><div id="$A"></div><script>Plotly.newPlot("$A", [{"y": [1.5]}])</script></div>`
		bokeh  = "<!DOCTYPE html>\n<html><div id=\"$A\"></div>\n{\"$B\":{}}\n[{\"docid\":\"$B\",\"roots\":{\"p1\":\"$A\"}}]"
		two    = `<html><div id="$A"></div><div id="$B"></div>`
	)
	first := strings.NewReplacer("$A", "11111111-1111-4111-8111-111111111111", "$B", "22222222-2222-4222-8222-222222222222")
	second := strings.NewReplacer("$A", "aaaaaaaa-aaaa-4aaa-8aaa-aaaaaaaaaaaa", "$B", "bbbbbbbb-bbbb-4bbb-8bbb-bbbbbbbbbbbb")
	for name, c := range map[string]struct {
		a, b string
		want samedata.Verdict
	}{
		"Plotly":          {plotly, plotly, samedata.SameData},
		"Bokeh":           {bokeh, bokeh, samedata.SameData},
		"another number":  {plotly, strings.Replace(plotly, "1.5", "1.6", 1), samedata.Different},
		"another element": {two + "draw('$A')", two + "draw('$B')", samedata.Different},
		"a UUID as data":  {"<html><td>$A</td>", "<html><td>$A</td>", samedata.Different},
		"no HTML":         {`row id="$A"`, `row id="$A"`, samedata.Different},
	} {
		got, err := samedata.Options{}.Compare(t.Context(), strings.NewReader(first.Replace(c.a)), strings.NewReader(second.Replace(c.b)))
		if err != nil || got.Verdict != c.want {
			t.Errorf("%s: got %v and the error %v, want %v", name, got, err, c.want)
		}
	}
}
