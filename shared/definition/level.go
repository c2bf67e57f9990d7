package definition

import (
	"slices"
	"strings"
)

// Levels of the programs that read a definition. A definition that uses a key or a form of a level is stored only by
// coordinators of that level, and its jobs go only to agents of that level. Each release adds one level. No release has
// used the numbers 2 to 8, and they count as 1. The type keeps these levels apart from
// those of the cluster, which are uint32.
const (
	LevelFirstRelease  int = 1
	LevelSecondRelease int = 9
	LevelThirdRelease  int = 10
	LevelFourthRelease int = 11
	LevelFifthRelease  int = 12

	// KnownLevel is the level of this program.
	KnownLevel = LevelFifthRelease
)

// Level returns the lowest level of a program that runs the definition correctly.
func (d *Definition) Level() int {
	switch {
	case d.Script != nil && (d.Script.Stdin != "" || d.Script.Stdout != ""), d.Lock.Archives() != nil, d.OwnSite().HasShell():
		return LevelFifthRelease
	case d.Script != nil && d.Script.Place != "", d.IsScriptInParts():
		return LevelFourthRelease
	case d.Reproduction != nil && (d.Reproduction.Sites != nil || len(d.Files) > MaxScriptFiles):
		return LevelFourthRelease
	case d.hasNewScriptVariables(), d.IsSealed(), d.OwnSite().Slurm != nil, d.OwnSite().InPlace != nil, d.OwnSite().Spooled != "":
		return LevelFourthRelease
	case d.Packages != nil, d.IsPrivate(), d.Run.Pack != nil,
		slices.ContainsFunc(d.Parameters, func(p Parameter) bool { return p.Example != nil }),
		slices.ContainsFunc(d.Outputs, func(o Output) bool { return slices.ContainsFunc(o.Described, ReturnedValue.isText) }):
		return LevelThirdRelease
	case d.needsSecondRelease():
		return LevelSecondRelease
	}
	return LevelFirstRelease
}

// needsSecondRelease reports whether the definition has a key or a form that programs of level 1 refuse or misread.
func (d *Definition) needsSecondRelease() bool {
	return d.Format >= 2 || d.Checkpoint != nil || d.Retry.MoreMemory != nil || d.Tests != nil ||
		d.HasInputKeys || d.HasStayKey || d.HasValuesKey || d.NewSpellings || len(d.FilePatterns) > 0 ||
		d.namesS3() || d.setsOnceReserved() || d.hasFormsOfOpus() ||
		slices.ContainsFunc(d.Parameters, func(p Parameter) bool { return p.Split }) ||
		slices.ContainsFunc(d.Inputs, func(in Input) bool { return in.Writable }) ||
		slices.ContainsFunc(d.Outputs, func(o Output) bool { return strings.Contains(o.File, "**") })
}

// hasFormsOfOpus reports whether the definition has a key or a form that exists for imported codes.
func (d *Definition) hasFormsOfOpus() bool {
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

// setsOnceReserved reports whether the definition sets a variable that programs of level 1 refuse.
func (d *Definition) setsOnceReserved() bool {
	return slices.ContainsFunc([]string{"HOME", "TMPDIR", "LC_ALL", "TZ", "SOURCE_DATE_EPOCH"}, func(name string) bool {
		_, isSet := d.Run.Environment[name]
		return isSet
	})
}
