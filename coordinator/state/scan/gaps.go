package scan

import (
	"slices"
	"sort"
	"strings"
)

// maxGaps limits the memory. With more gaps, all are forgotten, and iterators find those again that still matter.
const maxGaps = 4096

// gap is a range in which no key exists. It contains from, but not to.
type gap struct{ from, to string }

// gaps are sorted and do not overlap. Transactions share them, so the methods return changed copies.
type gaps []gap

// after returns the first possible key after a key.
func after(key string) string { return key + "\x00" }

// find returns the position of the gap that contains a key, and whether there is one.
func (all gaps) find(key string) (int, bool) {
	i := sort.Search(len(all), func(i int) bool { return all[i].to > key })
	return i, i < len(all) && all[i].from <= key
}

// with adds gaps. Those that overlap become one.
func (all gaps) with(more ...gap) gaps {
	if len(all)+len(more) > maxGaps {
		return more
	}
	sorted := slices.Concat(all, more)
	slices.SortFunc(sorted, func(a, b gap) int { return strings.Compare(a.from, b.from) })
	joined := sorted[:0]
	for _, g := range sorted {
		if last := len(joined) - 1; last >= 0 && g.from <= joined[last].to {
			joined[last].to = max(joined[last].to, g.to)
		} else {
			joined = append(joined, g)
		}
	}
	return joined
}

// without splits the gaps at keys that exist now.
func (all gaps) without(keys []string) gaps {
	copied := false
	for _, key := range keys {
		i, inside := all.find(key)
		if !inside {
			continue
		}
		if len(all) >= maxGaps {
			return nil
		}
		if !copied {
			all, copied = slices.Clone(all), true
		}
		parts := gaps{{all[i].from, key}, {after(key), all[i].to}}
		all = slices.Replace(all, i, i+1, slices.DeleteFunc(parts, func(g gap) bool { return g.from == g.to })...)
	}
	return all
}
