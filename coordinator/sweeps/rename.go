package sweeps

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// keepNames gives the rows of a request the names that rows with the same paths and values have in the sweep. The name
// of a file depends on the other files: img.fits alone is "img", but "night-1_img" next to night-2/img.fits. Without
// this, a wider pattern would add a row twice. The columns must be aligned.
func (m *merger) keepNames() {
	hasFiles := slices.ContainsFunc(m.next.Columns, func(name string) bool { return m.definition.Input(name) != nil })
	if m.hasOwnNames || !hasFiles {
		return
	}
	old := m.old.plan
	names := make(map[[sha256.Size]byte]string, len(old.Rows))
	keyOf := func(c cells) [sha256.Size]byte { return sha256.Sum256([]byte(m.identity(c))) }
	for i := range old.Rows {
		names[keyOf(m.cellsOf(old, &old.Rows[i]))] = old.Rows[i].Name
	}

	var others []*planRow
	isTaken := map[string]bool{}
	for i := range m.asked.Rows {
		r := &m.asked.Rows[i]
		if name := names[keyOf(r.Cells)]; name != "" && !isTaken[name] {
			r.Name, isTaken[name] = name, true
		} else {
			others = append(others, r)
		}
	}
	for _, r := range others {
		if isTaken[r.Name] {
			r.Name = rowName([]string{withHash(r.Name, m.identity(r.Cells))})
		}
	}
}

// identity returns what the user has typed for a row, without resources.
func (m *merger) identity(row cells) string {
	var parts []string
	for i, it := range row.all() {
		if !isResource(m.next.Columns[i]) {
			parts = append(parts, fmt.Sprintf("%q", cmp.Or(it.Path, it.URL, it.Text)))
		}
	}
	return strings.Join(parts, ",")
}
