package delivery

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
	Refused                 // the policy Refuse forbids the delivery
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
		Removed:   "files that the script removed or renamed were moved to",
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
	// Refused is the unit for which Run has returned ErrRefused.
	Refused Action
	// Routine has the routine backups, by the paths of their units.
	Routine map[string]Backup
}
