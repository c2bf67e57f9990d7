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
	maxMergedWords  = 16    // words of jobs that begin with the same letters, each with its own iterator
	maxIndexedWords = 3     // words of the search that are looked up, the longest first
)

// searchWord is one word of a search. It matches a job if a word of the job or of its code's name begins with one of
// starts, or if the job's id begins with id.
type searchWord struct {
	starts []string
	id     string     // empty if the word cannot be the start of an id
	sha    string     // empty if the word cannot be the start of a SHA-256
	made   []FoundJob // jobs with a result file that has this SHA-256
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
func openSearch(txn *scan.Txn, q ListQuery, search []searchWord, from int64) ([]jobSource, error) {
	r := &wordReader{txn: txn, query: q, prefix: prefixWords(q), codes: codesOf(txn, q),
		it: txn.Scan(prefixWords(q))}
	defer r.it.Close()

	var rarest []key
	var rarestUs int64
	var others []*searchWord
	for i := range search {
		prefixes, few := r.wordsLike(&search[i])
		if !few {
			others = append(others, &search[i])
			continue
		}
		switch us := r.sampleEnd(prefixes, from); {
		case us == 0:
			// The empty source means no match. Without any source, the caller would search all jobs.
			return append(r.openLists(prefixes, from), new(foundSource)), nil
		case rarest == nil || us < rarestUs:
			rarest, rarestUs = prefixes, us
		}
	}

	for _, word := range others {
		if slices.ContainsFunc(r.codes, word.matchesCode) {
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
	return r.openLists(rarest, from), nil
}

func (r *wordReader) openLists(prefixes []key, from int64) (sources []jobSource) {
	for _, prefix := range prefixes {
		sources = append(sources, openKeySource(r.txn, prefix, from, r.query.AfterUs))
	}
	return sources
}

// sampleEnd returns when the last of the first sampledJobs jobs of some lists was created: the earlier, the rarer are
// their words. It returns 0 if they have fewer jobs.
func (r *wordReader) sampleEnd(prefixes []key, from int64) (createdUs int64) {
	l := mergedList{sources: r.openLists(prefixes, from)}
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

// wordsLike returns the prefixes of the words in the index that match a word, and of the lists of codes that do. few is
// false if there are too many, or if the word may also be an id or the SHA-256 of a result.
func (r *wordReader) wordsLike(word *searchWord) (prefixes []key, few bool) {
	if word.id != "" || len(word.made) > 0 {
		return nil, false
	}
	for _, name := range r.codes {
		if word.matchesCode(name) {
			ofCode := r.query
			ofCode.Definition = name
			prefixes = append(prefixes, prefixList(ofCode))
		}
	}
	for _, start := range word.starts {
		prefix := slices.Clone(r.prefix).raw(start)
		for r.it.Seek(prefix); r.it.ValidForPrefix(prefix); {
			if len(prefixes) >= maxMergedWords {
				return nil, false
			}
			k := r.it.Item().KeyCopy(nil)
			one := key(k[:len(k)-jobTail])
			prefixes = append(prefixes, one)
			r.it.Seek(append(slices.Clone(one[:len(one)-1]), one[len(one)-1]+1)) // after all keys of this word
		}
	}
	return prefixes, len(prefixes) <= maxMergedWords
}
