package sweeps

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/coordinator/command"
	"consort/shared/config"
	"consort/shared/lazyregexp"
	"consort/shared/returned"
	"consort/shared/sweep"
	"consort/shared/usertext"
	"consort/shared/uws"
	"consort/shared/value"
)

const maxConditions = 20

var conditionPattern = lazyregexp.New(`^([^<>=!]+)(<=|>=|!=|==|[<>=])(.*)$`)

// Select returns the rows for which all conditions are true, in their order. A condition is NAME=VALUE, NAME<VALUE or
// NAME>VALUE, also with <=, >= and !=. NAME is a column, or row, phase, reason, failure, job, site or core_seconds.
// Numbers and sizes are compared by their value. An empty cell is neither less nor greater than anything.
// If the first condition lists positions, the rows have its order.
func (s *Sheet) Select(where []string) ([]int, error) {
	if len(where) > maxConditions {
		return nil, fmt.Errorf("%w: at most %d conditions are allowed", command.ErrTooLarge, maxConditions)
	}
	positions := ""
	if len(where) > 0 && strings.HasPrefix(where[0], positionsPrefix) && !conditionPattern.MatchString(where[0]) {
		positions, where = where[0], where[1:]
	}
	rows, err := parsePositions(positions, s.Len())
	if err != nil {
		return nil, fmt.Errorf("%w: the condition %.100q: %w", command.ErrInvalid, positions, err)
	}
	for _, text := range where {
		isTrue, err := s.condition(text)
		if err != nil {
			return nil, fmt.Errorf("%w: the condition %.100q: %w", command.ErrInvalid, text, err)
		}
		rows = slices.DeleteFunc(rows, func(row int) bool { return !isTrue(row) })
	}
	return rows, nil
}

func (s *Sheet) condition(text string) (func(row int) bool, error) {
	m := conditionPattern.FindStringSubmatch(text)
	if m == nil {
		return nil, fmt.Errorf("write NAME=VALUE, NAME<VALUE or NAME>VALUE; in a shell, < and > need quotes")
	}
	name, operator, wanted := usertext.Trim(m[1]), m[2], usertext.Trim(m[3])
	c, err := s.columnNamed(name)
	if err != nil {
		return nil, err
	}
	if wanted == "" {
		wantsEmpty := operator != "!="
		return func(row int) bool { return (c.Cell(row) == "") == wantsEmpty }, nil
	}

	compare, err := s.comparison(c, wanted)
	if err != nil {
		return nil, fmt.Errorf("the value %w", err)
	}
	return func(row int) bool {
		order, isComparable := compare(c.Cell(row))
		if operator == "!=" {
			return !isComparable || order != 0
		}
		return isComparable && strings.Contains(operator, "<=>"[order+1:order+2])
	}, nil
}

func (s *Sheet) columnNamed(name string) (Column, error) {
	all := slices.Concat([]Column{{Name: rowColumn, Cell: s.Name}}, s.Columns(), s.StateColumns())
	var names []string
	for _, c := range all {
		if names = append(names, c.Name); c.Name == name { // a parameter comes before a column about the job
			return c, nil
		}
	}
	i, err := sweep.FindColumn(names, name)
	return all[i], err
}

// comparison returns a function that compares a cell of a column with a value.
func (s *Sheet) comparison(c Column, wanted string) (func(cell string) (order int, isComparable bool), error) {
	switch {
	case c.Type.IsNumber():
		return compareBy(wanted, value.Number.Compare, func(text string) (value.Number, error) {
			if bare, err := value.WithoutUnit(text, c.Unit); err == nil {
				text = bare
			}
			return value.ParseNumber(text)
		})
	case c.Type == returned.Boolean:
		return compareBy(wanted, strings.Compare, func(text string) (string, error) {
			b, err := value.ParseBoolean(text)
			return strconv.FormatBool(b), err
		})
	case c.Kind != Returned && isSize(c.Name):
		return compareBy(wanted, cmp.Compare, config.ParseSize)
	case c.Name == "phase" && c.Kind == State:
		wanted = strings.ToUpper(wanted)
		if !slices.Contains(rowPhases, uws.Phase(wanted)) {
			return nil, fmt.Errorf("must be one of %v", rowPhases)
		}
	}
	return func(cell string) (int, bool) {
		if c.IsInput && stem(cell) == wanted {
			return 0, true
		}
		return strings.Compare(cell, wanted), cell != ""
	}, nil
}

var rowPhases = []uws.Phase{uws.Queued, uws.Executing, uws.Suspended, uws.Held, uws.Completed, uws.Error, uws.Aborted}

func compareBy[T any](
	wanted string, compare func(a, b T) int, parse func(string) (T, error),
) (func(cell string) (int, bool), error) {
	b, err := parse(wanted)
	return func(cell string) (int, bool) {
		a, err := parse(cell)
		return compare(a, b), cell != "" && err == nil
	}, err
}
