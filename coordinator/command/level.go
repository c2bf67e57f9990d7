package command

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"consort/shared/definition"
	"consort/shared/ids"
)

// Feature levels. The state holds the level of the cluster. What a level adds is used only from then on, so that nodes
// of the release before can still apply the log. Each release adds one level. No release has used the numbers 3 to 10,
// and they count as LevelFirstRelease.
const (
	// LevelFirst is the level of a state that has stored none.
	LevelFirst = 1
	// LevelFirstRelease adds the command Comparison, so that all nodes know when states differ.
	LevelFirstRelease  = 2
	LevelSecondRelease = 11
	LevelThirdRelease  = 12
	LevelFourthRelease = 13
	LevelFifthRelease  = 14
	LevelNextRelease   = 15

	// LevelFloor is the lowest level at which a node serves requests. Only the state machine and its migration need
	// the levels below it, to replay and convert what was stored.
	LevelFloor = LevelFifthRelease

	lastReleasedLevel = LevelFifthRelease
	newestLevel       = LevelNextRelease
)

// previousLevel is set by the linker in the programs for tests of upgrades.
var previousLevel string

// KnownLevel is the highest feature level that this program knows. It never changes while the program runs.
var KnownLevel = func() uint32 {
	if previousLevel != "" {
		return lastReleasedLevel
	}
	return newestLevel
}()

// NeededLevel returns the level from which a command may be in the log.
func (c *Command) NeededLevel() uint32 {
	needed := levelOfFields(c.ProtoReflect())
	if c.hasValueOfSecondRelease() {
		needed = max(needed, LevelSecondRelease)
	}
	for _, choice := range []*SiteChoice{c.GetCreateJob().GetSiteChoice(), c.GetUpdateJob().GetSiteChoice()} {
		if slices.ContainsFunc(slices.Concat(choice.GetWanted(), choice.GetAvoided()), ids.IsPersonal) {
			needed = max(needed, LevelThirdRelease)
		}
	}
	return needed
}

// levelOfFields returns the highest level that command.proto gives to what is set in m, at any depth.
func levelOfFields(m protoreflect.Message) uint32 {
	level := uint32(LevelFirst)
	for field, value := range m.Range {
		level = max(level, proto.GetExtension(field.Options(), E_Level).(uint32))
		if !field.IsList() {
			level = max(level, levelOfValue(field, value))
			continue
		}
		for i := range value.List().Len() {
			level = max(level, levelOfValue(field, value.List().Get(i)))
		}
	}
	return level
}

func levelOfValue(field protoreflect.FieldDescriptor, value protoreflect.Value) uint32 {
	switch field.Kind() {
	case protoreflect.MessageKind:
		return levelOfFields(value.Message())
	case protoreflect.EnumKind:
		if known := field.Enum().Values().ByNumber(value.Enum()); known != nil {
			return proto.GetExtension(known.Options(), E_ValueLevel).(uint32)
		}
	}
	return LevelFirst
}

// hasValueOfSecondRelease reports whether a field of the first release has a value that this release does not know.
func (c *Command) hasValueOfSecondRelease() bool {
	return c.GetAddToken().GetScope() == ScopeBackup ||
		c.GetStartSession().GetMethod() == LoginByPortal ||
		c.GetRecordLogin().GetMethod() == LoginByPortal ||
		c.GetFailAttempt().GetClass() == string(definition.ClassCredential) ||
		slices.ContainsFunc(c.GetStageManifest().GetFiles(), (*File).IsFolder) ||
		slices.ContainsFunc(c.GetMarkNotified().GetNotices(), func(n *Notice) bool { return ids.ValidSweep(n.GetJob()) })
}

// RefusalAt returns the result of a command that needs more than a level, and nil for others.
func (c *Command) RefusalAt(level uint32) *Result {
	if level >= newestLevel { // it allows all, so only clusters in an upgrade pay for the search
		return nil
	}
	needed := c.NeededLevel()
	if needed <= level {
		return nil
	}
	return &Result{Code: Result_REFUSED,
		Message: fmt.Sprintf("this needs feature level %d; see consort cluster upgrade", needed)}
}

// Check fails if this program does not know the level.
func (l *FeatureLevel) Check() error {
	if l.GetLevel() <= KnownLevel {
		return nil
	}
	return fmt.Errorf("the cluster has feature level %d, but this program supports only level %d; install consort "+
		"%.100s or a later version", l.Level, KnownLevel, l.Version)
}
