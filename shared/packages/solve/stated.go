package solve

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// checkStated refuses the lock of a script if it differs from what the project states. It reads only the lock, so that
// it also covers a lock from the cache. The author of a definition gets notes instead, and reviews the lock.
func (p *Project) checkStated() error {
	lock := p.Bundle.Definition.Lock
	if !hasPython(lock, p.Allowed) {
		return fmt.Errorf("the version %s of Python does not fit the project's requires-python, %s; choose a version that fits in the "+
			"file .python-version", p.Python, p.Allowed)
	}

	var others []string
	locked := lock.All()
	for _, r := range p.list.Conda {
		i := slices.IndexFunc(locked, func(pkg packages.Package) bool {
			return pkg.Kind == packages.Conda && pkg.Name == packages.NameIn(r.Text)
		})
		switch _, build := r.CutBuild(); {
		case i < 0:
		case r.Preferred != "" && r.Preferred != locked[i].Version:
			others = append(others, fmt.Sprintf("  %s: %s would be %s, not %s", r.Where, locked[i].Name, locked[i].Version, r.Preferred))
		case build != "" && build != locked[i].Build:
			others = append(others, fmt.Sprintf("  %s: %s would have the build %s, not %s", r.Where, locked[i].Name, locked[i].Build, build))
		}
	}
	if others != nil {
		return fmt.Errorf("these versions or builds are not available for %s:\n%s\n%s", lock.Environments[0].Platform,
			strings.Join(others, "\n"), p.adviceOnOthers())
	}
	return p.checkInstalled()
}

func (p *Project) adviceOnOthers() string {
	switch {
	case p.list.IsInstalled:
		return "Write a list with \"conda env export --no-builds >environment.yml\", and remove these versions there."
	case strings.HasSuffix(p.Bundle.Definition.Packages.From, "pixi.lock"):
		return "Lock the project for Linux with: pixi workspace platform add " + p.Bundle.Definition.Lock.Environments[0].Platform
	}
	return "Remove these versions or builds from the list, or add the channel that has them."
}

var pythonClause = lazyregexp.New(`^([<>=!~]=?|)(\d+(?:\.\d+)*)(\.\*)?$`)

// hasPython reports whether the Python of a lock fits a version or a specifier.
func hasPython(lock *packages.Lock, stated string) bool {
	version := pythonOf(&lock.Environments[0]).version
	return version == "" || fitsPython(version, stated)
}

// fitsPython skips the clauses that it cannot read. As in conda, a bare 3.12 and ==3.12 stand for the whole series.
func fitsPython(version, stated string) bool {
	has := numbersOf(version)
	for clause := range strings.SplitSeq(strings.ReplaceAll(stated, " ", ""), ",") {
		m := pythonClause.FindStringSubmatch(clause)
		if m == nil {
			continue
		}
		wants := numbersOf(m[2])
		order := slices.Compare(has, slices.Concat(wants, make([]int, max(0, len(has)-len(wants)))))
		startsWith := func(start []int) bool { return slices.Equal(has[:min(len(has), len(start))], start) }

		var fits bool
		switch m[1] {
		case "<":
			fits = order < 0
		case "<=":
			fits = order <= 0
		case ">":
			fits = order > 0
		case ">=":
			fits = order >= 0
		case "~=":
			fits = order >= 0 && startsWith(wants[:len(wants)-1])
		case "!=":
			fits = order != 0 && (m[3] == "" || !startsWith(wants))
		default:
			fits = startsWith(wants)
		}
		if !fits {
			return false
		}
	}
	return true
}

func numbersOf(version string) (numbers []int) {
	for part := range strings.SplitSeq(version, ".") {
		n, _ := strconv.Atoi(part) // 0rc1 counts as 0
		numbers = append(numbers, n)
	}
	return numbers
}
