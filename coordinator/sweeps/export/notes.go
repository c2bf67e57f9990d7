package export

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"consort/coordinator/command"
	"consort/coordinator/sweeps"
	"consort/shared/script"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// Notes are sent as headers, for which proxies have little room.
const (
	maxNote   = 400 // bytes
	maxListed = 3   // names in one note
)

// note adds a note about the columns for which applies is true. Its text has one %s for their names.
func (f *File) note(text string, applies func(*column) bool) {
	var names []string
	for i := range f.columns {
		if c := &f.columns[i]; applies(c) {
			names = append(names, c.name)
		}
	}
	if len(names) > 0 {
		f.Notes = append(f.Notes, fmt.Sprintf(text, listed("column", names)))
	}
}

// listed returns, for example, "row a", "rows a, b" or "rows a, b, c and 7 more".
func listed(noun string, names []string) string {
	if len(names) > 1 {
		noun += "s"
	}
	var first []string
	for _, name := range names[:min(len(names), maxListed)] {
		first = append(first, usertext.Clip(name, 80))
	}
	text := noun + " " + strings.Join(first, ", ")
	if more := len(names) - maxListed; more > 0 {
		text += fmt.Sprint(" and ", more, " more")
	}
	return text
}

func oneLine(text string) string {
	isGap := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	return strings.Join(strings.FieldsFunc(text, isGap), " ")
}

// RowsWith returns those of some rows that have the files of a result, or of any result if its name is "". The notes
// name the others. It fails if no row is left.
func RowsWith(sheet *sweeps.Sheet, rows []int, result string) (found []int, notes []string, err error) {
	if err := checkResult(sheet, result); err != nil {
		return nil, nil, err
	}

	var unfinished, expired, without []string
	for _, i := range rows {
		switch r := sheet.Row(i); {
		case r.Phase != uws.Completed:
			unfinished = append(unfinished, sheet.Name(i))
		case r.Expired:
			expired = append(expired, sheet.Name(i))
		case len(r.Results) == 0 || result != "" && resultOf(r, result) == nil:
			without = append(without, sheet.Name(i))
		default:
			found = append(found, i)
		}
	}

	leftOut := func(why string, names []string) {
		if len(names) > 0 {
			notes = append(notes, oneLine(fmt.Sprintf("left out, %s: %s", why, listed("row", names))))
		}
	}
	leftOut("because their jobs have not completed", unfinished)
	leftOut("because the files have expired", expired)
	leftOut("because there is no result "+result, without)
	if len(found) == 0 {
		return nil, nil, fmt.Errorf("%w: %s", command.ErrNotFound,
			strings.Join(append([]string{"no selected row has such results"}, notes...), "; "))
	}
	return found, notes, nil
}

func checkResult(sheet *sweeps.Sheet, result string) error {
	var names []string
	for _, o := range sheet.Outputs() {
		names = append(names, o.Name)
	}
	if result == "" || slices.Contains(names, result) {
		return nil
	}
	return fmt.Errorf("%w: %s has no result %.70q; available: %s", command.ErrInvalid, script.ShownNameOf(sheet.Definition), result,
		strings.Join(names, ", "))
}

func resultOf(r *sweeps.Row, id string) *command.Output {
	for _, o := range r.Results {
		if o.Id == id {
			return o
		}
	}
	return nil
}
