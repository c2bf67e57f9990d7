package rocrate

import (
	"fmt"
	"slices"
	"strings"

	"consort/shared/prov"
	"consort/shared/prov/picture"
)

// anchorOf names a step in the diagram and on the page. The parts of a sweep share an id, so it has the number.
func anchorOf(step int) string { return fmt.Sprint("step-", step+1) }

// diagram returns the steps as SVG, as the server draws them. Each links to its section.
func (s *Study) diagram(steps []pageStep) (string, error) {
	namespaces, err := prov.Namespaces(s.Authority)
	if err != nil {
		return "", err
	}
	g, err := prov.New(namespaces...)
	if err != nil {
		return "", err
	}

	options := picture.Options{Direction: directionFor(steps), Link: func(id prov.QName) string { return "#" + id.Local }}
	for i, step := range steps {
		if err := g.AddStep(step.Anchor, step.Title, step.summary); err != nil {
			return "", err
		}
		for _, use := range step.uses {
			if err := g.AddStepUse(step.Anchor, use.input, anchorOf(use.step)); err != nil {
				return "", err
			}
		}
		if s.HasSubject(i) {
			options.Focus = append(options.Focus, prov.JobID(step.Anchor))
		}
	}

	var svg strings.Builder
	err = picture.WriteSVG(&svg, g, options)
	return svg.String(), err
}

// directionFor lets the diagram grow downwards: both a long chain, and many steps that are independent of each other.
func directionFor(steps []pageStep) picture.Direction {
	levels := make([]int, len(steps))
	inLevel := make([]int, len(steps))
	for i, step := range steps {
		for _, use := range step.uses {
			levels[i] = max(levels[i], levels[use.step]+1)
		}
		inLevel[levels[i]]++
	}

	if slices.Max(inLevel) > max(slices.Max(levels), 2) {
		return picture.RightLeft
	}
	return picture.BottomTop
}
