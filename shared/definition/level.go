package definition

// Levels of the programs that read a definition. A definition that uses a key or a form of a level is stored only by
// coordinators of that level, and its jobs go only to agents of that level. Each release adds one level. The type keeps
// these levels apart from those of the cluster, which are uint32.
const (
	// LevelFloor is the lowest level of an agent that gets jobs.
	LevelFloor       int = 12
	LevelNextRelease int = 13

	// KnownLevel is the level of this program.
	KnownLevel = LevelNextRelease
)

// Level returns the lowest level of a program that runs the definition correctly. A key that programs of LevelFloor
// would refuse or misread needs a case here.
func (d *Definition) Level() int {
	// No agent acts on the standard, but older ones refuse a definition with an unknown key.
	if d.HasTypeAsString || d.Standard != "" {
		return LevelNextRelease
	}
	if d.Opus != nil && (d.Opus.InputPrefix != "" || len(d.Opus.Defaults) > 0) {
		return LevelNextRelease
	}
	if d.Lock.HasBuildVariables() {
		return LevelNextRelease
	}
	return LevelFloor
}
