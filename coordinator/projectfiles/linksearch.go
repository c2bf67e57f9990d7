package projectfiles

import (
	"slices"

	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/meter"
	"consort/shared/script"
)

// The memory of a LinkSearch, in bytes.
const (
	useMemory    = 40
	fileMemory   = 500
	searchMemory = 96 << 20
)

// LinkSearch finds the uses of the results of jobs, in one view of the state.
type LinkSearch struct {
	service *Service
	view    *state.View
	reserve func(bytes int) error

	refs  map[string][]state.SourcesRef // by the start of a job's id
	asked map[state.SourcesRef]int      // for how many jobs these sources were read
	uses  map[state.SourcesRef]usesByMaker
	known map[string][]Use // answers of UsesOf
	files map[File]*File   // many jobs share them
	bytes int
}

type usesByMaker map[string][]Use

// NewLinkSearch begins a search, which calls reserve with its size as it grows.
func (s *Service) NewLinkSearch(v *state.View, reserve func(bytes int) error) *LinkSearch {
	return &LinkSearch{
		service: s, view: v, reserve: reserve, refs: map[string][]state.SourcesRef{},
		asked: map[state.SourcesRef]int{}, uses: map[state.SourcesRef]usesByMaker{}, files: map[File]*File{},
		known: map[string][]Use{},
	}
}

// UsesOf returns the uses of the files that are linked to a job. If a stored list is unreadable, it returns that error
// together with the other uses.
func (l *LinkSearch) UsesOf(job string) (all []Use, damage error) {
	if known, ok := l.known[job]; ok {
		return known, nil
	}
	for _, start := range state.MakerStarts(job) {
		if _, isKnown := l.refs[start]; !isKnown {
			refs, err := l.view.SourcesWithMaker(start)
			if err != nil {
				return nil, err
			}
			l.refs[start] = refs
		}
		for _, ref := range l.refs[start] {
			uses, err := l.usesIn(ref, job)
			if content.IsUnreadable(err) {
				damage = err
				l.uses[ref] = usesByMaker{}
			} else if err != nil {
				return nil, err
			}
			all = append(all, uses[job]...)
		}
	}
	l.known[job] = all
	return all, damage
}

// usesIn returns the uses by the jobs with some sources, at least those of one maker. If the search comes back for more
// makers, as for the rows of a sweep, it reads and keeps the uses of all.
func (l *LinkSearch) usesIn(ref state.SourcesRef, maker string) (usesByMaker, error) {
	const oneByOne = 2
	if kept := l.uses[ref]; kept != nil {
		return kept, nil
	}
	sources, err := l.service.readSources(ref.SHA256)
	if err != nil {
		return nil, err
	}

	found := usesByMaker{}
	l.asked[ref]++
	keepsAll := l.asked[ref] > oneByOne
	if keepsAll {
		l.uses[ref] = found
	} else if !slices.Contains(sources.Makers(), maker) {
		return nil, nil
	}

	wants := func(e filelist.Entry, access script.Access) bool {
		if access == script.NotRead {
			return false
		}
		job := sources.linkOf(e).Job
		return job == maker || keepsAll && job != ""
	}
	for use, err := range l.service.usesIn(l.view, ref, wants) {
		if err == nil {
			err = l.add(found, use)
		}
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

func (l *LinkSearch) add(found usesByMaker, use Use) error {
	shared := l.files[*use.File]
	if shared == nil {
		shared = new(use.detached())
		l.files[*shared] = shared
		l.bytes += fileMemory
	}
	found[use.Job] = append(found[use.Job], Use{shared, use.User})

	l.bytes += useMemory
	if l.bytes > searchMemory {
		return meter.Limitf("too many scripts have read these results for one search; start from a later step of " +
			"the chain, so that there are fewer jobs to follow")
	}
	return l.reserve(l.bytes)
}
