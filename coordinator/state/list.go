package state

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state/scan"
	"consort/shared/ids"
	"consort/shared/uws"
)

// ListQuery selects jobs for a list.
type ListQuery struct {
	// AllOwners lists the jobs of all owners and ignores Owner.
	AllOwners bool
	// Owner is a principal; empty for anonymous jobs.
	Owner string
	// SharedWith lists the jobs of other owners that are shared with one of these users and groups.
	SharedWith []Reader
	// Definition is the name of a definition; empty for all.
	Definition string
	// OnlyDefinitions leaves out the jobs and sweeps of all other definitions; none leaves out nothing.
	OnlyDefinitions []string
	// Site is the site of the newest attempt; empty for all.
	Site string
	// Search has words. Each must be the start of a word in the job's label, in the name of its definition or in the file
	// name of an input, or, with at least 8 characters, the start of the job's id or of the SHA-256 of an input or result.
	// Empty for all jobs. Inputs of jobs in SharedWith are not searched, because their readers may not know all of them.
	Search string
	// Phases are the phases to list; none means all but ARCHIVED. But a full job id in the search finds its job in any.
	Phases []string
	// AfterUs leaves out jobs created at or before this time, in microseconds.
	AfterUs int64
	// BeforeUs leaves out jobs created at or after this time; 0 leaves out none.
	BeforeUs int64
	// Filter decides about each job that matches the rest of the query; nil accepts all.
	Filter func(*Job) (bool, error)
	// ShownLabel returns the label in which Search looks, so that nobody can search for hidden text. It may be nil.
	ShownLabel func(*Job) string
	// ShownInputs is ShownLabel for the names of inputs. It returns nil if nothing is hidden.
	ShownInputs func(*Job) []*command.Input
	// Scripts lets Search look at the files that scripts have read. It may be nil.
	Scripts ScriptSearch
	// LabelStart is how the labels begin that Filter accepts. With it, fewer jobs are read.
	LabelStart string
	// WithoutRows leaves out the jobs of the rows of sweeps, at no cost. SharedWith keeps those that were shared alone.
	WithoutRows bool
	// Sweeps adds sweeps to a Page. A sweep is in each phase that one of its rows has. A Search looks in its name, and
	// has its sweeps on the first page. Site and Filter do not apply to sweeps.
	Sweeps bool
	// Limit is the greatest number of jobs; 0 for all.
	Limit int
	// Cursor continues the list after the job it was made from; empty starts with the newest job.
	Cursor string
}

// Cursor returns the cursor that continues a list after j.
func Cursor(j *Job) string { return cursorAt(j.CreatedUs) }

func cursorAt(createdUs int64) string { return cursorPrefix + strconv.FormatInt(createdUs, 36) }

// cursorPrefix distinguishes a cursor from other text that is a number.
const cursorPrefix = "c."

// parseCursor returns the time before which the jobs of the list were created.
func parseCursor(c string) (int64, error) {
	if c == "" {
		return math.MaxInt64, nil
	}
	digits, ours := strings.CutPrefix(c, cursorPrefix)
	us, err := strconv.ParseInt(digits, 36, 64)
	if !ours || err != nil || us <= 0 {
		return 0, fmt.Errorf("%w: %.40q", ErrCursor, c)
	}
	return us, nil
}

// List yields the jobs of a query, newest first, while it reads them. It reads the state at the start of the iteration,
// which may be newer than the view. An error, for example ErrCursor, ends the list.
func (v *View) List(q ListQuery) iter.Seq2[*Job, error] {
	return func(yield func(*Job, error) bool) {
		from, err := parseCursor(q.Cursor)
		if err != nil {
			yield(nil, err)
			return
		}
		activeLimit := q.Limit
		if q.Site != "" || q.Search != "" || q.Filter != nil {
			activeLimit = 0 // not all of them match
		}
		l, err := v.store.openList(q, from, activeLimit)
		if err != nil {
			yield(nil, err)
			return
		}
		defer l.close()

		for n := 0; q.Limit <= 0 || n < q.Limit; {
			j, err := l.next()
			if err != nil {
				yield(nil, err)
				return
			}
			if j == nil {
				return
			}
			if ok, err := l.accepts(j); err != nil {
				yield(nil, err)
				return
			} else if !ok {
				continue
			}
			if !yield(j, nil) {
				return
			}
			n++
		}
	}
}

// JobPage is a part of a list.
type JobPage struct {
	Jobs   []*Job   // newest first
	Sweeps []*Sweep // likewise, if the query asks for them
	// Next is the cursor of the next page, empty at the end of the list. A page can have fewer jobs than the limit, or
	// none, although there are more: the work for one page is limited.
	Next string
}

// maxPageReads is how many jobs are read for one page. Those that do not match the query count too.
const maxPageReads = 750

// Page returns at most q.Limit jobs of a query, newest first. Like List, it reads the newest state.
func (v *View) Page(q ListQuery) (*JobPage, error) {
	from, err := parseCursor(q.Cursor)
	if err != nil {
		return nil, err
	}
	l, err := v.store.openList(q, from, maxPageReads+1)
	if err != nil {
		return nil, err
	}
	defer l.close()

	page, lastUs := new(JobPage), int64(0)
	if q.Sweeps {
		if err := l.addSweeps(page, from); err != nil {
			return nil, err
		}
	}
	limit := max(q.Limit, 1) + len(page.Sweeps)
	for reads := 0; ; reads++ {
		newest, createdUs, id := l.newest()
		if newest == nil {
			return page, nil
		}
		if len(page.Jobs)+len(page.Sweeps) == limit || reads == maxPageReads {
			page.Next = cursorAt(lastUs)
			return page, nil
		}
		lastUs = createdUs
		add := l.addNextJob
		if ids.ValidSweep(id) {
			add = l.addNextSweep
		}
		if err := add(page); err != nil {
			return nil, err
		}
	}
}

// addNextJob adds the next job to a page, if it belongs to the list.
func (l *mergedList) addNextJob(page *JobPage) error {
	j, err := l.next()
	if err != nil {
		return err
	}
	ok, err := l.accepts(j)
	if ok {
		page.Jobs = append(page.Jobs, j)
	}
	return err
}

// jobSource is a sequence of jobs, newest first.
type jobSource interface {
	// first returns creation time and id of the next job; false at the end.
	first() (createdUs int64, id string, ok bool)
	advance()
	close()
}

// mergedList merges several sources into one list.
type mergedList struct {
	*reader
	sources []jobSource
	query   ListQuery
	search  []searchWord   // of the query
	words   *scan.Iterator // that the sources of a search share; nil if no word is looked up
}

// openList opens the sources of a query, with at most activeLimit jobs of each phase that is not final; 0 is no
// limit.
func (s *Store) openList(q ListQuery, from int64, activeLimit int) (*mergedList, error) {
	activePhases, endedPhases := splitPhases(q.Phases)
	if q.BeforeUs > 0 {
		from = min(from, q.BeforeUs)
	}

	// Active jobs come from the job index in memory, ended ones from lists of keys in the database. Both are read at the
	// same applied index, so a job that ends at this moment is in exactly one of them.
	s.mu.RLock()
	r, err := s.useReader()
	if err != nil {
		s.mu.RUnlock()
		return nil, err
	}
	l := &mergedList{reader: r, query: q, search: parseSearch(q.Search)}
	var active []jobSource
	for _, p := range activePhases {
		if jobs := s.active.list(q, from, uws.Phase(p), activeLimit); len(jobs) > 0 {
			active = append(active, &jobs)
		}
	}
	s.mu.RUnlock()

	if err := errors.Join(findFiles(l.Txn, l.search), findScripts(q.Scripts, l.search)); err != nil {
		l.close()
		return nil, err
	}
	if len(q.SharedWith) > 0 {
		for _, with := range q.SharedWith {
			l.openParts(prefixShared(with), from)
		}
		return l, nil
	}
	words := lookedUp(withLabel(l.search, q.LabelStart), slices.Contains(endedPhases, string(uws.Archived)))
	if len(words) > 0 {
		l.words = l.Scan(prefixWords(q))
		if l.sources, err = openSearch(l.Txn, l.words, q, words, from); err != nil {
			l.close()
			return nil, err
		}
		if l.sources != nil {
			return l, nil
		}
	}
	l.sources = active
	if len(q.Phases) == 0 {
		l.openParts(prefixList(q), from)
	}
	for _, name := range endedPhases {
		l.openParts(prefixPhase(q, name), from)
	}
	return l, nil
}

// splitPhases separates the phases of jobs that have not ended from the others.
func splitPhases(phases []string) (active, ended []string) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(phases))) {
		if uws.Phase(name).Final() {
			ended = append(ended, name)
		} else {
			active = append(active, name)
		}
	}
	return active, ended
}

// accepts reports whether a job of the sources belongs to the list. They also have others.
func (l *mergedList) accepts(j *Job) (bool, error) {
	if ok := l.matches(j); !ok || l.query.Filter == nil {
		return ok, nil
	}
	return l.query.Filter(j)
}

// matches is accepts without the filter.
func (l *mergedList) matches(j *Job) bool {
	q := &l.query
	switch {
	case j.Deleted, !q.hasOwner(j.Owner), !q.hasDefinition(j.Definition),
		q.Site != "" && j.Site != q.Site, q.WithoutRows && j.Sweep != "" && !(j.SharedAlone && len(q.SharedWith) > 0),
		len(q.Phases) == 0 && isArchived(j) && !l.searchesID(j.Id), len(q.Phases) > 0 && !slices.Contains(q.Phases, j.Phase),
		q.Search != "" && len(l.search) == 0: // only punctuation, which no job has
		return false
	case len(l.search) == 0:
		return true
	}
	if q.ShownLabel != nil {
		if label := q.ShownLabel(j); label != j.Label {
			j = proto.CloneOf(j)
			j.LabelWords = labelWords(label)
		}
	}
	if q.ShownInputs != nil {
		if inputs := q.ShownInputs(j); inputs != nil {
			j = proto.CloneOf(j)
			j.InputWords = inputWords(inputs)
		}
	}
	words := wordsOf(j)
	if len(q.SharedWith) > 0 {
		words = slices.Concat(j.LabelWords, j.ResultWords)
	}
	return !slices.ContainsFunc(l.search, func(s searchWord) bool {
		return !s.matches(j, words) && !s.matchesProject(q.Scripts, j)
	})
}

// hasOwner reports whether the list has jobs of an owner.
func (q *ListQuery) hasOwner(owner string) bool {
	if len(q.SharedWith) > 0 {
		return owner != q.Owner // who can be a member of the group
	}
	return q.AllOwners || owner == q.Owner
}

// hasDefinition reports whether the list has jobs of a definition.
func (q *ListQuery) hasDefinition(name string) bool {
	return (q.Definition == "" || q.Definition == name) &&
		(len(q.OnlyDefinitions) == 0 || slices.Contains(q.OnlyDefinitions, name))
}

// searchesID reports whether the search has the full id of a job.
func (l *mergedList) searchesID(id string) bool {
	return slices.ContainsFunc(l.search, func(s searchWord) bool { return s.id == id })
}

func (l *mergedList) close() {
	l.closeSources()
	if l.words != nil {
		l.words.Close()
	}
	l.release()
}

func (l *mergedList) closeSources() {
	for _, s := range l.sources {
		s.close()
	}
}

// newest returns the source with the newest job, and this job; nil at the end.
func (l *mergedList) newest() (source jobSource, createdUs int64, id string) {
	for _, s := range l.sources {
		if us, job, ok := s.first(); ok && (source == nil || us > createdUs) {
			source, createdUs, id = s, us, job
		}
	}
	return source, createdUs, id
}

// next returns the newest job of all sources, nil at the end.
func (l *mergedList) next() (*Job, error) {
	newestID := l.takeNewest()
	if newestID == "" {
		return nil, nil
	}

	j := new(Job)
	found, err := readRecord(l.Txn, keyJob(newestID), j)
	if err == nil && !found {
		err = fmt.Errorf("%w: job %s is in a list but has no record", ErrCorrupt, newestID)
	}
	return j, err
}

// takeNewest removes the newest job from all sources and returns its id; "" at the end.
func (l *mergedList) takeNewest() string {
	_, newestUs, newestID := l.newest()
	for _, s := range l.sources {
		for us, _, ok := s.first(); ok && us == newestUs; us, _, ok = s.first() { // a search may find a job twice
			s.advance()
		}
	}
	return newestID
}

// memorySource has jobs of the job index.
type memorySource []*ActiveJob

func (s *memorySource) first() (int64, string, bool) {
	if len(*s) == 0 {
		return 0, "", false
	}
	return (*s)[0].CreatedUs, (*s)[0].ID, true
}

func (s *memorySource) advance() { *s = (*s)[1:] }
func (s *memorySource) close()   {}

// keySource has the jobs of a list of keys, down to those created after a time.
type keySource struct {
	it      *scan.Iterator
	afterUs int64
}

func openKeySource(txn *scan.Txn, prefix key, from, afterUs int64) *keySource {
	it := txn.Scan(prefix)
	it.Seek(slices.Clone(prefix).newest(from - 1))
	return &keySource{it: it, afterUs: afterUs}
}

func (s *keySource) first() (int64, string, bool) {
	if !s.it.Valid() {
		return 0, "", false
	}
	k := s.it.Item().Key()
	id, createdUs := parseJobTail(k[len(k)-jobTail:])
	return createdUs, id, createdUs > s.afterUs
}

func (s *keySource) advance() { s.it.Next() }
func (s *keySource) close()   { s.it.Close() }
