package setting

import "strings"

// The kinds of dependencies, with their names in Slurm.
const (
	AfterOK      = "afterok"    // the target has completed
	AfterAny     = "afterany"   // it has ended
	AfterNotOK   = "afternotok" // it has ended without completing
	AfterStart   = "after"      // it has started or ended
	AfterSameRow = "aftercorr"  // its row with the name of the waiting row has completed
)

const (
	// AfterNone is the value of AfterField that removes the dependencies of a draft, or of the rows of a retry.
	AfterNone = "none"
	// AfterOr separates the alternatives in one value of AfterField.
	AfterOr = "?"
)

// Dependency is one "[KIND:]TARGET" of AfterField. The target names a job, a sweep, or a row as SWEEP_ROW.
type Dependency struct{ Kind, Target string }

// ParseAfter returns the alternatives in one value of AfterField. Only the server can check the targets.
func ParseAfter(text string) (alternatives []Dependency) {
	if text == "" || text == AfterNone {
		return nil
	}
	for part := range strings.SplitSeq(text, AfterOr) {
		kind, target, _ := strings.Cut(part, ":")
		switch kind {
		case AfterOK, AfterAny, AfterNotOK, AfterStart, AfterSameRow:
			alternatives = append(alternatives, Dependency{kind, target})
		default:
			alternatives = append(alternatives, Dependency{AfterOK, part})
		}
	}
	return alternatives
}
