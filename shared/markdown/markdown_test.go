package markdown

import (
	"strings"
	"testing"
)

func TestHTML(t *testing.T) {
	for text, want := range map[string]string{
		"":                                 "",
		"the **flux** above `e_min`":       "the <strong>flux</strong> above <code>e_min</code>",
		"e_min to e_max, *.fits or *.txt":  "e_min to e_max, *.fits or *.txt",
		"mean <z> & <b onclick=x>more":     "mean &lt;z&gt; &amp; &lt;b onclick=x&gt;more",
		"<script>\nalert(1)\n</script>":    "&lt;script&gt;\nalert(1)\n&lt;/script&gt;",
		"[a](https://a.example/?b&c)":      `<a href="https://a.example/?b&amp;c">a</a>`,
		"see https://a.example/b.":         `see <a href="https://a.example/b">https://a.example/b</a>.`,
		"![plot](https://a.example/p)":     `<a href="https://a.example/p">plot</a>`,
		"[a](javascript:alert(1)) f[0](t)": "[a](javascript:alert(1)) f[0](t)",
		`[a](x"><b>)`:                      "[a](x&quot;&gt;&lt;b&gt;)",
		"<javascript:alert(1)>":            "&lt;javascript:alert(1)&gt;",
		"# Fit\n\n- a\n- b":                "<h2>Fit</h2>\n<ul>\n<li>a</li>\n<li>b</li>\n</ul>\n",
		strings.Repeat(">", 30) + "<b>":    strings.Repeat("&gt;", 30) + "&lt;b&gt;",
	} {
		if got := HTML(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestCostlyTextStaysSmall(t *testing.T) {
	for name, text := range map[string]string{
		"table": strings.Repeat("a|", 1000) + "\n" + strings.Repeat("-|", 1000) + strings.Repeat("\na", 1000),
		"links": strings.Repeat("[a] ", 2000) + "\n\n[a]: https://a.example/" + strings.Repeat("b", 10_000),
	} {
		if got := len(HTML(text)); got > 2*len(text) {
			t.Errorf("%s: %d bytes became %d", name, len(text), got)
		}
	}
}

func TestPlain(t *testing.T) {
	const want = `Fits <z> with Gammapy: a "b"`
	if got := Plain("# Fit\nFits <z> with [Gammapy](https://gammapy.org):\n\n- *a*\n- \"b\""); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTextThatWouldGrowStaysText(t *testing.T) {
	head := strings.Repeat("|a", 100) + "\n" + strings.Repeat("|-", 100) + "\n"
	for name, text := range map[string]string{
		"short rows":    head + strings.Repeat("a\n", 100),
		"repeated link": "[a]: https://a.example/" + strings.Repeat("b", 1000) + "\n\n" + strings.Repeat("[a] ", 100),
	} {
		if got := HTML(text); got != text {
			t.Errorf("%s: got %d bytes, want the text of %d", name, len(got), len(text))
		}
	}
	if got := HTML(head + strings.Repeat(strings.Repeat("|a", 100)+"\n", 100)); !strings.HasPrefix(got, "<table>") {
		t.Errorf("full rows: got %.50q, want a table", got)
	}
}

func TestParagraphFullOfMarksStaysText(t *testing.T) {
	for _, marks := range []string{"*a_ ", "[a](", "<!--a", "~a* "} {
		if !IsCostly(strings.Repeat(marks, 12_000)) {
			t.Errorf("%q 12,000 times is converted, want it shown as text", marks)
		}
	}
	for _, usual := range []string{"Some *marks* in a [paragraph](https://a.example).\n\n", "| e_min | **12.5** | flux |\n"} {
		if IsCostly(strings.Repeat(usual, 120)) {
			t.Errorf("%q 120 times is shown as text, want it converted", usual)
		}
	}
}
