package state

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dgraph-io/badger/v4"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// An upload counts for its owner with its whole size from the start, like an input with a made-up SHA-256. When it is
// finished, it counts as the real input, and keeps the file. The first job or sweep with that input takes this over, so
// that deleting the job frees the space. The upload can then be used for as long as its owner has the input.

const (
	// ResumableLife is the time after which an upload expires, counted from the last command about it.
	ResumableLife = 7 * 24 * time.Hour
	// MaxUploadMetadata is the greatest length of the metadata of an upload, in bytes.
	MaxUploadMetadata = 2 << 10

	maxOwnUploads  = 100_000
	maxSameUploads = 100 // of one owner, that keep the same file
)

func keyUpload(id string) key           { return newKey(tagUpload).text(id) }
func prefixUploads(owner string) key    { return newKey(tagOwnerUpload).text(owner) }
func uploadsHolder(owner string) holder { return holder(newKey(holderUploads).text(owner)) }

// IsFinished reports whether the file has arrived and is safe.
func (u *Upload) IsFinished() bool { return u.Sha256 != "" }

func (u *Upload) reservation() []*command.Input {
	return []*command.Input{{Sha256: u.Id + strings.Repeat("0", len(u.Id)), Size: u.Size}}
}

func (u *Upload) ownedKey() key { return keyOwnedInput(u.Owner, u.Size, u.Sha256) }

func (t *tx) beginUpload(c *command.BeginUpload) *command.Result {
	if !ids.ValidResumable(c.GetId()) || c.Size < 0 || c.Size > 1<<50 || len(c.Owner) > maxText ||
		len(c.Node) > maxText || len(c.Metadata) > MaxUploadMetadata {
		return refuse(command.Result_INVALID, "the upload is malformed")
	}
	u := new(Upload)
	if t.get(keyUpload(c.Id), u) {
		if u.Owner != c.Owner || u.Size != c.Size || u.Metadata != c.Metadata {
			return refuse(command.Result_KEY_CONFLICT, "this idempotency key was used for another request")
		}
		t.renewUpload(u)
		return new(command.Result)
	}

	u = &Upload{Id: c.Id, Owner: c.Owner, Node: c.Node, Size: c.Size, Metadata: c.Metadata, CreatedUs: t.now}
	if refusal := t.addLimitedBytes(u.Owner, t.countJobOf(u.Owner, u.reservation(), 1)); refusal != nil {
		return refusal
	}
	if t.countUploads(u.Owner, 1) > maxOwnUploads {
		return refuse(command.Result_OVER_LIMIT, "you have %d uploads, which is the limit; remove some (consort "+
			"upload ls lists them), or wait until they expire after a week", maxOwnUploads)
	}
	t.putBytes(prefixUploads(u.Owner).text(u.Id), []byte(u.Id))
	t.renewUpload(u)
	return new(command.Result)
}

func (t *tx) renewUpload(u *Upload) {
	u.ExpiresUs = addSeconds(t.now, int64(ResumableLife/time.Second))
	t.put(keyUpload(u.Id), u)
}

func (t *tx) countUploads(owner string, change int64) int64 {
	used := t.usage(owner)
	used.Uploads += change
	t.saveUsage(owner, used)
	return used.Uploads
}

func (t *tx) finishUpload(c *command.FinishUpload) *command.Result {
	u, owned := new(Upload), new(OwnedInput)
	switch {
	case !t.get(keyUpload(c.GetId()), u) || u.CreatedUs != c.CreatedUs:
		return refuse(command.Result_NOT_FOUND, "there is no such upload")
	case u.IsFinished():
		return new(command.Result) // repeated
	case !ids.ValidSHA256(c.File.GetSha256()) || c.File.Size != u.Size:
		return refuse(command.Result_INVALID, "the stored file does not match the upload: its size differs, or "+
			"its SHA-256 is malformed")
	}
	u.Sha256 = c.File.Sha256
	t.renewUpload(u)

	freed := t.countJobOf(u.Owner, u.reservation(), -1)
	if !t.get(u.ownedKey(), owned) {
		freed -= u.Size
	}
	t.addBytes(u.Owner, -freed, 0)
	if len(owned.Uploads) == 0 {
		owned.Jobs++
		t.addReference(uploadsHolder(u.Owner), u.Sha256, u.Size)
	}
	owned.Uploads = append(owned.Uploads[max(0, len(owned.Uploads)+1-maxSameUploads):], u.Id)
	t.put(u.ownedKey(), owned)
	return new(command.Result)
}

func (t *tx) removeUpload(c *command.RemoveUpload) *command.Result {
	u, owned := new(Upload), new(OwnedInput)
	if !t.get(keyUpload(c.GetId()), u) || u.CreatedUs != c.CreatedUs || c.DueUs != 0 && u.ExpiresUs > c.DueUs {
		return new(command.Result)
	}
	t.delete(keyUpload(u.Id))
	t.delete(prefixUploads(u.Owner).text(u.Id))
	t.countUploads(u.Owner, -1)
	if !u.IsFinished() {
		t.addBytes(u.Owner, -t.countJobOf(u.Owner, u.reservation(), -1), 0)
		return new(command.Result)
	}
	if !t.get(u.ownedKey(), owned) || !slices.Contains(owned.Uploads, u.Id) {
		return new(command.Result)
	}

	owned.Uploads = slices.DeleteFunc(owned.Uploads, func(id string) bool { return id == u.Id })
	if len(owned.Uploads) == 0 {
		t.releaseUploaded(u.Owner, u.Sha256, owned)
	}
	if owned.Jobs > 0 {
		t.put(u.ownedKey(), owned)
	} else {
		t.delete(u.ownedKey())
		t.addBytes(u.Owner, -u.Size, 0)
	}
	return new(command.Result)
}

// releaseUploaded ends the hold that uploads have on a file. The caller saves owned.
func (t *tx) releaseUploaded(owner, sha string, owned *OwnedInput) {
	owned.Jobs, owned.Uploads = owned.Jobs-1, nil
	t.removeReference(uploadsHolder(owner), sha)
}

// Upload returns an upload. It fails with ErrNotFound.
func (v *View) Upload(id string) (*Upload, error) {
	u := new(Upload)
	found, err := readRecord(v.txn, keyUpload(id), u)
	if err == nil && !found {
		err = ErrNotFound
	}
	return u, err
}

// UploadUse reports whether an upload can be used, and whether it counts for its owner itself, not through a job.
func (v *View) UploadUse(u *Upload) (isUsable, counts bool, err error) {
	if !u.IsFinished() {
		return true, true, nil
	}
	owned := new(OwnedInput)
	isUsable, err = readRecord(v.txn, u.ownedKey(), owned)
	return isUsable, slices.Contains(owned.Uploads, u.Id), err
}

// UploadsOf returns those uploads of an owner that count themselves, with ids after a given one.
func (v *View) UploadsOf(owner, after string, limit int) (list []*Upload, err error) {
	prefix := prefixUploads(owner)
	err = v.forEach(prefix, append(prefixUploads(owner).text(after), 0), func(item *badger.Item) (bool, error) {
		id, err := item.ValueCopy(nil)
		u, readErr := v.Upload(string(id))
		_, counts, useErr := v.UploadUse(u)
		if counts {
			list = append(list, u)
		}
		return len(list) < limit, errors.Join(err, readErr, useErr)
	})
	return list, err
}

// AllUploads returns the uploads of all owners.
func (v *View) AllUploads() ([]*Upload, error) { return readAll[Upload](v, newKey(tagUpload)) }
