package state

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/uws"
)

// Limits of what one command may write. They keep every command smaller than a Badger transaction.
const (
	maxKeys  = 2_000
	maxBytes = 256 << 10
)

// tx is the transaction of one command. Its reads see its own writes. The writes are added to the batch only if the
// command is accepted, so a refused command changes nothing.
//
// After the first error of the store all reads find nothing, and err is set. The caller checks err once, at the end.
type tx struct {
	batch     *batch
	now       int64  // cluster time of the command, microseconds
	index     uint64 // of its log entry
	principal string // who sent the command, verified
	client    string // its IP address, if known
	err       error

	writes     map[string][]byte // by key; nil: delete
	writeOrder []string          // the keys of writes
	size       int               // bytes of all keys and values in writes

	clusterMeta *Meta                 // id and authority of the cluster, when the command sets them
	level       *command.FeatureLevel // when the command sets it
	changes     []change
	rows        []rowChange
	events      []Event

	accounts      []proto.Message // new records for Accounts
	droppedTokens []*Token

	audited uint32 // number of new entries in the audit log
}

func (t *tx) put(k key, m proto.Message)   { t.write(k, encodeRecord(m)) }
func (t *tx) putBytes(k key, value []byte) { t.write(k, value) }
func (t *tx) putIndex(k key)               { t.write(k, []byte{}) } // an index key has no value
func (t *tx) delete(k key)                 { t.write(k, nil) }

func (t *tx) write(k key, value []byte) {
	name := string(k)
	if old, ok := t.writes[name]; ok {
		t.size -= len(old)
	} else {
		t.writeOrder = append(t.writeOrder, name)
		t.size += len(k)
	}
	t.writes[name] = value
	t.size += len(value)
}

// get decodes the record at k into m and reports whether it exists.
func (t *tx) get(k key, m proto.Message) bool {
	data, ok := t.getBytes(k)
	if !ok {
		return false
	}
	if err := proto.Unmarshal(data, m); err != nil {
		t.err = corruptRecord(k, err)
		return false
	}
	return true
}

// getBytes returns the value at k and whether the key exists.
func (t *tx) getBytes(k key) ([]byte, bool) {
	if t.err != nil {
		return nil, false
	}
	if value, ok := t.writes[string(k)]; ok {
		return value, value != nil
	}
	item, err := t.batch.txn.Get(k)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, false
	}
	if err != nil {
		t.err = fmt.Errorf("read %q: %w", []byte(k), err)
		return nil, false
	}
	value, err := item.ValueCopy(nil)
	if err != nil {
		t.err = fmt.Errorf("read %q: %w", []byte(k), err)
		return nil, false
	}
	return value, true
}

func (t *tx) has(k key) bool {
	_, ok := t.getBytes(k)
	return ok
}

// storedKeys returns up to limit keys with the prefix, as they are after the writes so far.
func (t *tx) storedKeys(prefix key, limit int) []key {
	return t.storedKeysFrom(prefix, prefix, limit)
}

// storedKeysFrom is storedKeys, but it begins at start.
func (t *tx) storedKeysFrom(prefix, start key, limit int) []key {
	if t.err != nil || limit <= 0 {
		return nil
	}

	// An iterator of the batch's own transaction would sort all of its writes first.
	var keys []key
	written := map[string]bool{}
	for _, w := range slices.Backward(t.uncommitted(string(prefix))) {
		if w.isSet && !written[w.key] && w.key >= string(start) {
			keys = append(keys, key(w.key))
		}
		written[w.key] = true
	}

	it := t.batch.store.reader.Scan(prefix)
	defer it.Close()
	it.Seek(start)
	for found := 0; it.Valid() && found < limit; it.Next() {
		if !written[string(it.Item().Key())] {
			keys = append(keys, it.Item().KeyCopy(nil))
			found++
		}
	}
	slices.SortFunc(keys, func(a, b key) int { return bytes.Compare(a, b) })
	return keys[:min(len(keys), limit)]
}

// uncommitted returns the writes of the batch and of this command whose keys have a prefix, oldest first.
func (t *tx) uncommitted(prefix string) (writes []keyWrite) {
	for _, w := range t.batch.writes {
		if strings.HasPrefix(w.key, prefix) {
			writes = append(writes, w)
		}
	}
	for _, k := range t.writeOrder {
		if strings.HasPrefix(k, prefix) {
			writes = append(writes, keyWrite{k, t.writes[k] != nil})
		}
	}
	return writes
}

// moveToBatch adds the writes of an accepted command to the batch.
func (t *tx) moveToBatch() error {
	const overhead = 32 // bytes for each entry, more than Badger counts besides key and value
	b, keys, bytes := t.batch, int64(len(t.writeOrder)), int64(t.size+overhead*len(t.writeOrder))
	if err := b.makeRoom(keys, bytes); err != nil {
		return err
	}
	for _, name := range t.writeOrder {
		k, value := []byte(name), t.writes[name]
		err := error(nil)
		if value == nil {
			err = b.txn.Delete(k)
		} else {
			err = b.txn.Set(k, value)
		}
		if err != nil {
			return fmt.Errorf("write %q: %w", k, err)
		}
		b.writes = append(b.writes, keyWrite{name, value != nil})
	}
	b.bytes += bytes
	b.changes = append(b.changes, t.changes...)
	b.rows = append(b.rows, t.rows...)
	b.events = append(b.events, t.events...)
	b.accounts = append(b.accounts, t.accounts...)
	b.droppedTokens = append(b.droppedTokens, t.droppedTokens...)
	return nil
}

// job returns a job, nil when there is none.
func (t *tx) job(id string) *Job {
	j := new(Job)
	if !t.get(keyJob(id), j) {
		return nil
	}
	return j
}

// saveJob stores a changed job with its next version, and updates its index keys. before is nil for a new job. The
// caller has checked that the phase may change.
func (t *tx) saveJob(before, after *Job) {
	after.Version++
	t.updateNotice(before, after)
	t.put(keyJob(after.Id), after)

	t.replaceIndexKeys(indexKeys(before), indexKeys(after))
	if endsJobOrAttempt(before, after) {
		for _, k := range t.searchKeys(after) {
			t.putIndex(k)
		}
	}

	t.updateUsage(before, after)
	t.updateIndexRecords(before, after)
	t.updateRow(before, after)

	saved := proto.CloneOf(after)
	t.changes = append(t.changes, change{before: before, after: saved})
	t.events = append(t.events, jobEvent(saved))
}

// replaceIndexKeys writes the difference between the index keys of an old and a new record.
func (t *tx) replaceIndexKeys(oldKeys, newKeys []key) {
	for _, k := range keysWithout(oldKeys, newKeys) {
		t.delete(k)
	}
	for _, k := range keysWithout(newKeys, oldKeys) {
		t.putIndex(k)
	}
}

// keysWithout returns the keys that are not in others.
func keysWithout(keys, others []key) []key {
	if len(keys) == 0 || len(others) == 0 {
		return keys
	}
	isOther := make(map[string]bool, len(others))
	for _, k := range others {
		isOther[string(k)] = true
	}
	return slices.DeleteFunc(slices.Clone(keys), func(k key) bool { return isOther[string(k)] })
}

func jobEvent(j *Job) Event {
	return Event{Kind: JobEvent, Job: j.Id, Owner: j.Owner, Definition: j.Definition, Site: j.Site, Phase: j.Phase,
		Version: j.Version, Chained: j.Waiting || len(j.Awaits) > 0, Replaces: j.Replaces}
}

func phase(j *Job) uws.Phase { return uws.Phase(j.Phase) }

// isFinal reports whether the job has ended for its user: phase, results and end time do not change any more, except
// that it can be archived.
func isFinal(j *Job) bool { return phase(j).Final() }

func isArchived(j *Job) bool { return phase(j) == uws.Archived }
