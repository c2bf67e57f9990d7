package delivery

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Outcome is what happens to a unit.
type Outcome int

// The outcomes.
const (
	nothing         Outcome = iota
	Written                 // the outputs get names that were free
	Identical               // the outputs are there already
	BesideEdited            // the job's version gets another name, because the user has changed the unit meanwhile
	BesideProtected         // likewise, because the unit is a link, is read-only, or is of another type
	BackedUp                // the previous version moves to ReplacedDir
	MovedAway               // the job has not written the unit, so it moves to ReplacedDir
	Leftover                // a file stays next to the outputs, but the job has neither received nor written it
	Removed                 // the job has removed the unit, so it moves to ReplacedDir
	KeptChanged             // the unit has changed since its delivery, so its missing files are not restored
	Superseded              // like BackedUp, but the backup is routine
	Refused                 // see RefusedError
)

// String returns the words that precede the paths with this outcome, in a message for the user.
func (o Outcome) String() string {
	return map[Outcome]string{
		Written:      "downloaded",
		Identical:    "written with the same content",
		BesideEdited: "files that changed here after the job was submitted were kept; the job's versions were saved as",
		BesideProtected: "symbolic links, read-only files and files of another type were not overwritten; the " +
			"job's versions were saved as",
		BackedUp:  "the job's outputs replaced existing files; the previous versions were saved as",
		MovedAway: "outputs of an earlier run that this job did not write again were moved to",
		Leftover:  "these older files are next to the job's outputs, but the job neither received nor wrote them",
		Removed:   "outputs of earlier jobs that the script removed or renamed were moved to",
		KeptChanged: "these datasets or databases were changed after their download, so their missing files were not " +
			"restored; to get the job's version, move them away and repeat the command",
	}[o]
}

// Report says what a delivery has done.
type Report struct {
	// Paths has the absolute paths that the user is told about: the outputs that are Written or Identical, and
	// otherwise the new place of a unit.
	Paths map[Outcome][]string
	// Placed has the Files that now have their own paths, as Written or Identical.
	Placed map[*File]Outcome
	// Gone has the paths that have moved to the backup, and that no output has taken.
	Gone []string
	// Routine has the routine backups, by the paths of their units.
	Routine map[string]Backup
}

// RefusedError is the error of a delivery with the policy Refuse.
type RefusedError struct {
	Action
	Dir string
}

func (e *RefusedError) Error() string {
	unit := filepath.Join(e.Dir, e.Path)
	switch {
	case !e.Kind.IsDir():
		return unit + ": a file with different content already exists"
	case slices.Contains(e.Changed, e.Path):
		return unit + " already exists, and differs from the result: the existing path is a file or a symbolic link"
	case len(e.Changed) > 0:
		return unit + " already exists, and differs from the result: the content differs in " + e.some(e.Changed)
	case len(e.Extra) > 0:
		return unit + " already exists, and differs from the result: the existing directory also has " + e.some(e.Extra)
	}
	return unit + " already exists, and differs from the result: the existing directory is missing " + e.some(e.Missing)
}

// some names paths of the unit.
func (e *RefusedError) some(paths []string) string {
	var below []string
	for _, p := range paths {
		below = append(below, strings.TrimPrefix(p, e.Path+"/"))
	}
	return SomePaths(below)
}

// SomePaths quotes the first paths for a message.
func SomePaths(paths []string) string {
	const most = 10
	var named []string
	for _, p := range paths[:min(len(paths), most)] {
		named = append(named, strconv.Quote(p))
	}
	if len(paths) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(named, ", "), len(paths)-most)
	}
	return strings.Join(named, ", ")
}
