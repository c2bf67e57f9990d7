package definition

import (
	"slices"
	"strings"
)

// Levels of the programs that read a definition. A definition that uses a key or a form of a level is stored only by
// coordinators of that level, and its jobs go only to agents of that level.
const (
	// LevelFirst is the level of the first release.
	LevelFirst = 1
	// LevelFolders adds format 2, "writable", "**" in outputs, and folders and patterns in "files".
	LevelFolders = 2
	// LevelValues adds "split", more spellings of values, sizes and durations, and numbers that keep their digits. The
	// values of a job can need it too; see ValuesLevel.
	LevelValues = 3
	// LevelReturns adds "values" and "value" in outputs.
	LevelReturns = 4
	// LevelNetwork gives "network = false" its effect.
	LevelNetwork = 5
	// LevelImports adds what imported codes need; see needsImports.
	LevelImports = 6
	// LevelTests adds [[test]].
	LevelTests = 7
	// LevelData adds the keys that needsData lists, s3:// addresses, and inputs that need a credential.
	LevelData = 8
	// LevelCheckpoints adds the keys for checkpoints, and for more memory after a kill.
	LevelCheckpoints = 9
	// LevelThirdRelease adds all that came after the second release.
	LevelThirdRelease = 10

	// KnownLevel is the level of this program.
	KnownLevel = LevelThirdRelease
)

// Level returns the lowest level of a program that runs the definition correctly.
func (d *Definition) Level() int {
	if d.Run.Pack != nil {
		return LevelThirdRelease
	}
	if d.Checkpoint != nil || d.Retry.MoreMemory != nil {
		return LevelCheckpoints
	}
	if d.needsData() || d.namesS3() {
		return LevelData
	}
	if d.Tests != nil {
		return LevelTests
	}
	if d.needsImports() {
		return LevelImports
	}
	if d.CutsNetwork() {
		return LevelNetwork
	}
	if d.HasValuesKey {
		return LevelReturns
	}
	if d.NewSpellings || slices.ContainsFunc(d.Parameters, func(p Parameter) bool { return p.Split }) {
		return LevelValues
	}
	if d.Format >= 2 || len(d.FilePatterns) > 0 || d.setsOnceReserved() ||
		slices.ContainsFunc(d.Inputs, func(in Input) bool { return in.Writable }) ||
		slices.ContainsFunc(d.Outputs, func(o Output) bool { return strings.Contains(o.File, "**") }) {
		return LevelFolders
	}
	return LevelFirst
}

// needsData reports whether the definition has a key or a form of LevelData.
func (d *Definition) needsData() bool {
	return d.HasInputKeys || d.HasStayKey
}

// needsImports reports whether the definition has a key or a form of LevelImports.
func (d *Definition) needsImports() bool {
	return d.Opus != nil ||
		slices.ContainsFunc(d.Parameters, func(p Parameter) bool { return p.Verbatim }) ||
		slices.ContainsFunc(d.Inputs, func(in Input) bool {
			return in.AsText || in.InWorkFolder() || strings.Count(in.URL, "{ID}") > 1
		}) ||
		slices.ContainsFunc(d.Outputs, func(o Output) bool {
			return o.NameFrom != "" && (o.IsCollection() || d.Input(o.NameFrom) != nil)
		}) ||
		slices.ContainsFunc(d.Run.Command, func(e Element) bool { return slices.ContainsFunc(e.List, hasJobPlaceholder) })
}

// setsOnceReserved reports whether the definition sets a variable that programs of LevelFirst refuse.
func (d *Definition) setsOnceReserved() bool {
	return slices.ContainsFunc([]string{"HOME", "TMPDIR", "LC_ALL", "TZ", "SOURCE_DATE_EPOCH"}, func(name string) bool {
		_, isSet := d.Run.Environment[name]
		return isSet
	})
}

// ResourcesLevel returns the lowest level of an agent that accepts a job with these resources. Agents before LevelData
// take the default of an open resource for its maximum.
func (l Limits) ResourcesLevel(cores int, memoryBytes int64) int {
	if l.OpenCores && cores > l.Cores.Default || l.OpenMemory && memoryBytes > int64(l.Memory.Default) {
		return LevelData
	}
	return LevelFirst
}
