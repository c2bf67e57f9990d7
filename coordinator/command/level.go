package command

import "fmt"

// Feature levels. The state holds the level of the cluster. What a level adds is used only from then on, so that nodes
// with the program before it can still apply the log.
const (
	// LevelFirst is the level of the first version with several nodes.
	LevelFirst = 1
	// LevelComparisons adds the command Comparison, so that all nodes know when states differ.
	LevelComparisons = 2
	// LevelJobVersions adds the coordinator's version to CreateJob, so that an upgrade does not change provenance.
	LevelJobVersions = 3

	newestLevel = LevelJobVersions
)

// NeededLevel returns the level from which a command may be in the log.
func (c *Command) NeededLevel() uint32 {
	switch {
	case c.GetCreateJob().GetCoordinatorVersion() != "":
		return LevelJobVersions
	case c.GetRecordComparison() != nil:
		return LevelComparisons
	}
	return LevelFirst
}

// Check fails if this program does not know the level.
func (l *FeatureLevel) Check() error {
	if l.GetLevel() <= KnownLevel {
		return nil
	}
	return fmt.Errorf("the cluster has feature level %d, and this program knows only level %d; "+
		"install consort %.100s or a later version", l.Level, KnownLevel, l.Version)
}
