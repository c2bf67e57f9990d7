package state

import (
	"encoding/hex"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/state/scan"
)

// findFiles looks up the jobs whose results have a searched SHA-256, also in a collection. The index of words has only
// inputs and the first results. If very many files have the same content, it finds some of their jobs.
func findFiles(txn *scan.Txn, search []searchWord) error {
	for i := range search {
		if search[i].sha == "" {
			continue
		}
		var err error
		if search[i].made, err = jobsWithFile(txn, search[i].sha); err != nil {
			return err
		}
	}
	return nil
}

func jobsWithFile(txn *scan.Txn, sha string) (found []FoundJob, err error) {
	wholeBytes, _ := hex.DecodeString(sha[:len(sha)&^1])
	it := txn.Scan(newKey(tagOccurrence).bytes(wholeBytes))
	defer it.Close()
	it.Rewind()
	for n := 0; it.Valid() && n < maxSearchedKeys && len(found) < maxSearchedIDs; n++ {
		k, r := it.Item().KeyCopy(nil), new(OccurrenceRecord)
		if _, err := readRecord(txn, k, r); err != nil {
			return nil, err
		}
		if r.Kind != OccurrenceRecord_INPUT && strings.HasPrefix(hexSHA(k[1:33]), sha) {
			if found, err = addMaker(txn, found, r); err != nil {
				return nil, err
			}
		}
		it.Next()
	}
	return found, nil
}

// addMaker adds the job that made a file, if the file is visible.
func addMaker(txn *scan.Txn, found []FoundJob, r *OccurrenceRecord) ([]FoundJob, error) {
	get := func(k key, m proto.Message) (bool, error) { return readRecord(txn, k, m) }
	entity, err := visibleEntity(r, get)
	if entity == "" || err != nil {
		return found, err
	}
	j := new(Job)
	exists, err := get(keyJob(r.Job), j)
	if !exists || err != nil {
		return found, err
	}
	return append(found, FoundJob{Job: j.Id, CreatedUs: j.CreatedUs}), nil
}
