package rocrate

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/study"
)

// pageStep is what the page says about a step.
type pageStep struct {
	Anchor, Title string
	Commands      []string
	Lines         []study.Line

	Results, Inputs, Records pageFiles

	summary []string // for the diagram
	uses    []pageUse
}

type pageUse struct {
	input string
	step  int
}

// scriptOf returns an empty table for a published code, and for a script that the crate lacks.
func (s *Study) scriptOf(ref string) *definition.Script {
	if source := s.sources[ref]; source != nil && source.Definition.Script != nil {
		return source.Definition.Script
	}
	return new(definition.Script)
}

// pageName returns the path under which a job has read or written a file.
func (s *Study) pageName(j JobItems, item Item) string {
	if item.Kind != OfResult {
		return script.ResultPath("", item.Path)
	}
	name := item.Name
	if j.Row != "" {
		name += " (row " + j.Row + ")"
	}
	return name
}

func (s *Study) pageSteps(c *contents) ([]pageStep, error) {
	steps := make([]pageStep, len(s.Steps))
	latest := map[string]int{} // part of each sweep, by id
	for i, step := range s.Steps {
		p := &steps[i]
		p.Anchor = anchorOf(i)
		p.Title = fmt.Sprint(i+1, ". ", study.StepLabel(&s.Study, &step))
		s.describeStep(p, i)

		for _, use := range step.Uses {
			if from, isEarlier := latest[use.Step]; isEarlier {
				p.uses = append(p.uses, pageUse{use.Input, from})
				p.addLine("input", fmt.Sprint(use.Input, " from step ", from+1))
			}
		}
		latest[step.ID] = i

		if err := s.listStepFiles(p, i, c); err != nil {
			return nil, err
		}
	}
	return steps, nil
}

func (p *pageStep) addLine(topic, text string) {
	if line := (study.Line{Topic: topic, Text: text}); text != "" && !slices.Contains(p.Lines, line) {
		p.Lines = append(p.Lines, line)
	}
}

func (s *Study) describeStep(p *pageStep, i int) {
	step := &s.Steps[i]
	for _, code := range s.Codes {
		if step.Codes[code.Ref] > 0 {
			own := s.scriptOf(code.Ref)
			_, belowTop, _ := strings.Cut(own.Place, "/")
			p.addLine("directory", path.Join(belowTop, own.Directory))
		}
	}

	for _, line := range study.Lines(&s.Study, step) {
		switch {
		case line.Topic == "command":
			p.Commands = append(p.Commands, line.Text)
		case line.Topic != "code" || len(step.Codes) > 1: // the title names a single code
			p.Lines = append(p.Lines, line)
		}
		if slices.Contains([]string{"command", "rows", "varied"}, line.Topic) {
			p.summary = append(p.summary, line.Topic+": "+line.Text)
		}
	}
}

// listStepFiles also adds the first notes of the jobs.
func (s *Study) listStepFiles(p *pageStep, i int, c *contents) error {
	for _, place := range []string{s.TableFile(i), s.jobsFile(i)} {
		if c.hasPlace(place) {
			p.Records.add(c, place, Item{Place: place})
		}
	}

	notesLeft := 5
	err := s.EachJob(i, func(j JobItems) error {
		for _, note := range j.Notes[:min(len(j.Notes), notesLeft)] {
			p.addLine("note "+j.Row, note)
			notesLeft--
		}
		for _, item := range j.Items {
			if item.Kind == OfResult {
				p.Results.add(c, s.pageName(j, item), item)
			} else {
				p.Inputs.add(c, s.pageName(j, item), item)
			}
		}
		return nil
	})
	p.summary = append(p.summary, "results: "+p.Results.summary())
	return err
}
