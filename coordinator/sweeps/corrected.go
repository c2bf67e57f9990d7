package sweeps

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"consort/shared/config"
	"consort/shared/setting"
)

// A retry changes values in rows, and leaves those of the submit in the plan. This file joins the two for a whole sweep.

// fixedNow returns the fixed values after all retries, and the names of those in which the rows now differ. These keep
// the value of the submit.
func (s *Sheet) fixedNow() (fixed map[string][]item, differing []string) {
	fixed = map[string][]item{}
	maps.Copy(fixed, s.plan.Fixed)
	for _, name := range s.changed {
		if name == setting.RunLimitField {
			continue
		}
		switch items, isCommon := s.commonValue(name); {
		case !isCommon:
			differing = append(differing, name)
		case len(items) == 0:
			delete(fixed, name)
		default:
			fixed[name] = items
		}
	}
	return fixed, differing
}

// commonValue returns what all rows have for a name that does not vary. Rows whose version lacks the name do not count.
func (s *Sheet) commonValue(name string) (items []item, isCommon bool) {
	given, usual := itemTexts(s.plan.Fixed[name]), defaultOf(s.Definition, name)
	var first []string
	hasFirst := false
	for row := range s.plan.Rows {
		if !hasName(s.DefinitionOf(row), name) {
			continue
		}
		texts, isChanged := s.plan.Rows[row].Changes[name]
		if !isChanged {
			texts = given
		}
		if len(texts) == 0 {
			texts = usual
		}
		if !hasFirst {
			first, hasFirst, items = texts, true, s.plan.value(&s.plan.Rows[row], name)
		}
		if !slices.Equal(texts, first) {
			return nil, false
		}
	}
	return items, true
}

// RowSetting returns a setting of a row, by its field of UWS.
func (s *Sheet) RowSetting(row int, field string) []string {
	if texts, isChanged := s.plan.Rows[row].Settings[field]; isChanged {
		return texts
	}
	return s.plan.Settings[field]
}

// RowValue returns what the next job of a row would be given for a parameter or resource, without defaults.
func (s *Sheet) RowValue(row int, name string) []string {
	return s.texts(row, name, s.plan.value(&s.plan.Rows[row], name))
}

// correctedSettings returns settings for all rows. Of those that retries have changed, it takes the longest time limit,
// and otherwise the value of the row that got its job last.
func (s *Sheet) correctedSettings() map[string][]string {
	settings, since := map[string][]string{}, map[string]uint64{}
	maps.Copy(settings, s.plan.Settings)
	for i := range s.plan.Rows {
		row := &s.plan.Rows[i]
		for field, texts := range row.Settings {
			if row.Since > since[field] {
				settings[field], since[field] = texts, row.Since
			}
		}
	}
	if slices.Contains(s.changed, setting.RunLimitField) {
		settings[setting.RunLimitField] = []string{s.greatest(s.runLimitColumn())}
	}
	return settings
}

// greatest returns the greatest cell in the column of a resource or of the time limit.
func (s *Sheet) greatest(c Column) string {
	amount := func(text string) int64 { // the cells were checked
		if isSize(c.Name) {
			size, _ := config.ParseSize(text)
			return int64(size)
		}
		n, _ := strconv.ParseInt(text, 10, 64)
		return n
	}
	cells := map[string]bool{}
	for row := range s.Len() {
		cells[c.Cell(row)] = true
	}
	return slices.MaxFunc(slices.Sorted(maps.Keys(cells)), func(a, b string) int { return cmp.Compare(amount(a), amount(b)) })
}
