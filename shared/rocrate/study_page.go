package rocrate

import (
	_ "embed"
	"html"
	"io"
	"strings"
	"sync"
	"text/template"

	"consort/shared/definition"
	"consort/shared/study"
)

//go:embed study_page.tmpl
var pageText string

// The page escapes each text itself, because the output of html/template may change with the version of Go.
var pageTemplate = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"text": html.EscapeString, "licenceURL": licenceURL, "orcidURL": study.ORCIDURL,
	}).Parse(pageText))
})

// pageFiles is a list of files. Those that the crate lacks are only counted.
type pageFiles struct {
	Links        []pageLink
	More, Absent int
}

type pageLink struct{ Text, URL string }

func (p *pageFiles) add(c *contents, name string, item Item) {
	const most = 30
	place := item.Place
	if !c.hasPlace(place) {
		place = c.byHash[item.SHA256]
	}

	switch {
	case place == "":
		p.Absent++
	case len(p.Links) == most:
		p.More++
	default:
		p.Links = append(p.Links, pageLink{name, relative(place)})
	}
}

// Count includes the files that the crate lacks.
func (p *pageFiles) Count() int { return len(p.Links) + p.More + p.Absent }

func (p *pageFiles) summary() string {
	if p.Count() == 1 && p.Links != nil {
		return p.Links[0].Text
	}
	return study.Count(p.Count(), "file")
}

// pageCode is what the page says about a code.
type pageCode struct {
	Title               string
	Lines               []study.Line
	Project, Definition pageFiles
}

func (s *Study) pageCode(i int, c *contents) *pageCode {
	code := &s.Codes[i]
	p := &pageCode{Title: study.Label(code), Lines: []study.Line{
		{Topic: "title", Text: code.Title},
		{Topic: "authors", Text: strings.Join(code.Authors, "; ")},
		{Topic: "cite", Text: strings.Join(code.Cite, " ")},
		{Topic: "licence", Text: code.CodeLicence},
		{Topic: "licence of results", Text: code.ResultsLicence},
		{Topic: "dependencies", Text: study.DependenciesText(*code)},
		{Topic: "digest", Text: code.Digest},
	}}

	for _, item := range s.CodeItems(i) {
		isCopy := code.Command != "" && strings.HasPrefix(item.Path, definition.SourceDir) // of a file in the script's folder
		if item.Kind == OfFolder {
			p.Project.add(c, item.Name, item)
		} else if item.Kind == OfSource && !isCopy {
			p.Definition.add(c, item.Path, item)
		}
	}
	return p
}

func (w *StudyWriter) writePage(to io.Writer) error {
	steps, err := w.pageSteps(&w.contents)
	if err != nil {
		return err
	}
	diagram, err := w.diagram(steps)
	if err != nil {
		return err
	}

	var codes []*pageCode
	for i := range w.Codes {
		codes = append(codes, w.pageCode(i, &w.contents))
	}
	return pageTemplate().Execute(to, map[string]any{
		"Title": w.title(), "Licences": w.Licences(), "Study": w.Study,
		"Figures": w.figures, "Diagram": diagram, "Steps": steps, "Codes": codes,
	})
}
