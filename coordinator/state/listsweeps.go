package state

import (
	"slices"
	"strings"

	"consort/shared/uws"
)

// partOfList returns the prefix of a part of a list of jobs. The jobs of the rows of sweeps have a part of their own,
// so that a list without them does not have to skip them.
func partOfList(list key, rows bool) key {
	if rows {
		return sweepKey(sweepRowList).bytes(list)
	}
	return list
}

// openParts adds the parts of a list of jobs that the query wants to the sources.
func (l *mergedList) openParts(list key, from int64) {
	l.sources = append(l.sources, openKeySource(l.Txn, list, from, l.query.AfterUs))
	if !l.query.WithoutRows {
		l.sources = append(l.sources, openKeySource(l.Txn, partOfList(list, true), from, l.query.AfterUs))
	}
}

// maxFoundSweeps is how many sweeps a search finds.
const maxFoundSweeps = 20

// addSweeps adds the sweeps to the sources of a list. Those of a search go into its first page at once, because they
// are older than their jobs, of which it can find very many.
func (l *mergedList) addSweeps(page *JobPage, from int64) error {
	if l.query.Search == "" {
		l.openSweeps(from)
		return nil
	}
	sweeps := &mergedList{reader: l.reader, query: l.query}
	defer sweeps.closeSources()
	if l.query.Cursor == "" {
		sweeps.openSweeps(from)
	}
	for range maxPageReads {
		if newest, _, _ := sweeps.newest(); newest == nil || len(page.Sweeps) == maxFoundSweeps {
			break
		}
		if err := sweeps.addNextSweep(page); err != nil {
			return err
		}
	}
	return nil
}

// openSweeps adds the lists of sweeps to the sources. Their keys end like those of jobs.
func (l *mergedList) openSweeps(from int64) {
	q := &l.query
	if q.BeforeUs > 0 {
		from = min(from, q.BeforeUs)
	}
	var lists []key
	switch {
	case len(q.SharedWith) > 0:
		for _, with := range q.SharedWith {
			lists = append(lists, prefixSharedSweeps(with))
		}
	case q.AllOwners:
		lists = []key{sweepKey(sweepListedAll)}
	default:
		lists = []key{prefixSweeps(q.Owner)}
	}
	for _, list := range lists {
		l.sources = append(l.sources, openKeySource(l.Txn, list, from, q.AfterUs))
	}
}

// addNextSweep adds the next sweep to a page, if it belongs to the list.
func (l *mergedList) addNextSweep(page *JobPage) error {
	q, s := &l.query, new(Sweep)
	found, err := readRecord(l.Txn, keySweep(l.takeNewest()), s)
	if found && q.hasOwner(s.Owner) && q.hasDefinition(s.Definition) &&
		(len(q.Phases) == 0 || slices.ContainsFunc(q.Phases, s.hasRowsIn)) && s.hasWords(q.Search) {
		page.Sweeps = append(page.Sweeps, s)
	}
	return err
}

func (s *Sweep) hasRowsIn(phase string) bool {
	if uws.Phase(phase) == uws.Archived {
		return s.Expired
	}
	return s.RowsIn(uws.Phase(phase)) > 0
}

// hasWords reports whether all words of a search are in the name, the code or the id of a sweep.
func (s *Sweep) hasWords(search string) bool {
	text := strings.ToLower(s.Name + " " + s.Definition)
	return !slices.ContainsFunc(strings.Fields(strings.ToLower(search)), func(word string) bool {
		return word != s.Id && !strings.Contains(text, word)
	})
}
