package state

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strings"

	"consort/coordinator/state/scan"
	"consort/shared/ids"
)

// Limits of the work for one search.
const (
	minIDSearch     = 8     // characters of a job id or SHA-256
	maxSearchedKeys = 2_000 // read for one word, to find all its jobs
	sampledJobs     = 200   // keys read for one word, to see how rare it is
	maxSearchedIDs  = 200   // jobs read whose id begins with a word
	maxMergedWords  = 200   // words of jobs that begin with the same letters
	maxMergedCodes  = 16    // codes whose name has a word, each with its own iterator
	maxIndexedWords = 3     // words of the search that are looked up, the longest first
)

// searchWord is one word of a search. It matches a job if a word of the job or of its code's name begins with one of
// starts, or if the job's id begins with id.
type searchWord struct {
	starts []string
	id     string     // empty if the word cannot be the start of an id
	sha    string     // empty if the word cannot be the start of a SHA-256
	made   []FoundJob // jobs with a result file that has this SHA-256

	scripts []string // whose jobs can have read a file that matches
}

// parseSearch returns the words of a search, the longest first: fewer jobs have them.
func parseSearch(text string) []searchWord {
	words := splitWords(text)
	slices.SortStableFunc(words, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	search := make([]searchWord, len(words))
	for i, word := range words {
		search[i].starts = []string{word}
		if len(word) < minIDSearch {
			continue
		}
		if word[0] == 'j' {
			search[i].id = word
		}
		if isHex(word) {
			search[i].starts, search[i].sha = append(search[i].starts, hashWord(word)), word
		}
	}
	return search
}

// withLabel returns the words of a search and those with which a label begins.
func withLabel(search []searchWord, start string) []searchWord {
	all := slices.Clone(search)
	for _, word := range labelWords(start) {
		all = append(all, searchWord{starts: []string{word}})
	}
	return all
}

func isHex(word string) bool {
	_, err := hex.DecodeString(word[:len(word)&^1] + "00")
	return err == nil && strings.Trim(word, "0123456789abcdef") == ""
}

// matches reports whether a job with these words has the searched one.
func (s *searchWord) matches(j *Job, words []string) bool {
	if s.id != "" && strings.HasPrefix(j.Id, s.id) || s.matchesCode(j.Definition) ||
		slices.ContainsFunc(s.made, func(f FoundJob) bool { return f.Job == j.Id }) {
		return true
	}
	return slices.ContainsFunc(words, func(word string) bool {
		return slices.ContainsFunc(s.starts, func(start string) bool { return strings.HasPrefix(word, start) })
	})
}

// matchesCode reports whether a word in the name of a code begins with the searched one.
func (s *searchWord) matchesCode(name string) bool {
	return slices.ContainsFunc(strings.Split(name, "-"), func(word string) bool {
		return strings.HasPrefix(word, s.starts[0])
	})
}

// lookedUp returns the words of a search that can be looked up. A full id is enough. It is the only way to look up an
// archived job, whose words are not in the index.
func lookedUp(search []searchWord, archived bool) []searchWord {
	for i := range search {
		if ids.ValidJob(search[i].id) {
			return search[i : i+1]
		}
	}
	if archived {
		return nil
	}
	return search[:min(len(search), maxIndexedWords)]
}

// foundSource has jobs that a search found.
type foundSource []FoundJob

func (s *foundSource) first() (int64, string, bool) {
	if len(*s) == 0 {
		return 0, "", false
	}
	return (*s)[0].CreatedUs, (*s)[0].Job, true
}

func (s *foundSource) advance() { *s = (*s)[1:] }
func (s *foundSource) close()   {}

// openSearch returns sources that contain every job of the query that has the words, and perhaps others. It returns
// none if very many jobs have them; then they are found soon in the list of all jobs.
//
//   - If few different words begin like a searched one, their lists are merged, with those of codes with such a name.
//     Of several searched words, the rarest is used.
//   - If many different words begin like it, but few jobs have them, their keys are read and sorted.
//
// it is an iterator over prefixWords(q). The sources use it, so the caller closes it after them.
func openSearch(txn *scan.Txn, it *scan.Iterator, q ListQuery, search []searchWord, from int64) ([]jobSource, error) {
	r := &wordReader{txn: txn, query: q, from: from, prefix: prefixWords(q), codes: codesOf(txn, q), it: it}

	var rarest wordLists
	var rarestUs int64
	var others []*searchWord
	for i := range search {
		lists, few := r.wordsLike(&search[i])
		if !few {
			others = append(others, &search[i])
			continue
		}
		switch us := r.sampleEnd(lists); {
		case us == 0:
			// The empty source means no match. Without any source, the caller would search all jobs.
			return append(r.openLists(lists), new(foundSource)), nil
		case rarestUs == 0 || us < rarestUs:
			rarest, rarestUs = lists, us
		}
	}

	for _, word := range others {
		if len(word.scripts) > 0 || slices.ContainsFunc(r.codes, word.matchesCode) {
			continue // many jobs
		}
		found, complete, err := r.find(word)
		if err != nil {
			return nil, err
		}
		if complete {
			found = slices.DeleteFunc(found, func(f FoundJob) bool { return f.CreatedUs >= from || f.CreatedUs <= q.AfterUs })
			slices.SortFunc(found, func(a, b FoundJob) int { return cmp.Compare(b.CreatedUs, a.CreatedUs) })
			source := foundSource(found)
			return []jobSource{&source}, nil
		}
	}
	return r.openLists(rarest), nil
}

// wordLists are the lists of the jobs that match a searched word.
type wordLists struct {
	codes []key        // prefixes
	words []wordSource // at their first job
}

// openLists returns new sources that begin at the first job of each list.
func (r *wordReader) openLists(lists wordLists) (sources []jobSource) {
	for _, prefix := range lists.codes {
		sources = append(sources, openKeySource(r.txn, prefix, r.from, r.query.AfterUs))
	}
	for _, word := range lists.words {
		sources = append(sources, &word) // a copy
	}
	return sources
}

// sampleEnd returns when the last of the first sampledJobs jobs of some lists was created: the earlier, the rarer are
// their words. It returns 0 if they have fewer jobs.
func (r *wordReader) sampleEnd(lists wordLists) (createdUs int64) {
	l := mergedList{sources: r.openLists(lists)}
	defer l.closeSources()
	for range sampledJobs {
		var source jobSource
		if source, createdUs, _ = l.newest(); source == nil {
			return 0
		}
		source.advance()
	}
	return createdUs
}

// wordReader reads the index of words.
type wordReader struct {
	txn    *scan.Txn
	query  ListQuery
	from   int64    // the searched jobs were created before this time
	codes  []string // names of the codes that the searched jobs can have
	prefix key      // of all words of the searched jobs
	it     *scan.Iterator
}

// codesOf returns the names of all codes, or that of the query.
func codesOf(txn *scan.Txn, q ListQuery) []string {
	if q.Definition != "" {
		return []string{q.Definition}
	}
	prefix := newKey(tagDefinition)
	it := txn.Scan(prefix)
	defer it.Close()
	var names []string
	for it.Rewind(); it.Valid(); it.Next() {
		name, _, _ := strings.Cut(string(it.Item().Key()[len(prefix):]), "\x00")
		if len(names) == 0 || names[len(names)-1] != name { // a code can have several versions
			names = append(names, name)
		}
	}
	return names
}

// find returns the jobs that have a word, in no order. complete is false if there are more.
func (r *wordReader) find(word *searchWord) (found []FoundJob, complete bool, err error) {
	for _, start := range word.starts {
		prefix := slices.Clone(r.prefix).raw(start)
		for r.it.Seek(prefix); r.it.ValidForPrefix(prefix); r.it.Next() {
			if len(found) == maxSearchedKeys {
				return nil, false, nil
			}
			k := r.it.Item().Key()
			job, created := parseJobTail(k[len(k)-jobTail:])
			found = append(found, FoundJob{Job: job, CreatedUs: created})
		}
	}
	found = append(found, word.made...)
	if word.id == "" {
		return found, true, nil
	}
	byID, complete, err := findByID(r.txn, word.id)
	return append(found, byID...), complete, err
}

// findByID returns the jobs whose id has a prefix. complete is false if there are more.
func findByID(txn *scan.Txn, id string) (found []FoundJob, complete bool, err error) {
	it := txn.Scan(keyJob(id))
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		if len(found) == maxSearchedIDs {
			return nil, false, nil
		}
		j := new(Job)
		if _, err := readRecord(txn, it.Item().KeyCopy(nil), j); err != nil {
			return nil, false, err
		}
		found = append(found, FoundJob{Job: j.Id, CreatedUs: j.CreatedUs})
	}
	return found, true, nil
}

// wordsLike returns the lists of the words in the index that match a word, and of the codes that do. few is false if
// there are too many, or if the word may also be an id or the SHA-256 of a result.
func (r *wordReader) wordsLike(word *searchWord) (lists wordLists, few bool) {
	if word.id != "" || len(word.made) > 0 {
		return wordLists{}, false
	}
	for _, name := range slices.Concat(r.codes, word.scripts) {
		if word.matchesCode(name) || slices.Contains(word.scripts, name) {
			ofCode := r.query
			ofCode.Definition = name
			lists.codes = append(lists.codes, prefixList(ofCode), partOfList(prefixList(ofCode), true))
		}
	}
	for _, start := range word.starts {
		prefix := slices.Clone(r.prefix).raw(start)
		for r.it.Seek(prefix); r.it.ValidForPrefix(prefix); {
			if len(lists.words) == maxMergedWords {
				return wordLists{}, false
			}
			lists.words = append(lists.words, r.nextWord())
		}
	}
	return lists, len(lists.codes) <= 2*maxMergedCodes // each code has two lists
}

// nextWord returns the jobs of the word at whose first key the iterator is, and moves to the next word.
func (r *wordReader) nextWord() wordSource {
	k := r.it.Item().KeyCopy(nil)
	end := len(k) - jobTail
	s := wordSource{it: r.it, prefix: k[:end], afterUs: r.query.AfterUs}
	if _, createdUs := parseJobTail(k[end:]); createdUs >= r.from {
		s.seek(r.from)
	}
	s.read(minWordBatch)

	if r.it.ValidForPrefix(s.prefix) {
		r.it.Seek(append(slices.Clone(k[:end-1]), k[end-1]+1)) // after all keys of this word
	}
	return s
}

// A wordSource reads few keys at first, because a page needs few jobs of most words. Then it doubles their number.
const (
	minWordBatch = 4
	maxWordBatch = 256
)

// wordSource has the jobs of one word of the index, down to those created after a time. All words of a search share an
// iterator, because opening one costs much more than moving it. A copy of a source advances independently.
type wordSource struct {
	foundSource // the rest of the last batch

	it        *scan.Iterator
	prefix    key
	afterUs   int64
	nextBatch int // number of keys; 0 at the end of the list
}

func (s *wordSource) advance() {
	createdUs, _, _ := s.first()
	s.foundSource.advance()
	if len(s.foundSource) == 0 && s.nextBatch > 0 {
		s.seek(createdUs)
		s.read(s.nextBatch)
	}
}

// seek moves the iterator to the newest job that was created before a time.
func (s *wordSource) seek(from int64) { s.it.Seek(slices.Clone(s.prefix).newest(from - 1)) }

// read reads a batch of at most n jobs, from where the iterator is.
func (s *wordSource) read(n int) {
	s.foundSource, s.nextBatch = make(foundSource, 0, n), 0
	for ; s.it.ValidForPrefix(s.prefix); s.it.Next() {
		job, createdUs := parseJobTail(s.it.Item().Key()[len(s.prefix):])
		if createdUs <= s.afterUs {
			return
		}
		s.foundSource = append(s.foundSource, FoundJob{Job: job, CreatedUs: createdUs})
		if len(s.foundSource) == n {
			s.nextBatch = min(2*n, maxWordBatch)
			return
		}
	}
}
