package status

import (
	"maps"
	"slices"

	"consort/cmd/consort/cli/history"
)

// judgeRows finds the rows that a sweep keeps, and that its last command cannot update.
func (p *Project) judgeRows(t *task) {
	s := t.done
	var orphans, lost []string
	for _, dir := range slices.Sorted(maps.Keys(s.OtherRows)) {
		isEdited := slices.ContainsFunc(t.edited, func(path string) bool { return history.IsWithin(path, dir) })
		if !s.OtherRows[dir] || t.hasSharedChange || isEdited {
			orphans = append(orphans, dir)
		}
	}
	for _, in := range t.inputs {
		if in.isLostRow() && !slices.Contains(s.Inputs.Ignored, in.path) {
			lost = append(lost, in.path)
		}
	}

	const toDrop = `To drop those rows, run "consort sweep rm %[1]s", delete their directories, and run the sweep ` +
		"again."
	if lost != nil {
		t.block("the sweep has rows for missing files: " + p.some(lost))
		p.notef(`To keep the rows of the sweep %[1]s whose files are missing, run "consort status --ignore FILE". `+
			toDrop, s.Sweep)
	}
	if orphans != nil {
		t.block("the sweep's last command did not include these outdated rows: " + p.some(orphans))
		p.notef("To update the outdated rows of the sweep %[1]s, run the sweep with all its values and --again. "+
			toDrop, s.Sweep)
	}
	if lost != nil || orphans != nil {
		t.reason = t.obstacle
	}
}

// isLostRow reports whether the file of a row is missing, and no step writes it.
func (in input) isLostRow() bool { return in.IsOfRow && in.maker == nil && !exists(in.path) }
