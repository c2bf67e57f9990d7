package ownscript

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// rowComparison compares the rows of the command with stored ones.
type rowComparison struct {
	rows  *Rows
	lists map[string]siteapi.Input // see rowLists
	lines map[string]int           // see namedLines

	hasName, hasContent map[string]bool // of the files of rows
	missing             map[string]bool // the keys of the rows that no completed row has matched
}

func (s *Script) compareRows() (*rowComparison, error) {
	lists, err := s.rowLists()
	c := &rowComparison{
		rows: &s.Rows, lists: lists, lines: s.Rows.namedLines(),
		hasName: map[string]bool{}, hasContent: map[string]bool{}, missing: map[string]bool{},
	}
	for cell, list := range lists {
		c.hasName[path.Base(cell[1:])] = true
		c.hasContent[list.SHA256] = true
	}
	for row := range s.Rows.Len() {
		c.missing[c.key(row)] = true
	}
	return c, err
}

// key joins the values of a row and the hashes of its files. No stored row matches one that follows other jobs.
func (c *rowComparison) key(row int) (key string) {
	for _, column := range c.rows.columns {
		switch cell := c.rows.cell(column, row); column.kind {
		case ofValues, ofResults:
			key += strconv.Quote(column.canonical(cell))
		case ofFiles:
			key += c.lists[cell].SHA256
		}
	}
	return key
}

func (c *rowComparison) storedKey(row userapi.SweepRow, job *userapi.Job) (key string) {
	for _, column := range c.rows.columns {
		field := script.Field(column.name)
		if column.kind == ofValues {
			key += strconv.Quote(column.canonical(row.Cells[field]))
		}
		for _, in := range job.Inputs {
			if in.Name == field {
				key += in.SHA256
			}
		}
	}
	return key
}

// add notes a stored row, and reports whether its own file or values may differ in this command. With a new version, the
// server would keep such a row without an objection.
func (c *rowComparison) add(row userapi.SweepRow, job *userapi.Job) (isEdited bool) {
	key := c.storedKey(row, job)
	if row.Phase == string(uws.Completed) {
		delete(c.missing, key)
	}
	if c.lines != nil {
		line, isFound := c.lines[row.Name]
		return !isFound || c.key(line) != key
	}
	return slices.ContainsFunc(job.Inputs, func(in userapi.Input) bool { // the name of a file is part of the row's name
		return in.Source == "upload" && c.hasName[in.FileName] && !c.hasContent[in.SHA256]
	})
}

// namedLines returns the lines of a table by the names that it gives its rows, or nil if it gives none.
func (r *Rows) namedLines() map[string]int {
	if r.Table == nil {
		return nil
	}
	names := slices.IndexFunc(r.Table.Columns, func(name string) bool { return strings.EqualFold(name, sweep.RowColumn) })
	if names < 0 {
		return nil
	}
	lines := map[string]int{}
	for i, line := range r.Table.Rows {
		lines[line.Cells[names]] = i
	}
	return lines
}
