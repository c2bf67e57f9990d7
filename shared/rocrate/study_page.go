package rocrate

import (
	_ "embed"
	"html"
	"io"
	"path"
	"slices"
	"strings"
	"text/template"

	"consort/shared/study"
)

//go:embed study_page.tmpl
var pageText string

// The page escapes each text itself, because the output of html/template may change with the version of Go.
var pageTemplate = template.Must(template.New("").Funcs(template.FuncMap{"text": html.EscapeString}).Parse(pageText))

// pageSection is a step or a code.
type pageSection struct {
	Title    string
	Lines    []study.Line
	Links    []pageLink
	Pictures []pageLink
	More     int // files without a link
}

type pageLink struct{ Text, URL string }

func (p *pageSection) link(c *contents, place string) {
	const most = 12
	link := pageLink{place, relative(place)}
	switch {
	case !c.hasPlace(place):
	case len(p.Links) == most:
		p.More++
	case slices.Contains([]string{".png", ".jpg", ".jpeg"}, strings.ToLower(path.Ext(place))):
		p.Pictures = append(p.Pictures, link)
		fallthrough
	default:
		p.Links = append(p.Links, link)
	}
}

func (s *Study) writePage(to io.Writer, c *contents) error {
	steps, codes, titles := make([]pageSection, len(s.Steps)), make([]pageSection, len(s.Codes)), map[string]string{}
	for _, step := range s.Steps {
		titles[step.ID] = study.Title(&step)
	}
	for i, step := range s.Steps {
		p, notes := &steps[i], 0
		p.Title, p.Lines = titles[step.ID], study.Lines(&s.Study, &step)
		for _, use := range step.Uses {
			p.Lines = append(p.Lines, study.Line{Topic: "input", Text: use.Input + " from the " + titles[use.Step]})
		}
		p.link(c, s.TableFile(i))
		p.link(c, s.jobsFile(i))
		err := s.EachJob(i, func(j JobItems) error {
			for _, note := range j.Notes[:min(len(j.Notes), 5-notes)] {
				p.Lines, notes = append(p.Lines, study.Line{Topic: "note " + j.Row, Text: note}), notes+1
			}
			for _, item := range slices.Backward(j.Items) { // the results first
				p.link(c, item.Place)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	for i, code := range s.Codes {
		codes[i] = pageSection{Title: study.CodeName(code.Ref), Lines: []study.Line{
			{Topic: "title", Text: code.Title}, {Topic: "authors", Text: strings.Join(code.Authors, "; ")},
			{Topic: "cite", Text: strings.Join(code.Cite, " ")}, {Topic: "licence", Text: code.CodeLicence},
			{Topic: "digest", Text: code.Digest},
		}}
		for _, item := range s.CodeItems(i) {
			if item.Kind != OfPackage {
				codes[i].link(c, item.Place)
			}
		}
	}
	return pageTemplate.Execute(to, map[string]any{
		"Title": s.title(), "Study": s, "Steps": steps, "Codes": codes, "Pictures": steps[len(steps)-1].Pictures,
	})
}
