package state

import (
	"cmp"
	"errors"

	"github.com/dgraph-io/badger/v4"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// From level 11, an input counts once for its owner, however many jobs have it. A file of a definition counts once for
// the user who uploaded it, however many versions of that definition have it.

// countInputs replaces the inputs of a job in the usage of its owner. It returns by how many bytes the usage has grown.
func (t *tx) countInputs(j *Job, oldInputs, newInputs []*command.Input) (added int64) {
	if !j.InputsShared {
		return 0
	}
	added = t.countJobOf(j.Owner, newInputs, 1) - t.countJobOf(j.Owner, oldInputs, -1)
	t.addBytes(j.Owner, added, 0)
	return added
}

// countJobOf adds or removes one job of each input. It returns the bytes of those that got their first job or lost
// their last one.
func (t *tx) countJobOf(owner string, inputs []*command.Input, change int64) (bytes int64) {
	seen := map[string]bool{}
	for _, in := range inputs {
		k, owned := keyOwnedInput(owner, bytesOfInput(in), in.Sha256), new(OwnedInput)
		if in.Sha256 == "" || bytesOfInput(in) == 0 || seen[string(k)] {
			continue
		}
		seen[string(k)] = true
		existed := t.get(k, owned)
		if change > 0 && len(owned.Uploads) > 0 {
			t.releaseUploaded(owner, in.Sha256, owned)
		}
		if owned.Jobs += change; owned.Jobs > 0 {
			t.put(k, owned)
		} else {
			t.delete(k)
		}
		if existed != (owned.Jobs > 0) {
			bytes += bytesOfInput(in)
		}
	}
	return bytes
}

func (t *tx) addBytes(owner string, ofJobs, ofDefinitions int64) {
	if ofJobs == 0 && ofDefinitions == 0 {
		return
	}
	u := t.usage(owner)
	u.Bytes, u.DefinitionBytes = max(0, u.Bytes+ofJobs+ofDefinitions), max(0, u.DefinitionBytes+ofDefinitions)
	t.saveUsage(owner, u)
}

// countVersion counts the files of a new version for its uploader, or refuses it. others are the stored versions.
func (t *tx) countVersion(d *Definition, others []*Definition) *command.Result {
	if !t.hasSecondRelease() || d.PublishedBy == command.PrincipalLeader {
		return nil
	}
	d.Counted = true
	added := UncountedBytes(d.PublishedBy, d.Files, others)
	t.addBytes(d.PublishedBy, 0, added)
	u := t.usage(d.PublishedBy)
	if _, limit := t.limitsOf(d.PublishedBy); added > 0 && limit > 0 && u.Bytes > limit {
		return refuse(command.Result_OVER_LIMIT, "%s", u.OverLimitText(u.Bytes, limit))
	}
	return nil
}

// UncountedBytes returns the size of those files that do not count for a user through one of the versions.
func UncountedBytes(user string, files []*command.BundleFile, versions []*Definition) (bytes int64) {
	sizes := map[string]int64{}
	for _, f := range files {
		sizes[f.Sha256] = f.Size
	}
	for _, d := range versions {
		if d.Counted && d.PublishedBy == user {
			for _, f := range d.Files {
				delete(sizes, f.Sha256)
			}
		}
	}
	for _, size := range sizes {
		bytes += size
	}
	return bytes
}

// OwnsInput reports whether a file or folder already counts for an owner. With an empty sha, any of that size does.
func (v *View) OwnsInput(owner string, bytes int64, sha string) (found bool, err error) {
	err = v.forEach(keyOwnedInput(owner, bytes, sha), nil, func(*badger.Item) (bool, error) {
		found = true
		return false, nil
	})
	return found, err
}

// LargestInput returns the size of the largest file or folder that counts once for an owner.
func (v *View) LargestInput(owner string) (bytes int64, err error) {
	prefix := prefixOwnedInputs(owner)
	err = v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		bytes = int64(^keyU64(item.Key()[len(prefix):]))
		return false, nil
	})
	return bytes, err
}

// OwnsFile reports whether the coordinators have a file as an input or a result of an owner.
func (v *View) OwnsFile(owner string, size int64, sha string) (bool, error) {
	stored, err := v.Content(sha)
	if errors.Is(err, ErrNotFound) || err == nil && (stored.Size != size || stored.AtSite) {
		return false, nil
	}
	if isInput, inputErr := v.OwnsInput(owner, size, sha); isInput || err != nil || inputErr != nil {
		return isInput, cmp.Or(err, inputErr)
	}
	return v.ownsResult(owner, sha)
}

// ownsResult reports whether a job of an owner has made a file. It may miss a file that very many jobs have.
func (v *View) ownsResult(owner, sha string) (found bool, err error) {
	prefix, left := newKey(tagReference).sha(sha).raw(string(holderJob)), 50
	err = v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		attempt := item.Key()[len(prefix):]
		j, err := v.Job(string(attempt[:ids.JobLen]))
		if err == nil && j.Owner == owner && j.ResultsEpoch > 0 && j.ResultsEpoch == keyU64(attempt[ids.JobLen:]) {
			results, err := v.Results(j.Id)
			found = err == nil && siteOfStays(results.Outputs) == "" // a site only claims to have what stays there
		}
		left--
		return !found && left > 0, nil
	})
	return found, err
}
