package state

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/state/scan"
	"consort/shared/ids"
)

// View reads the state at one applied index. It is valid only inside the function passed to Store.View. The caller may
// keep and change what its methods return.
type View struct {
	store  *Store
	txn    *scan.Txn
	meta   *Meta
	usedBy *scan.Iterator // over all keys of tagUsedBy; nil until it is needed
	walker *walker        // nil outside InOrder
}

// View calls fn with the current state, and returns its error. fn should return soon: until then Badger cannot remove
// old data.
func (s *Store) View(fn func(*View) error) error {
	s.mu.RLock()
	r, err := s.useReader()
	if err != nil {
		s.mu.RUnlock()
		return err
	}
	v := &View{store: s, txn: r.Txn, meta: s.meta}
	s.mu.RUnlock()

	defer r.release()
	defer func() {
		if v.usedBy != nil {
			v.usedBy.Close()
		}
	}()
	return fn(v)
}

// Applied returns the index of the last entry that this view contains.
func (v *View) Applied() uint64 { return v.meta.AppliedIndex }

// Level returns the feature level of the cluster.
func (v *View) Level() uint32 { return levelOf(v.meta) }

// LastTimeUs returns the time of the last command that this view contains, in microseconds.
func (v *View) LastTimeUs() int64 { return v.meta.LastTimeUs }

// Cluster returns the cluster's id and authority; both are empty before CreateCluster.
func (v *View) Cluster() (id, authority string) { return v.meta.ClusterId, v.meta.Authority }

// readOne reads the record at k into m, or returns ErrNotFound.
func readOne[M proto.Message](v *View, k key, m M) (M, error) {
	var none M
	from := getter(v.txn)
	if v.walker != nil {
		from = v.walker
	}
	found, err := readRecord(from, k, m)
	if err != nil {
		return none, err
	}
	if !found {
		return none, ErrNotFound
	}
	return m, nil
}

// forEach calls fn with the keys of a prefix, from start on (nil: all), until it returns false. An item is valid only
// during the call.
func (v *View) forEach(prefix, start key, fn func(item *badger.Item) (more bool, err error)) error {
	it := v.txn.Scan(prefix)
	defer it.Close()
	for it.Seek(start); it.Valid(); it.Next() {
		if more, err := fn(it.Item()); err != nil || !more {
			return err
		}
	}
	return nil
}

// readAll reads the records of a prefix.
func readAll[T any, M interface {
	*T
	proto.Message
}](v *View, prefix key) ([]M, error) {
	var found []M
	err := v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		m := M(new(T))
		if err := item.Value(func(data []byte) error { return proto.Unmarshal(data, m) }); err != nil {
			return false, corruptRecord(item.Key(), err)
		}
		found = append(found, m)
		return true, nil
	})
	return found, err
}

func corruptRecord(k []byte, err error) error {
	return fmt.Errorf("%w: record %q: %w", ErrCorrupt, k, err)
}

// Job returns a job, or ErrNotFound if it does not exist or is deleted.
func (v *View) Job(id string) (*Job, error) {
	j, err := v.JobOrDeleted(id)
	if err == nil && j.Deleted {
		return nil, ErrNotFound
	}
	return j, err
}

// JobOrDeleted returns a job also if it is deleted. After the purge of a deleted job it has only a few fields.
func (v *View) JobOrDeleted(id string) (*Job, error) {
	if !ids.ValidJob(id) {
		return nil, ErrNotFound
	}
	return readOne(v, keyJob(id), new(Job))
}

// JobsWithPrefix returns the jobs whose ids begin with a text, including deleted jobs.
func (v *View) JobsWithPrefix(text string) ([]*Job, error) { return readAll[Job](v, keyJob(text)) }

// Spec returns the parameters, inputs and resources of a job.
func (v *View) Spec(id string) (*Spec, error) { return readOne(v, keySpec(id), new(Spec)) }

// Attempt returns one attempt of a job.
func (v *View) Attempt(id string, epoch uint64) (*Attempt, error) {
	return readOne(v, keyAttempt(id, epoch), new(Attempt))
}

// Attempts returns all attempts of a job, by epoch.
func (v *View) Attempts(id string) ([]*Attempt, error) {
	return readAll[Attempt](v, newKey(tagAttempt).raw(id))
}

// Results returns the results of a job, also after it was archived.
func (v *View) Results(id string) (*Results, error) { return readOne(v, keyResults(id), new(Results)) }

// ManifestParts yields the parts of an attempt's manifest, beginning with part from. If the attempt is not committed,
// these are the parts staged so far.
func (v *View) ManifestParts(id string, epoch uint64, from int32) iter.Seq2[*ManifestPart, error] {
	return func(yield func(*ManifestPart, error) bool) {
		results, err := v.Results(id)
		committed := err == nil && results.Epoch == epoch
		for part := max(from, 0); !committed || part < results.Parts; part++ {
			p, err := readOne(v, keyPart(id, epoch, part), new(ManifestPart))
			if errors.Is(err, ErrNotFound) {
				return
			}
			if !yield(p, err) || err != nil {
				return
			}
		}
	}
}

// MemberUse is a job that uses a single file of another job's collection.
type MemberUse struct{ Path, Job string }

// MemberUses returns up to limit jobs that use single files of a collection, by path.
func (v *View) MemberUses(id, collection string, limit int) ([]MemberUse, error) {
	prefix := newKey(tagUsedBy).raw(id).raw(collection + "/")
	var found []MemberUse
	err := v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		k := item.Key()
		if len(found) == limit || len(k) < len(prefix)+2+ids.JobLen {
			return false, nil
		}
		end := len(k) - ids.JobLen
		path := string(k[len(prefix) : end-2]) // a text ends with 2 bytes
		found = append(found, MemberUse{Path: path, Job: string(k[end:])})
		return true, nil
	})
	return found, err
}

// ResultUses lists the jobs that use a result.
type ResultUses struct {
	By   []ResultUse // by id, at most maxTaken
	More bool        // there are more jobs, or some use single files of the result
}

// ResultUse is a job that uses a result as input, and the names of these inputs, separated by commas.
type ResultUse struct{ Job, Role string }

// maxTaken is the greatest number of jobs in Taken.By.
const maxTaken = 8

// UsedResults returns up to limit results of a job that other jobs use, including drafts.
func (v *View) UsedResults(id string, limit int) (map[string]ResultUses, error) {
	prefix := newKey(tagUsedBy).raw(id)
	if v.usedBy == nil { // creating an iterator is slow, so one serves all calls of the view
		v.usedBy = v.txn.Scan(newKey(tagUsedBy))
	}
	used := map[string]ResultUses{}
	for v.usedBy.Seek(prefix); v.usedBy.ValidForPrefix(prefix); {
		k := v.usedBy.Item().Key()
		end := len(k) - ids.JobLen
		if end < len(prefix)+2 {
			return nil, corruptRecord(k, errKeyLength)
		}
		result, _, member := strings.Cut(string(k[len(prefix):end-2]), "/") // a text ends with 2 bytes
		t, known := used[result]
		if !known && len(used) == limit {
			break
		}
		switch {
		case member:
			t.More = true
			v.usedBy.Seek(slices.Concat(prefix, key(result), key{'/' + 1}))
		case len(t.By) == maxTaken:
			t.More = true
			v.usedBy.Seek(slices.Concat(prefix, key(result), key{0, 2}))
		default:
			by := ResultUse{Job: string(k[end:])}
			if err := v.usedBy.Item().Value(func(roles []byte) error { by.Role = string(roles); return nil }); err != nil {
				return nil, fmt.Errorf("read which jobs use results of job %s: %w", id, err)
			}
			t.By = append(t.By, by)
			v.usedBy.Next()
		}
		used[result] = t
	}
	return used, nil
}

// Fragment returns the provenance fragment of an attempt, or nil if it has none.
func (v *View) Fragment(id string, epoch uint64) (*FragmentRecord, error) {
	f, err := readOne(v, keyFragment(id, epoch), new(FragmentRecord))
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	return f, err
}

// Fragments returns the provenance fragments of a job's attempts, by epoch.
func (v *View) Fragments(id string) ([]*FragmentRecord, error) {
	return readAll[FragmentRecord](v, newKey(tagFragment).raw(id))
}

// SiteFragment names a fragment of a site. Its FragmentRecord is deleted with the job.
type SiteFragment struct {
	Number uint64
	Job    string
	Epoch  uint64
}

// SiteFragments returns up to limit fragments of a site, beginning with a number. It does not check for missing or
// repeated numbers.
func (v *View) SiteFragments(site string, from uint64, limit int) ([]SiteFragment, error) {
	prefix := newKey(tagSiteFragment).text(site)
	var found []SiteFragment
	err := v.forEach(prefix, newKey(tagSiteFragment).text(site).u64(from), func(item *badger.Item) (bool, error) {
		tail := item.Key()[len(prefix):]
		found = append(found, SiteFragment{Number: keyU64(tail), Job: string(tail[8 : 8+ids.JobLen]),
			Epoch: keyU64(tail[8+ids.JobLen:])})
		return len(found) < limit, nil
	})
	return found, err
}

// Request returns the request for which a principal used an idempotency key, with its result.
func (v *View) Request(principal, key string) (*Request, error) {
	return readOne(v, keyRequest(principal, key), new(Request))
}

// Site returns one site.
func (v *View) Site(name string) (*Site, error) { return readOne(v, keySite(name), new(Site)) }

// SiteByKey returns the site that has this public key now. The caller checks RevokedUs.
func (v *View) SiteByKey(public []byte) (*Site, error) {
	name, err := v.readText(keySiteKey(public))
	if err != nil {
		return nil, err
	}
	s, err := v.Site(name)
	if err != nil {
		return nil, err
	}
	if string(s.PublicKey) != string(public) {
		return nil, ErrNotFound
	}
	return s, nil
}

// readText returns the value at k, or ErrNotFound.
func (v *View) readText(k key) (string, error) {
	item, err := v.txn.Get(k)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return "", ErrNotFound
	}
	if err != nil {
		return "", fmt.Errorf("read %q: %w", []byte(k), err)
	}
	value, err := item.ValueCopy(nil)
	return string(value), err
}

// Definitions returns the current version of each definition, by name.
func (v *View) Definitions() ([]*Definition, error) {
	versions, err := v.AllDefinitionVersions()
	if err != nil {
		return nil, err
	}
	var newest []*Definition
	for _, d := range versions {
		if n := len(newest); n > 0 && newest[n-1].Name == d.Name {
			newest[n-1] = currentOf(newest[n-1], d)
			continue
		}
		newest = append(newest, d)
	}
	return newest, nil
}

// AllDefinitionVersions returns all versions of all definitions.
func (v *View) AllDefinitionVersions() ([]*Definition, error) {
	return readAll[Definition](v, newKey(tagDefinition))
}

// DefinitionVersions returns all versions of a definition, oldest first. Drafts come before all others. A script can
// have any number of versions, so it returns only the newest of these.
func (v *View) DefinitionVersions(name string) ([]*Definition, error) {
	if ids.IsScript(name) {
		return v.newestScript(name)
	}
	return readAll[Definition](v, newKey(tagDefinition).text(name))
}

// Definition returns a version of a definition, the current one if version is empty. name may be an alias, and
// version may be ids.NewestDraft.
func (v *View) Definition(name, version string) (*Definition, error) {
	if version != "" && version != ids.NewestDraft && !ids.ValidStoredVersion(version) {
		return nil, ErrNotFound
	}
	aliased, err := v.readText(keyAlias(name))
	switch {
	case err == nil:
		name = aliased
	case !errors.Is(err, ErrNotFound):
		return nil, err
	}
	prefix := newKey(tagDefinition).text(name)
	if version == ids.NewestDraft {
		prefix = prefixDrafts(name)
	} else if version != "" {
		return readOne(v, keyDefinition(name, version), new(Definition))
	}
	versions, err := readAll[Definition](v, prefix)
	if ids.IsScript(name) && version == "" {
		versions, err = v.newestScript(name)
	}
	if err != nil {
		return nil, err
	}
	if len(versions) == 0 {
		return nil, ErrNotFound
	}
	current := versions[0]
	for _, d := range versions[1:] {
		current = currentOf(current, d)
	}
	return current, nil
}

// Content returns the record of a file.
func (v *View) Content(sha string) (*Content, error) {
	if !ids.ValidSHA256(sha) {
		return nil, ErrNotFound
	}
	return readOne(v, keyContent(sha), new(Content))
}

// IsDefinitionFile reports whether a file belongs to a published definition, or to the definition of a script.
func (v *View) IsDefinitionFile(sha string) (bool, error) {
	first, err := v.firstDefinitionWith(sha)
	return first != "", err
}

// IsPublishedFile is IsDefinitionFile without the scripts, which are private.
func (v *View) IsPublishedFile(sha string) (bool, error) {
	first, err := v.firstDefinitionWith(sha)
	return first != "" && !strings.HasPrefix(first, afterDigests), err
}

func (v *View) firstDefinitionWith(sha string) (first string, err error) {
	if !ids.ValidSHA256(sha) {
		return "", nil
	}
	prefix := newKey(tagReference).sha(sha).raw(string(holderDefinition))
	err = v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		first = string(item.Key()[len(prefix):])
		return false, nil
	})
	return first, err
}

// Unreferenced returns up to limit files that have had no reference since before a time, in microseconds.
func (v *View) Unreferenced(beforeUs int64, limit int) ([]string, error) {
	var found []string
	err := v.forEach(newKey(tagUnreferenced), nil, func(item *badger.Item) (bool, error) {
		k := item.Key()
		if len(found) == limit || int64(keyU64(k[1:])) >= beforeUs {
			return false, nil
		}
		found = append(found, hexSHA(k[9:]))
		return true, nil
	})
	return found, err
}

// DestructionsDue returns up to limit jobs to be destroyed at or before a time, in microseconds.
func (v *View) DestructionsDue(us int64, limit int) ([]string, error) {
	var found []string
	err := v.forEach(newKey(tagDestroy), nil, func(item *badger.Item) (bool, error) {
		k := item.Key()
		if len(found) == limit || int64(keyU64(k[1:])) > us {
			return false, nil
		}
		found = append(found, string(k[9:]))
		return true, nil
	})
	return found, err
}

// NextDestruction returns the earliest destruction time, 0 when there is none.
func (v *View) NextDestruction() (us int64, err error) {
	err = v.forEach(newKey(tagDestroy), nil, func(item *badger.Item) (bool, error) {
		us = int64(keyU64(item.Key()[1:]))
		return false, nil
	})
	return us, err
}

// PurgeQueue returns up to limit jobs that wait for a purge.
func (v *View) PurgeQueue(limit int) ([]string, error) {
	var found []string
	err := v.forEach(newKey(tagPurge), nil, func(item *badger.Item) (bool, error) {
		if len(found) == limit {
			return false, nil
		}
		found = append(found, string(item.Key()[1:]))
		return true, nil
	})
	return found, err
}
