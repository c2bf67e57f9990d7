package helppage

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRender(t *testing.T) {
	const example = "```sh\ncurl http://127.0.0.1:8080/rest https://consort.example.org/sync\n```"
	for _, c := range []struct{ file, markdown, want string }{
		{"users/a.md", "[b](b.md#c)", `<a href="/p/help/users/b#c">b</a>`},
		{"users/a.md", "[b](../README.md#c)", `<a href="/p/help#c">b</a>`},
		{"users/a.md", "[b](#c) [d](https://example.org/e.md)", `<a href="#c">b</a> <a href="https://example.org/e.md">`},
		{"users/a.md", "[b](../../CHANGELOG.md#c)", `<a href="/p/help/changelog#c">b</a>`},
		{changelogFile, "[b](docs/users/sweeps.md#c)", `<a href="/p/help/users/sweeps#c">b</a>`},
		{"users/a.md", "![b](../images/b.png)", `<img src="/p/help/images/b.png" alt="b">`},
		{"a.md", "[the *first* page](../README.md)", "<p>the <em>first</em> page (README.md in the source of Consort)</p>"},
		{"a.md", "## `GET /a/{b}`, too\n## GET ab too", `<h2 id="get-ab-too-1">`},
		{"a.md", `<a id="b" onclick="c"></a>`, "raw HTML omitted"},
		{"a.md", "| a |\n| --: |\n| 1 |", `<td align="right">1</td>`},
		{"users/a.md", example, "curl https://a&amp;b/p/rest https://a&amp;b/p/sync"},
		{"users/a.md", "The default is `http://127.0.0.1:8080`.", "<code>http://127.0.0.1:8080</code>"},
		{"operators/a.md", example, "curl http://127.0.0.1:8080/rest https://consort.example.org/sync"},
	} {
		p, err := render([]byte("# Title\n\n"+c.markdown+"\n"), c.file, "/p/help", "https://a&b/p")
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(p.Body), c.want) {
			t.Errorf("%q in %s: got %s, want %s in it", c.markdown, c.file, p.Body, c.want)
		}
	}
}

func TestContents(t *testing.T) {
	sections := []heading{{2, "a", "A"}, {2, "b", "b"}, {2, "c", "C"}, {2, "d", "D"}}
	const four = "## A\n## `b`\n## C\n## D\n"
	for markdown, want := range map[string][]heading{
		"## A\n## B\n":   nil,
		four + "### E\n": append(sections, heading{3, "e", "E"}),

		four + strings.Repeat("### E\n", maxContents): sections,
	} {
		p, err := render([]byte("# Title\n"+markdown), "a.md", "/help", "")
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, p.Contents); diff != "" {
			t.Errorf("table of contents of %q (-want +got):\n%s", markdown, diff)
		}
	}
}
