package ownscript

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/filelist"
	"consort/shared/script"
)

// Extras are the files and directories that a job gets although they are neither ordinary files of the working
// directory nor named: the rest of the project, and ignored files that earlier jobs have produced. Nobody has asked for
// them, so they never cause a question or a refusal. They are left out instead, with a warning.

// Amount is a limit for files.
type Amount struct {
	Bytes int64
	Files int
}

// maxUnconfirmed is how many bytes of tracked files are read without --yes, only to learn whether the server has them.
const maxUnconfirmed = 1e9

// TooLargeWarning precedes the paths that Trim returns.
const TooLargeWarning = "Warning: these parts of the project are large, so they are uploaded only with --yes"

// addExtra adds a path and its directories, unless the job gets them anyway.
func (s *Script) addExtra(p string, f *file) {
	if s.files[p] != nil {
		return
	}
	s.files[p] = f
	s.extras[p] = f

	dir := path.Dir(p)
	if project.IsAncestor(dir) || s.files[dir] != nil {
		return
	}
	if info, err := os.Stat(s.local(dir)); err == nil {
		s.addExtra(dir, &file{info: info})
	}
}

// group returns the entry of the working directory, or of one above it, to which a path belongs. A group is left out
// as a whole, because a script that finds half of its data may not fail.
func group(p string) (top string) {
	for top = range project.WithFolders(p) {
	}
	return top
}

// limitExtras leaves out what is too much to be read or listed.
func (s *Script) limitExtras(context.Context) error {
	most := Amount{Bytes: 1 << 62, Files: filelist.MaxFiles}
	if groups := s.trim(most, func(*file) bool { return true }); groups != nil {
		s.warnf("Warning: not uploaded, because the job would have too many files: %s", project.Some(groups))
	}
	if s.IsConfirmed || s.Sweep != "" { // a stored sweep may have these files already
		return nil
	}

	most.Bytes = maxUnconfirmed
	isTracked := map[*file]bool{}
	for _, f := range s.extras {
		isTracked[f] = f.SHA256 == "" && !f.info.IsDir() // the search has read the produced files
	}
	if groups := s.trim(most, func(f *file) bool { return isTracked[f] }); groups != nil {
		s.warnf("%s: %s", TooLargeWarning, project.Some(groups))
	}
	return nil
}

// Trim leaves out the largest groups of extras until the missing files are within a limit, and returns these groups. It
// changes nothing if the other files exceed the limit by themselves.
func (s *Script) Trim(missing filelist.List, most Amount) ([]string, error) {
	isMissing := map[string]bool{}
	for _, e := range missing {
		isMissing[e.SHA256] = true
	}
	counts := map[*file]bool{}
	for p, f := range s.files {
		if s.extras[p] == nil && isMissing[f.SHA256] {
			counts[f] = true
			delete(isMissing, f.SHA256) // it is uploaded once, and in any case
		}
	}

	groups := s.trim(most, func(f *file) bool { return counts[f] || isMissing[f.SHA256] })
	if groups == nil {
		return nil, nil
	}
	return groups, s.describe()
}

// trim implements Trim for the files that count. A group's code and directories go last.
func (s *Script) trim(most Amount, counts func(*file) bool) (groups []string) {
	type part struct {
		group  string
		isData bool
	}
	partOf := func(p string) part { return part{group(p), !s.files[p].info.IsDir() && !project.IsCode(p, false)} }

	room := most
	sizes := map[part]Amount{}
	for p, f := range s.files {
		switch {
		case !counts(f):
		case s.extras[p] == nil:
			room = room.plus(-f.info.Size(), -1)
		default:
			sizes[partOf(p)] = sizes[partOf(p)].plus(f.info.Size(), 1)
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
	return s.leaveOut(func(p string) bool { return s.files[p] != nil && isTooLarge[partOf(p)] })
}

func (a Amount) plus(bytes int64, files int) Amount { return Amount{a.Bytes + bytes, a.Files + files} }

func (a Amount) isNegative() bool { return a.Bytes < 0 || a.Files < 0 }

// leaveOut removes some extras for good, and returns their groups.
func (s *Script) leaveOut(isMeant func(p string) bool) (groups []string) {
	for p := range s.extras {
		if !isMeant(p) {
			continue
		}
		groups = append(groups, group(p))
		delete(s.extras, p)
		delete(s.files, p)
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// LeaveOutExtras removes all extras, and returns their groups.
func (s *Script) LeaveOutExtras() ([]string, error) {
	groups := s.leaveOut(func(string) bool { return true })
	return groups, s.describe()
}

// FitOlderSite sets IsForOlderSite, and returns the groups of extras that an older agent cannot place.
func (s *Script) FitOlderSite() ([]string, error) {
	s.IsForOlderSite = true
	groups := s.leaveOut(func(p string) bool { return script.IsAbove(s.stored(p)) })
	return groups, s.describe()
}

// Essentials identifies the command with its files, apart from the extras that are no code.
func (s *Script) Essentials() string {
	lines := []string{s.Origin.CommandID}
	for p, f := range s.files {
		if !f.info.IsDir() && (s.extras[p] == nil || project.IsCode(p, f.IsProgram)) {
			lines = append(lines, f.SHA256+p)
		}
	}
	slices.Sort(lines)
	return filelist.Hash([]byte(strings.Join(lines, "\n")))
}

// place returns definition.Script.Place.
func (s *Script) place() string {
	levels := s.Origin.ProjectLevels - s.Origin.UploadedLevels()
	isAbove := func(f script.File) bool { return script.IsAbove(f.Path) }
	if levels <= 0 || s.IsForOlderSite {
		return ""
	}
	if s.OnlyNamed && !slices.ContainsFunc(s.Folder, isAbove) {
		return ""
	}

	names := s.Origin.LastNames(s.Origin.ProjectLevels + 1)[:levels+1]
	if s.Earlier != nil && (s.IsEarlierOwn || s.Earlier.Definition.Script.Place == "") { // another name of the project is no edit
		names[0], _, _ = strings.Cut(s.Earlier.Definition.Script.Place, "/")
	}
	if names[0] == "" {
		return ""
	}
	return path.Join(names...)
}
