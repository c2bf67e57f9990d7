package sweeps

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"consort/shared/study"
)

// keepNames gives the rows of a request the names that rows with the same paths and values have in the sweep. The name
// of a file depends on the other files: img.fits alone is "img", but "night-1_img" next to night-2/img.fits. Without
// this, a wider pattern would add a row twice. The columns must be aligned.
func (m *merger) keepNames() {
	hasFiles := slices.ContainsFunc(m.next.Columns, func(name string) bool { return namesFiles(m.definition, name) })
	hasKeyTag := func(r planRow) bool { return strings.Contains(r.Name, study.KeyTag+"~") }
	hasKeys := slices.ContainsFunc(m.asked.Rows, hasKeyTag) // older versions named such rows after the key itself
	if m.hasOwnNames || !hasFiles && !hasKeys {
		return
	}
	isTaken := map[string]bool{}
	others := make([]*planRow, len(m.asked.Rows))
	for i := range others {
		others[i] = &m.asked.Rows[i]
	}
	for _, withKeys := range []bool{true, false} { // a row stays the same row when the key of its URL is renewed
		if len(others) > 0 {
			others = m.takeOldNames(others, isTaken, withKeys)
		}
	}
	for _, r := range others {
		if isTaken[r.Name] {
			r.Name = rowName([]string{withHash(r.Name, m.identity(r.Cells, true))})
		}
	}
}

// takeOldNames gives rows the names of old rows with the same identity, and returns the other rows. Without keys, an
// identity counts only if one old row has it.
func (m *merger) takeOldNames(rows []*planRow, isTaken map[string]bool, withKeys bool) (others []*planRow) {
	old := m.old.plan
	names := make(map[[sha256.Size]byte]string, len(old.Rows))
	keyOf := func(c cells) [sha256.Size]byte { return sha256.Sum256([]byte(m.identity(c, withKeys))) }
	for i := range old.Rows {
		key := keyOf(m.cellsOf(old, &old.Rows[i]))
		if _, isKnown := names[key]; isKnown && !withKeys {
			names[key] = ""
		} else {
			names[key] = old.Rows[i].Name
		}
	}
	for _, r := range rows {
		if name := names[keyOf(r.Cells)]; name != "" && !isTaken[name] {
			r.Name, isTaken[name] = name, true
		} else {
			others = append(others, r)
		}
	}
	return others
}

// identity returns what the user has typed for a row, without resources.
func (m *merger) identity(row cells, withKeys bool) string {
	var parts []string
	for i, it := range row.all() {
		if !withKeys {
			it.URL = ""
		}
		if !isResource(m.next.Columns[i]) {
			parts = append(parts, fmt.Sprintf("%q", cmp.Or(it.Path, it.URL, it.Text)))
		}
	}
	return strings.Join(parts, ",")
}
