package cli

import (
	"bytes"
	"context"
	"errors"
	"net/url"
	"strings"

	"consort/shared/definition"
	"consort/shared/prov"
	"consort/shared/userapi"
)

// findSweep returns the id of the sweep in sweep:NAME, or in sweep:NAME/RESULT.
func (a *App) findSweep(ctx context.Context, c *userapi.Client, text string) (string, error) {
	if err := a.checkSweepNames(ctx, c, text); err != nil {
		return "", err
	}
	name, _, _ := strings.Cut(strings.TrimPrefix(text, definition.SweepScheme), "/")
	s, err := c.Sweep(ctx, name)
	if err != nil {
		return "", err
	}
	return s.ID, nil
}

// showSweep is "prov show" for a sweep.
func (a *App) showSweep(ctx context.Context, c *userapi.Client, text, format string, ascii bool) error {
	id, err := a.findSweep(ctx, c, text)
	if err != nil {
		return err
	}
	query := url.Values{"ID": {definition.SweepScheme + id}, "RESPONSEFORMAT": {"PROV-" + strings.Replace(format, "tree", "json", 1)}}
	if format != "tree" {
		out, closeOut := a.rawOutput()
		return errors.Join(a.writeDocument(ctx, c, query, out), closeOut())
	}
	var doc bytes.Buffer
	if err := a.writeDocument(ctx, c, query, &doc); err != nil {
		return err
	}
	graph, err := parseGraph(doc.Bytes())
	if err != nil {
		return err
	}

	if isTerminal(a.Out) {
		s, err := c.Sweep(ctx, id)
		if err != nil {
			return err
		}
		if err := a.printRaw(a.commandHeading(s.Command)); err != nil {
			return err
		}
	}
	return prov.WriteTree(a.Out, graph, prov.JobID(id), a.treeOptions(graph, ascii))
}

// verifySweep is "prov verify" for the jobs of all rows. A row that passes has one line.
func (a *App) verifySweep(ctx context.Context, c *userapi.Client, text string) error {
	id, err := a.findSweep(ctx, c, text)
	if err != nil {
		return err
	}
	all := &userapi.ProvReport{Job: text, OK: true}
	for row, err := range c.SweepRows(ctx, id, nil) {
		one := new(userapi.ProvReport)
		if err == nil && row.Job != "" {
			one, err = c.Verify(ctx, row.Job)
		}
		if err != nil {
			return err
		} else if one.OK {
			all.Checks = append(all.Checks, userapi.ProvCheck{What: "row " + row.Name, OK: true, Detail: row.Job})
		}
		for _, check := range one.Checks {
			if check.What = "row " + row.Name + ": " + check.What; !check.OK || check.Remark {
				all.OK, all.Checks = all.OK && check.OK, append(all.Checks, check)
			}
		}
	}
	return a.printReport(all)
}

// footprintOf also takes a sweep.
func footprintOf(ctx context.Context, c *userapi.Client, id string, alone bool) (*userapi.Footprint, error) {
	if !namesSweep(id) {
		return c.Footprint(ctx, id, alone)
	} else if alone {
		return nil, errors.New(`--alone works only for a job; "consort sweep get" shows the core hours of one sweep`)
	}
	s, err := c.Study(ctx, id)
	s.Footprint.Notes = append(s.Warnings, "Only completed rows are counted.")
	return &s.Footprint, err
}
