package state

import (
	"consort/coordinator/command"
	"consort/shared/ids"
)

// addReference makes h a holder of a file, unless it is one already.
func (t *tx) addReference(h holder, sha string, size int64) { t.addReferenceAt(h, sha, size, false) }

// addReferenceAt is addReference for a file that may be only at a site.
func (t *tx) addReferenceAt(h holder, sha string, size int64, atSite bool) {
	if t.has(keyReference(sha, h)) {
		if !atSite {
			t.noteStored(sha, size)
		}
		return
	}
	c := &Content{Size: size}
	t.get(keyContent(sha), c)
	if c.AtSite != atSite && (!atSite || c.Refs == 0) {
		c.AtSite, c.Size = atSite, size
	}
	if c.ZeroSinceUs != 0 {
		t.delete(keyUnreferenced(c.ZeroSinceUs, sha))
	}
	c.ZeroSinceUs = 0
	c.Refs++
	t.put(keyContent(sha), c)
	t.putIndex(keyReference(sha, h))
	t.putIndex(keyReferenceOf(h, sha))
	t.events = append(t.events, Event{Kind: FileEvent, File: sha})
}

// removeReference ends the reference of h to a file. A file without references is listed with the current time, for its
// later removal.
func (t *tx) removeReference(h holder, sha string) {
	if !t.has(keyReference(sha, h)) {
		return
	}
	t.delete(keyReference(sha, h))
	t.delete(keyReferenceOf(h, sha))
	c := new(Content)
	if !t.get(keyContent(sha), c) {
		return
	}
	if c.Refs--; c.Refs == 0 {
		c.ZeroSinceUs = t.now
		t.putIndex(keyUnreferenced(t.now, sha))
	}
	t.put(keyContent(sha), c)
}

// forgetContent removes the records of files that have had no reference since before a time. It skips files that have a
// reference again. The list of a large folder needs several commands.
func (t *tx) forgetContent(c *command.ForgetContent) *command.Result {
	const maxFiles = 500
	if len(c.Sha256) > maxFiles {
		return refuse(command.Result_TOO_LARGE, "at most %d files can be removed at once", maxFiles)
	}
	for _, sha := range c.Sha256 {
		if !ids.ValidSHA256(sha) {
			return refuse(command.Result_INVALID, "%.80q is not a SHA-256", sha)
		}
	}
	for _, sha := range c.Sha256 {
		content := new(Content)
		if t.get(keyContent(sha), content) && content.ZeroSinceUs != 0 && content.ZeroSinceUs < c.BeforeUs &&
			t.releaseFolder(sha) {
			t.delete(keyContent(sha))
			t.delete(keyUnreferenced(content.ZeroSinceUs, sha))
		}
	}
	return &command.Result{Done: true}
}
