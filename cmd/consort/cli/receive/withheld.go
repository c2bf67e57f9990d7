package receive

import (
	"context"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/shellword"
)

// Withheld is a result that is not delivered unless the user asks for it.
type Withheld struct {
	Local string // where it would be
	Path  string // as the script has written it
	Why   string

	job, sha256, localSHA256 string
}

// IsLoss reports whether the command fails for lack of the file. Many programs leave hidden files that nobody needs.
func (w Withheld) IsLoss() bool { return w.Why != WhyHidden }

// lacking returns the withheld files that are not here anyway. A dataset counts as one file.
func (o *Origin) lacking(ctx context.Context, held []Withheld) (all []Withheld) {
	var paths []string
	for _, f := range held {
		paths = append(paths, f.Path)
	}
	units := delivery.FindUnits(paths)

	for _, f := range held {
		unit := units.Of(f.Path)
		if dataset := unit.Path; unit.Kind.IsDir() && filelist.IsHiddenOutput(dataset) == filelist.IsHiddenOutput(f.Path) {
			below := filepath.FromSlash(strings.TrimPrefix(f.Path, dataset))
			all = append(all, Withheld{Local: strings.TrimSuffix(f.Local, below), Path: dataset, Why: f.Why})
		} else if f.localSHA256 = o.hashOf(ctx, f.Local); f.localSHA256 != f.sha256 {
			all = append(all, f)
		}
	}
	return slices.Compact(all)
}

// FetchOptions returns the options of "consort run" that deliver these files.
func FetchOptions(all []Withheld) string {
	const mostPaths = 8
	var paths, patterns []string
	for _, w := range all {
		paths = append(paths, literal(w.Path))
		patterns = append(patterns, widerPattern(w.Path))
	}
	slices.Sort(paths)
	if paths = slices.Compact(paths); len(paths) <= mostPaths {
		patterns = paths
	}

	slices.Sort(patterns)
	var words []string
	for _, pattern := range slices.Compact(patterns) {
		words = append(words, "--fetch", pattern)
	}
	return shellword.Join(words)
}

// literal returns a pattern that matches a path. Windows has no backslash to escape with.
var literal = strings.NewReplacer("[", "[[]", "{", "[{]", "}", "[}]", "*", "[*]", `\`, "?").Replace

// widerPattern returns a pattern for a path and others like it: its top directory, or its extension.
func widerPattern(p string) string {
	names := strings.Split(p, "/")
	last := max(project.LevelsUp(p), slices.IndexFunc(names, filelist.IsHiddenOutput))
	if last < len(names)-1 {
		return literal(path.Join(names[:last+1]...))
	}
	if filelist.IsHiddenOutput(p) {
		return path.Join(literal(path.Dir(p)), ".*")
	}
	return path.Join(literal(path.Dir(p)), "*"+literal(path.Ext(p)))
}
