package usage

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/usagetext"
	"consort/shared/userapi"
)

// Dimensions are those of the state, by their names for users.
var Dimensions = map[string]state.Dimension{
	"user": state.OfUser, "group": state.OfGroup, "code": state.OfCode, "site": state.OfSite,
}

const (
	byMonth = "month"
	maxRows = 200_000

	// HiddenCode replaces the names of the codes of a group that one of its members may not read.
	HiddenCode = "(hidden)"
)

// Query selects sums.
type Query struct {
	By            []string // "month", and names of Dimensions
	Only          state.Names
	After, Before state.Month
	Monthly       bool // fill Row.MonthlyMs
}

// ParseQuery checks what a user asks for.
func ParseQuery(asked userapi.UsageQuery) (q Query, err error) {
	q = Query{Only: state.Names{asked.User, asked.Group, asked.Code, asked.Site}, Before: state.EndOfTime}
	for _, by := range asked.By {
		by = strings.ToLower(strings.TrimSpace(by))
		if _, known := Dimensions[by]; !known && by != byMonth {
			return q, fmt.Errorf("%w: by: %.64q is not month, user, group, code or site", command.ErrInvalid, by)
		}
		if !slices.Contains(q.By, by) {
			q.By = append(q.By, by)
		}
	}
	if asked.After != "" {
		q.After, err = ParseMonth("after", asked.After)
	}
	if asked.Before != "" && err == nil {
		q.Before, err = ParseMonth("before", asked.Before)
	}
	if err == nil && q.Before <= q.After {
		err = fmt.Errorf(`%w: the period is empty: "before" must be later than "after"`, command.ErrInvalid)
	}
	return q, err
}

// dimensions returns those by which the query sums.
func (q *Query) dimensions() (all []state.Dimension) {
	for _, by := range q.By {
		if d, ok := Dimensions[by]; ok {
			all = append(all, d)
		}
	}
	return all
}

// names reports whether the query sums by a dimension, or selects by it.
func (q *Query) names(d state.Dimension) bool {
	return q.Only[d] != "" || slices.Contains(q.dimensions(), d)
}

// Report has the sums for a Query.
type Report struct {
	By    []string
	Of    string // whose jobs are counted
	Rows  []*Row // in no order
	Total Totals
	Notes []string
}

// Row is the use for some names.
type Row struct {
	rowKey
	Totals
	MonthlyMs []int64 // core time in each month of the query
}

// rowKey has the names by which a report sums. The others are empty.
type rowKey struct {
	Names state.Names
	Month state.Month
}

// Report returns the sums that p may see. It fails with command.ErrTooLarge if they have too many rows.
func (s *Service) Report(ctx context.Context, p auth.Principal, q Query) (*Report, error) {
	r := &Report{By: q.By}
	err := s.view(ctx, func(v *state.View) error {
		parts, err := s.parts(p, &q)
		if err != nil {
			return err
		}
		sums := &summer{Query: q, by: q.dimensions(), byMonth: slices.Contains(q.By, byMonth), rows: map[rowKey]*Row{}}
		var texts []string
		for i, part := range parts {
			texts = append(texts, part.text)
			if err := s.sumPart(v, p, sums, part, parts[:i]); err != nil {
				return err
			}
		}
		if len(sums.rows) > maxRows {
			return fmt.Errorf("%w: the report has more than %d rows; choose a shorter period, or group by fewer fields",
				command.ErrTooLarge, maxRows)
		}
		r.Of = strings.Join(texts, " and ")
		for _, row := range sums.rows {
			r.Rows = append(r.Rows, row)
			r.Total.Add(&row.Totals)
		}
		r.Notes, err = CountingNotes(v)
		if note := s.noteForAuthor(p, &q); note != "" {
			r.Notes = append(r.Notes, note)
		}
		return err
	})
	return r, err
}

// CountingNotes says that sums are not complete, while that is so after an upgrade.
func CountingNotes(v *state.View) ([]string, error) {
	if counting, err := v.HasUncountedUse(); !counting {
		return nil, err
	}
	return []string{"Some jobs from before the upgrade are not counted yet. Ask again in a few minutes."}, nil
}

// sumPart adds the use of a part, except what earlier parts have.
func (s *Service) sumPart(v *state.View, p auth.Principal, sums *summer, this part, earlier []part) error {
	q := state.SumQuery{Only: this.only, By: slices.Clone(sums.by), After: sums.After, Before: sums.Before}
	q.After = max(q.After, this.after)
	q.By = append(q.By, state.OfUser) // to count the users
	for _, other := range earlier {
		for d, name := range other.only {
			if name != "" {
				q.By = append(q.By, state.Dimension(d))
			}
		}
	}
	return v.Sums(q, func(names state.Names, months iter.Seq2[state.Month, *state.Sum]) {
		if slices.ContainsFunc(earlier, func(other part) bool { return other.only.Matches(names) }) {
			return
		}
		if code := names[state.OfCode]; this.hidesCodes && code != "" && !s.mayRead(p, code) {
			names[state.OfCode] = HiddenCode
		}
		sums.add(names, months)
	})
}

// summer collects the rows of a query. It stops at one more than maxRows.
type summer struct {
	Query
	by      []state.Dimension
	byMonth bool
	rows    map[rowKey]*Row
}

func (s *summer) add(names state.Names, months iter.Seq2[state.Month, *state.Sum]) {
	var key rowKey
	for _, d := range s.by {
		key.Names[d] = names[d]
	}
	var row *Row
	for month, use := range months {
		if s.byMonth {
			key.Month, row = month, nil
		}
		if row == nil {
			if len(s.rows) > maxRows {
				return
			}
			row = s.row(key)
		}
		row.addUse(names[state.OfUser], use)
		if s.Monthly {
			row.MonthlyMs[month-s.After] += use[state.SumCoreMs]
		}
	}
}

func (s *summer) row(key rowKey) *Row {
	row := s.rows[key]
	if row == nil {
		if row = (&Row{rowKey: key}); s.Monthly {
			row.MonthlyMs = make([]int64, s.Before-s.After)
		}
		s.rows[key] = row
	}
	return row
}

// View converts the report for users. Its rows are sorted by their names, in the order of By.
func (r *Report) View() *userapi.UsageSums {
	slices.SortFunc(r.Rows, func(a, b *Row) (order int) {
		for _, by := range r.By {
			if d, ok := Dimensions[by]; ok {
				order = cmp.Compare(a.Names[d], b.Names[d])
			} else {
				order = cmp.Compare(a.Month, b.Month)
			}
			if order != 0 {
				break
			}
		}
		return order
	})
	view := &userapi.UsageSums{
		By: append([]string{}, r.By...), Of: r.Of, Rows: make([]userapi.UsageRow, len(r.Rows)), Total: r.Total.View(),
		Method: usagetext.Method, Notes: r.Notes,
	}
	for i, row := range r.Rows {
		n := row.Names
		view.Rows[i] = userapi.UsageRow{
			User: n[state.OfUser], Group: n[state.OfGroup], Code: n[state.OfCode], Site: n[state.OfSite], Use: row.View(),
		}
		if row.Month != 0 {
			view.Rows[i].Month = row.Month.String()
		}
	}
	return view
}
