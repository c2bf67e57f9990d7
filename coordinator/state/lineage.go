package state

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"

	"consort/shared/ids"
	"consort/shared/prov"
)

// The methods in this file return pages: at most limit items after a cursor, and the cursor of the next page. The
// cursor is nil for the first page and after the last one. An entity is named by the local name of its ent: identifier
// (package prov).
//
// Deleted jobs are included until they are purged, and always if other jobs use their results. The caller checks who
// may see a job.

// Use is a job's use of an entity.
type Use struct {
	Job       string
	CreatedUs int64  // of the job
	Role      string // several are separated by commas
}

// UsesOf returns the jobs that used an entity, newest first. A job is listed as soon as it is queued, or, for an input
// by URL, when an attempt that fetched it has ended.
func (v *View) UsesOf(entity string, cursor []byte, limit int) (uses []Use, next []byte, err error) {
	next, err = v.page(prefixUse(entity), cursor, jobTail, limit, func(tail []byte, item *badger.Item) (bool, error) {
		job, created := parseJobTail(tail)
		return true, item.Value(func(roles []byte) error {
			uses = append(uses, Use{Job: job, CreatedUs: created, Role: string(roles)})
			return nil
		})
	})
	return uses, next, err
}

// UsesWith is UsesOf, merged with all of some further uses that the state does not store.
func (v *View) UsesWith(further []Use, entity string, cursor []byte, limit int) (uses []Use, next []byte, err error) {
	uses, next, err = v.UsesOf(entity, cursor, limit)
	if err != nil || len(further) == 0 {
		return uses, next, err
	}

	tail := func(u Use) []byte { return key(nil).newest(u.CreatedUs).raw(u.Job) }
	for _, u := range further {
		if bytes.Compare(tail(u), cursor) > 0 {
			uses = append(uses, u)
		}
	}
	slices.SortStableFunc(uses, func(a, b Use) int {
		return cmp.Or(cmp.Compare(b.CreatedUs, a.CreatedUs), cmp.Compare(a.Job, b.Job))
	})
	uses = slices.CompactFunc(uses, func(a, b Use) bool { return a.Job == b.Job })
	if len(uses) > limit {
		return uses[:limit], tail(uses[limit-1]), nil
	}
	return uses, next, nil
}

// FoundJob is a job that a search found.
type FoundJob struct {
	Job       string
	CreatedUs int64
}

// SearchProperty is a property by which jobs that have ended can be found.
type SearchProperty uint8

// The properties, with the values that Discover needs for each.
const (
	ByDefinition SearchProperty = iota // name@version, or name for all versions
	ByRun                              // name of a definition: its jobs that completed or failed
	BySite                             // name
	ByOwner                            // principal
	ByImage                            // digest
	BySoftware                         // name, version
	ByParameter                        // definition, name, value
)

var discoveries = []struct {
	kind   byte
	values int
}{
	ByDefinition: {searchDefinition, 1},
	ByRun:        {searchRun, 1},
	BySite:       {searchSite, 1},
	ByOwner:      {searchOwner, 1},
	ByImage:      {searchImage, 1},
	BySoftware:   {searchSoftware, 2},
	ByParameter:  {searchParameter, 3},
}

// SearchJobs returns the jobs that have ended and have the values, newest first. Values of more than 256 bytes are not
// indexed, and at most 500 values of one job are.
func (v *View) SearchJobs(kind SearchProperty, values []string, cursor []byte, limit int) ([]FoundJob, []byte, error) {
	if int(kind) >= len(discoveries) || len(values) != discoveries[kind].values {
		return nil, nil, fmt.Errorf("discovery %d with %d values", kind, len(values))
	}
	return v.findJobs(prefixSearch(discoveries[kind].kind, values...), cursor, limit)
}

// JobsByRequest returns the COMPLETED jobs with the RequestDigest, newest first.
func (v *View) JobsByRequest(digest []byte, cursor []byte, limit int) ([]FoundJob, []byte, error) {
	return v.findJobs(prefixComputed(digest), cursor, limit)
}

// SearchAny is SearchJobs for jobs that have one of several lists of values.
func (v *View) SearchAny(
	kind SearchProperty, lists [][]string, cursor []byte, limit int,
) (all []FoundJob, next []byte, _ error) {
	tail := func(j FoundJob) []byte { return key(nil).newest(j.CreatedUs).raw(j.Job) }
	hasMore := false
	for _, values := range lists {
		found, more, err := v.SearchJobs(kind, values, cursor, limit)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, found...)
		slices.SortFunc(all, func(a, b FoundJob) int {
			return cmp.Or(cmp.Compare(b.CreatedUs, a.CreatedUs), cmp.Compare(a.Job, b.Job))
		})
		all = slices.Compact(all)
		hasMore, all = hasMore || more != nil || len(all) > limit, all[:min(len(all), max(1, limit))]
	}
	if hasMore {
		next = tail(all[len(all)-1])
	}
	return all, next, nil
}

func (v *View) findJobs(prefix key, cursor []byte, limit int) (found []FoundJob, next []byte, err error) {
	next, err = v.page(prefix, cursor, jobTail, limit, func(tail []byte, _ *badger.Item) (bool, error) {
		job, created := parseJobTail(tail)
		found = append(found, FoundJob{Job: job, CreatedUs: created})
		return true, nil
	})
	return found, next, err
}

// Occurrence is an entity that has some content.
type Occurrence struct {
	Entity string
	Job    string // the job that produced it; for an input, a job that used it
	Epoch  uint64 // 0 for an input
}

// Occurrences returns the entities whose content has the SHA-256, always in the same order. Files of attempts without
// results are left out, so a page that is not the last may have fewer than limit items.
func (v *View) Occurrences(sha string, cursor []byte, limit int) (found []Occurrence, next []byte, err error) {
	if !ids.ValidSHA256(sha) {
		return nil, nil, nil
	}
	next, err = v.page(prefixOccurrence(sha), cursor, entityLen, limit, func(_ []byte, item *badger.Item) (bool, error) {
		r := new(OccurrenceRecord)
		if err := item.Value(func(data []byte) error { return proto.Unmarshal(data, r) }); err != nil {
			return false, corruptRecord(item.Key(), err)
		}
		entity, err := visibleEntity(r, v.getRecord)
		if err != nil || entity == "" {
			return false, err
		}
		found = append(found, Occurrence{Entity: entity, Job: r.Job, Epoch: r.Epoch})
		return true, nil
	})
	return found, next, err
}

// Retraction returns the retraction of an entity, also if it was withdrawn; ErrNotFound if there never was one.
func (v *View) Retraction(entity string) (*Retraction, error) {
	return readOne(v, keyRetraction(entity), new(Retraction))
}

// Retractions returns all retractions, including withdrawn ones, always in the same order.
func (v *View) Retractions(cursor []byte, limit int) (found []*Retraction, next []byte, err error) {
	next, err = v.page(newKey(tagRetraction), cursor, entityLen, limit, func(_ []byte, item *badger.Item) (bool, error) {
		r := new(Retraction)
		if err := item.Value(func(data []byte) error { return proto.Unmarshal(data, r) }); err != nil {
			return false, corruptRecord(item.Key(), err)
		}
		found = append(found, r)
		return true, nil
	})
	return found, next, err
}

// jobTail is the length of ^u64:created id, with which keys end that list jobs.
const jobTail = 8 + ids.JobLen

func parseJobTail(tail []byte) (job string, createdUs int64) {
	return string(tail[8:]), int64(^keyU64(tail))
}

// page calls take with the keys of a prefix, which have tailLen more bytes. These bytes of the last key are the cursor
// of the next page. The page ends when take has accepted limit keys, or has seen a few times as many.
func (v *View) page(prefix key, cursor []byte, tailLen, limit int,
	take func(tail []byte, item *badger.Item) (accepted bool, err error)) (next []byte, err error) {
	if cursor != nil && len(cursor) != tailLen {
		return nil, fmt.Errorf("%w: %d bytes", ErrCursor, len(cursor))
	}
	limit = max(limit, 1)
	start := slices.Concat(prefix, cursor)
	if cursor != nil {
		start = append(start, 0) // the next possible key
	}

	seen, accepted, last := 0, 0, []byte(nil)
	err = v.forEach(prefix, start, func(item *badger.Item) (bool, error) {
		if accepted == limit || seen == 4*limit+64 {
			next = last
			return false, nil
		}
		tail := item.Key()[len(prefix):]
		if len(tail) != tailLen {
			return false, corruptRecord(item.Key(), errKeyLength)
		}
		ok, err := take(tail, item)
		if ok {
			accepted++
		}
		seen++
		last = append(last[:0], tail...)
		return err == nil, err
	})
	return next, err
}

// recordReader reads a record and reports whether it exists. Views and commands have one: getRecord.
type recordReader func(k key, m proto.Message) (bool, error)

// visibleEntity returns the entity of an occurrence. It returns "" for a file of an attempt without results, and for
// the log of an attempt that is not the newest.
func visibleEntity(r *OccurrenceRecord, get recordReader) (string, error) {
	if r.Kind == OccurrenceRecord_INPUT || r.Kind == OccurrenceRecord_RESULT {
		return r.Entity, nil
	}
	j := new(Job)
	if _, err := get(keyJob(r.Job), j); err != nil {
		return "", err
	}
	if r.Kind == OccurrenceRecord_LOG {
		if j.Epoch == r.Epoch {
			return r.Entity, nil
		}
		return "", nil
	}

	if j.ResultsEpoch != r.Epoch {
		return "", nil
	}
	results := new(Results)
	if _, err := get(keyResults(r.Job), results); err != nil {
		return "", err
	}
	if r.Part >= results.Parts {
		return "", nil // staged, but not committed
	}
	for _, o := range results.Outputs {
		switch {
		case o.Id != r.Output:
		case o.Collection:
			return prov.MemberID(r.Job, r.Output, r.Path).Local, nil
		default:
			return prov.ResultID(r.Job, r.Output).Local, nil
		}
	}
	return "", nil
}
