package rocrate

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"consort/shared/schemas"
	"consort/shared/study"
)

// citedCrate writes firstCrate anew, for one result of each step. The crate lacks the first step's results.
func citedCrate(t *testing.T) []byte {
	a := must(Open(firstCrate))
	defer a.Close()
	must(a.Check(t.Context()))

	items := append(a.CodeItems(0), a.CodeItems(1)...)
	a.Subjects = make([]Subject, 2)
	for step := range a.Steps {
		must(0, a.EachJob(step, func(j JobItems) error {
			result := j.Items[len(j.Items)-1]
			a.Subjects[1-step] = Subject{Step: step, Job: j.ID, Output: result.Output, Path: result.Path}
			if step == 1 {
				items = append(items, result)
			}
			return nil
		}))
	}
	a.Format = StudyFormat
	a.Cite(Citation{Title: "<script>Gas", Licences: []string{"MIT", "https://example.org/terms"}, Authors: []study.Author{
		{Name: "<script>Vera", ORCID: "https://orcid.org/0000-0002-1825-0097", Affiliation: "<script>DTM"},
		{Name: "The Team", IsOrganisation: true},
	}})

	var data bytes.Buffer
	w := a.NewWriter(&data)
	for _, item := range items {
		must(0, w.Add(item, must(a.Read(item.SHA256))))
	}
	must(0, w.Close())
	return data.Bytes()
}

func wantInOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		_, rest, isFound := strings.Cut(text, part)
		if !isFound {
			t.Fatalf("want %q in:\n%s", part, text)
		}
		text = rest
	}
}

func TestCitedCrate(t *testing.T) {
	data := citedCrate(t)
	report, err := checkCrate(t, func(to io.Writer) { must(to.Write(data)) })
	if err != nil || report.Warnings != nil {
		t.Errorf("got %+v and %v, want a consistent crate", report, err)
	}

	entries := unzip(t, data)
	wantInOrder(t, entries[pageFile], "<h1>&lt;script&gt;Gas", "Vera", "The Team", "spdx.org/licenses/MIT",
		"<figure>\n<pre", "step 2", "step 1", "not in the crate", "<svg", `href="#step-2"`, "</svg>",
		"consort reproduce CRATE", `id="step-2"`, "from step 1", "Methods", "BibTeX", `id="files"`, "definition.toml")
	if strings.Contains(entries[pageFile], "<script") {
		t.Error("want the authors' texts escaped")
	}
	wantInOrder(t, entries[metadataFile], `"author":[{"@id":"https://orcid.org/0000-0002-1825-0097"},{"@id":"#author-2"}]`,
		`"license":[{"@id":"https://spdx.org/licenses/MIT"},{"@id":"https://example.org/terms"}]`,
		`"mainEntity":[{"@id":"results/2-`, `"name":"<script>Gas"`)

	t.Run("validators", func(t *testing.T) {
		if problems := schemas.CrateProblems(t, unpack(t, entries)); problems != "" {
			t.Errorf("want a valid crate, got:\n%s", problems)
		}
	})
}

func TestFigures(t *testing.T) {
	const notebook = `{"nbformat": 4, "cells": [{"outputs": [{"data": {"image/png": %q}}]}]}`
	for _, c := range []struct{ name, content, want string }{
		{"a #1.SVG", "<svg/>", `<img src="a%20%231.SVG"`},
		{"a.pdf", "%PDF-1.4 /MediaBox [ 0 0\n400 200 ]", "aspect-ratio: 2.000"},
		{"a.pdf", "<html>", "cannot show"},
		{"a.ipynb", fmt.Sprintf(notebook, `AA"`), `<img src="data:image/png;base64,AA&#34;"`},
		{"a.csv", "\ufeffx,y\r\n<1,2\r\n", ">x,y\n&lt;1,2\n</pre>"},
		{"a.txt", strings.Repeat("σ\n", startBytes), ">" + strings.Repeat("σ\n", mostLines) + "</pre>"},
		{"a.txt", "https://example.org/a?token=hush", "<figure>\n<figcaption>"},
		{"a.npy", "\x93NUMPY\x01\x00", "cannot show"},
		{"a.eps", "%!PS-Adobe", "cannot show"},
		{"a.png", "", "is empty"},
	} {
		w := &figureWriter{pageFigure: &pageFigure{item: Item{Place: c.name}}}
		w.item.Size = int64(must(io.WriteString(w, c.content)))
		w.show(w.start)

		var page strings.Builder
		must(0, pageTemplate().ExecuteTemplate(&page, "figure", w.pageFigure))
		wantInOrder(t, page.String(), c.want)
	}
}
