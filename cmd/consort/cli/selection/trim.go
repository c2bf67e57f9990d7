package selection

import (
	"cmp"
	"maps"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/shared/filelist"
)

// Amount is a limit for files.
type Amount struct {
	Bytes int64
	Files int
}

// maxUnconfirmed is how many bytes of tracked files are read without --yes, only to learn whether the server has them.
const maxUnconfirmed = 1e9

// group returns the entry of the working directory, or of one above it, to which a path belongs. A group is left out
// as a whole, because a script that finds half of its data may not fail.
func group(p string) (top string) {
	for top = range project.WithFolders(p) {
	}
	return top
}

// Groups returns the groups of some paths, sorted.
func Groups(paths []string) (groups []string) {
	for _, p := range paths {
		groups = append(groups, group(p))
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// limitExtras leaves out what is too much to be read or listed.
func (w *walk) limitExtras() error {
	most := Amount{Bytes: 1 << 62, Files: filelist.MaxFiles}
	w.List = w.Drop(TooMany, w.excess(most, func(string, File) bool { return true }))
	if w.IsConfirmed || w.Sweep != "" { // a stored sweep may have these files already
		return nil
	}

	most.Bytes = maxUnconfirmed
	isUnread := func(_ string, f File) bool { return f.Reason.IsExtra() && f.SHA256 == "" && !f.Info.IsDir() }
	w.List = w.Drop(TooLarge, w.excess(most, isUnread))
	return nil
}

// Excess returns the extras to drop so that the missing files are within a limit. It returns none if the other files
// exceed the limit by themselves.
func (l *List) Excess(missing filelist.List, most Amount) []string {
	isMissing := map[string]bool{}
	for _, e := range missing {
		isMissing[e.SHA256] = true
	}
	counts := map[string]bool{}
	for p, f := range l.sent {
		if !f.Reason.IsExtra() && isMissing[f.SHA256] {
			counts[p] = true
			delete(isMissing, f.SHA256) // it is uploaded once, and in any case
		}
	}
	return l.excess(most, func(p string, f File) bool { return counts[p] || isMissing[f.SHA256] })
}

// excess implements Excess for the files that count. The largest groups go first, and a group's code and
// directories go last.
func (l *List) excess(most Amount, counts func(string, File) bool) []string {
	type part struct {
		group  string
		isData bool
	}
	partOf := func(p string) part { return part{group(p), !l.sent[p].Info.IsDir() && !project.IsCode(p, false)} }

	room := most
	sizes := map[part]Amount{}
	for p, f := range l.sent {
		switch {
		case !counts(p, f):
		case !f.Reason.IsExtra():
			room = room.plus(-f.Info.Size(), -1)
		default:
			sizes[partOf(p)] = sizes[partOf(p)].plus(f.Info.Size(), 1)
		}
	}
	if room.isNegative() {
		return nil
	}

	rank := func(of part) float64 {
		share := max(float64(sizes[of].Bytes)/float64(most.Bytes), float64(sizes[of].Files)/float64(most.Files))
		if of.isData {
			return 1 + share
		}
		return share
	}
	byRank := func(a, b part) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.group, b.group)) }
	isTooLarge := map[part]bool{}
	for _, next := range slices.SortedFunc(maps.Keys(sizes), byRank) {
		left := room.plus(-sizes[next].Bytes, -sizes[next].Files)
		if left.isNegative() {
			isTooLarge[next] = true
		} else {
			room = left
		}
	}
	return l.Extras(func(p string, _ File) bool { return isTooLarge[partOf(p)] })
}

func (a Amount) plus(bytes int64, files int) Amount { return Amount{a.Bytes + bytes, a.Files + files} }

func (a Amount) isNegative() bool { return a.Bytes < 0 || a.Files < 0 }
