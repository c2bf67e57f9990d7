package solve

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// choice is a package that a solver has chosen.
type choice struct {
	packages.Package
	url          string
	subdirectory string // of the package in its archive; empty: the top
	isOfIndex    bool   // an index lists the source archive; otherwise a URL in a list or in metadata may have named it
}

// pin asks for a version of a package, if that package is needed at all.
type pin struct {
	name, version string
	build         string // empty: any
}

func (p pin) isBrokenBy(solution []choice) bool {
	return slices.ContainsFunc(solution, func(c choice) bool {
		isVersion := c.Version == p.version || strings.HasSuffix(p.version, ".*") &&
			strings.HasPrefix(c.Version, strings.TrimSuffix(p.version, "*"))
		return c.Name == p.name && (!isVersion || cmp.Or(p.build, c.Build) != c.Build)
	})
}

// conflict is the answer of a solver that has found no solution. Other errors, such as those of the network, must not
// change a version.
type conflict struct{ words string }

func (c *conflict) Error() string { return c.words }

func isConflict(err error) bool {
	_, is := errors.AsType[*conflict](err)
	return is
}

// isFinal reports whether an error lies in the packages, so that only another choice can help.
func isFinal(err error) bool { return isConflict(err) || isOfFile(err) }

// isOfFile reports whether a solution has a file that cannot be used.
func isOfFile(err error) bool { return failedBuild(err) != nil || errors.Is(err, errUnlisted) }

// keeping returns a solution that breaks a pin only if it conflicts with the list, or with earlier pins.
func keeping(pins []pin, solve func([]pin) ([]choice, error)) ([]choice, error) {
	best, err := solve(pins)
	if !isConflict(err) || len(pins) == 0 {
		return best, err
	}
	if best, err = solve(nil); err != nil {
		return nil, err
	}

	var kept []pin
	for todo := [][]pin{pins}; len(todo) > 0; {
		more := todo[0]
		todo = todo[1:]
		if slices.ContainsFunc(more, func(p pin) bool { return p.isBrokenBy(best) }) {
			solution, err := solve(slices.Concat(kept, more))
			if half := len(more) / 2; isConflict(err) && half > 0 {
				todo = slices.Insert(todo, 0, more[:half], more[half:])
			}
			if isConflict(err) {
				continue
			} else if err != nil {
				return nil, err
			}
			best = solution
		}
		kept = append(kept, more...)
	}
	return best, nil
}

var nameLike = lazyregexp.New(`\w[\w.-]*\w`)

// explain adds to a conflict the lines of the list that it names, and a way out.
func explain(err error, list []wanted.Requirement, advice string) error {
	if !isConflict(err) {
		return err
	}
	lines, words := []string{advice}, nameLike.FindAllString(packages.Normal(err.Error()), -1)
	for _, r := range list {
		if slices.Contains(words, packages.Normal(packages.NameIn(r.Text))) && len(lines) <= 10 {
			lines = append(lines, fmt.Sprintf("  %s: %s", r.Where, r.Text))
		}
	}
	return fmt.Errorf("%w\n%s", err, strings.Join(lines, "\n"))
}
