package packages

import (
	"cmp"
	"fmt"
	"slices"

	"consort/shared/config"
)

// Size returns the bytes of all files.
func Size(all []Package) (bytes int64) {
	for _, p := range all {
		bytes += p.Size
	}
	return bytes
}

// Count returns a text such as "95 packages (140 MB)".
func Count(all []Package) string {
	what := fmt.Sprintf("%d packages", len(all))
	if len(all) == 1 {
		what = all[0].File
	}
	return fmt.Sprintf("%s (%s)", what, config.Size(Size(all)).Decimal())
}

// Summary describes an environment in one line.
func (e *Environment) Summary() string {
	if e.IsImage() {
		return fmt.Sprintf("%s: the image %s", e.Platform, Count(e.Packages))
	}
	when := "once installed"
	if e.Archives() != nil {
		when = "with the compilers"
	}
	return fmt.Sprintf("%s, glibc %s or newer: %s; %s, about %s in %d files",
		e.Platform, e.Glibc, Count(e.Packages), when, config.Size(e.Bytes).Decimal(), e.Files)
}

// ByName returns the packages in the order of their names. e may be nil.
func (e *Environment) ByName() []Package {
	if e == nil {
		return nil
	}
	return slices.SortedStableFunc(slices.Values(e.Packages), func(a, b Package) int { return cmp.Compare(a.Name, b.Name) })
}

// Changes returns a line for each package that only one of two locks has. Both may be nil.
func Changes(before, after *Lock) (lines []string) {
	for _, platform := range []string{X86, ARM} {
		var changed []string
		add := func(sign string, all, others []Package) {
			for _, p := range all {
				isSame := func(o Package) bool { return o.SHA256 == p.SHA256 && o.Kind == p.Kind && o.For == p.For }
				if !slices.ContainsFunc(others, isSame) {
					changed = append(changed, fmt.Sprintf("%s %s %s (%s)", sign, p.Name, p.Label(), platform))
				}
			}
		}
		old, next := before.For(platform).ByName(), after.For(platform).ByName()
		add("-", old, next)
		add("+", next, old)
		slices.SortStableFunc(changed, func(a, b string) int { return cmp.Compare(NameIn(a[2:]), NameIn(b[2:])) })
		lines = append(lines, changed...)
	}
	return lines
}
