package state

import (
	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"

	"consort/shared/ids"
)

// EachUsedFile calls fn for the files with references, in the order of their SHA-256, until it returns false. It begins
// after a SHA-256, or with the first file if that is "". It leaves out those that only a site has.
func (v *View) EachUsedFile(after string, fn func(sha string, size int64) (more bool)) error {
	var start key
	if after != "" {
		start = append(keyContent(after), 0)
	}
	return v.forEach(newKey(tagContent), start, func(item *badger.Item) (bool, error) {
		var c Content
		if err := item.Value(func(data []byte) error { return proto.Unmarshal(data, &c) }); err != nil {
			return false, corruptRecord(item.Key(), err)
		}
		return c.Refs == 0 || c.AtSite || fn(hexSHA(item.Key()[1:]), c.Size), nil
	})
}

// JobWithFile returns the id of one job that refers to a file, or "".
func (v *View) JobWithFile(sha string) (id string, err error) {
	if !ids.ValidSHA256(sha) {
		return "", nil
	}
	prefix := newKey(tagReference).sha(sha)
	err = v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		if h := item.Key()[len(prefix):]; h[0] == holderJob || h[0] == holderLogs {
			id = string(h[1 : len(h)-8])
		}
		return id == "", nil
	})
	return id, err
}

// VersionsWithInputFile returns name@version of the jobs that have a file with one of some SHA-256 in a folder among
// their inputs, and have not expired.
func (v *View) VersionsWithInputFile(sums []string) (map[string]bool, error) {
	lists := map[string]bool{}
	for _, sha := range sums {
		err := v.eachHolder(sha, holderFolder, func(list []byte) { lists[hexSHA(list)] = true })
		if err != nil {
			return nil, err
		}
	}

	versions := map[string]bool{}
	for list := range lists {
		err := v.eachHolder(list, holderJob, func(attempt []byte) {
			if j, err := v.Job(string(attempt[:ids.JobLen])); err == nil { // or it is deleted
				versions[j.Definition+"@"+j.DefinitionVersion] = true
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return versions, nil
}

// eachHolder calls visit with the rest of each holder of one kind that refers to a file.
func (v *View) eachHolder(sha string, kind byte, visit func(rest []byte)) error {
	if !ids.ValidSHA256(sha) {
		return nil
	}
	prefix := append(newKey(tagReference).sha(sha), kind)
	return v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		visit(item.Key()[len(prefix):])
		return true, nil
	})
}
