package selection

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/config"
	"consort/shared/filelist"
	"consort/shared/shellword"
)

// This file tells the user what makes a project large. Nothing is left out because of its size.

// Amount is a number of files with their size.
type Amount struct {
	Bytes int64
	Files int
}

// Plus returns the sum.
func (a Amount) Plus(b Amount) Amount { return Amount{a.Bytes + b.Bytes, a.Files + b.Files} }

// IsLarge reports whether an upload needs the user's consent.
func (a Amount) IsLarge() bool { return a.weight() > 1 }

// weight compares an amount with the limits of 100 MB and 5,000 files.
func (a Amount) weight() float64 { return max(float64(a.Bytes)/100e6, float64(a.Files)/5000) }

func (a Amount) String() string {
	size := config.Size(a.Bytes).Text()
	switch {
	case a.Files == 1:
		return size
	case a.Files > filelist.MaxFiles:
		return fmt.Sprintf("over %d files, over %s", filelist.MaxFiles, size)
	}
	return fmt.Sprintf("%d files, %s", a.Files, size)
}

// AdviceOnSize names the largest directories that have some of the given files, and says how to leave them out. It is
// empty if the command names all these files.
func (l *List) AdviceOnSize(paths []string) string {
	amounts := l.amounts(paths)
	var named, options, patterns []string
	for _, p := range l.largest(amounts) {
		shown := l.Shown(l.top().Local(p))
		named = append(named, fmt.Sprintf("%s (%s)", shown, amounts[p]))
		options = append(options, "--without", anchored(shown))
		patterns = append(patterns, strconv.Quote(anchored(p)))
	}
	if named == nil {
		return ""
	}
	return fmt.Sprintf("The largest parts are %s. If the job does not need them, add %s, or put this into %s:\n"+
		"  [run]\n  without = [%s]", strings.Join(named, ", "), shellword.Join(options),
		path.Join(project.Up(l.Levels), project.OptionsFile), strings.Join(patterns, ", "))
}

func (l *List) top() project.Dir { return project.Dir{Here: l.Local(project.Up(l.Levels))} }

// anchored returns the pattern that matches one path.
func anchored(p string) string {
	if !strings.Contains(p, "/") {
		p = "./" + p
	}
	return strings.NewReplacer("[", "?", "{", "?", `\`, "?").Replace(p)
}

// amounts sums up the files that --without can leave out. Its paths begin at the top of the project.
func (l *List) amounts(paths []string) map[string]Amount {
	amounts := map[string]Amount{}
	top := l.top()
	for _, p := range paths {
		f := l.sent[p]
		if !l.IsInProject(p) || f.Reason.IsNamed() && f.Reason != With {
			continue
		}
		for part := range project.WithFolders(top.Shown(l.Local(p))) {
			amounts[part] = amounts[part].Plus(Amount{f.Info.Size(), 1})
		}
	}
	return amounts
}

// largest returns a few parts that make up most of some amounts. A directory stands for its files, unless one entry has
// nearly all of them, or the script runs in that directory.
func (l *List) largest(amounts map[string]Amount) (parts []string) {
	const mostParts, nearlyAll, negligible = 5, 0.9, 0.1
	byWeight := func(a, b string) int {
		return cmp.Or(cmp.Compare(amounts[b].weight(), amounts[a].weight()), cmp.Compare(a, b))
	}
	isNeeded := map[string]bool{".": true}
	for _, p := range []string{".", l.Script} {
		for dir := range project.WithFolders(l.top().Shown(l.Local(p))) {
			isNeeded[dir] = true
		}
	}

	for _, p := range slices.SortedFunc(maps.Keys(amounts), byWeight) {
		isMinor := parts != nil && amounts[p].weight() < negligible*amounts[parts[0]].weight()
		if isMinor {
			break
		}
		i := slices.Index(parts, path.Dir(p))
		switch {
		case isNeeded[p]:
		case i >= 0 && amounts[p].Files > 1 && amounts[p].weight() > nearlyAll*amounts[parts[i]].weight():
			parts[i] = p
		case isNeeded[path.Dir(p)] && len(parts) < mostParts:
			parts = append(parts, p)
		}
	}
	return parts
}

func (l *List) files() []string {
	return l.Paths(func(_ string, f File) bool { return !f.Info.IsDir() })
}

func (l *List) errTooMany() error {
	return fmt.Errorf("the job would get %w. %s", filelist.ErrTooMany, l.AdviceOnSize(l.files()))
}
