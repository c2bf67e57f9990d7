package state

import (
	"consort/coordinator/command"
	"consort/shared/ids"
)

// A job with a folder as input refers only to the folder's list. The list holds the files, so a second job with the
// same folder costs one reference, and the files stay when the job that made them is deleted.

// holdFolder makes a list a holder of some of its files. Until a job refers to it, the list counts as unused since now.
func (t *tx) holdFolder(c *command.HoldFolder) *command.Result {
	if !ids.ValidSHA256(c.Sha256) || c.Size < 0 || c.Part < 0 || len(c.Files) > command.MaxManifestPart {
		return refuse(command.Result_INVALID, "the list of a folder is malformed")
	}
	for _, f := range c.Files {
		if !ids.ValidSHA256(f.Sha256) || f.Size < 0 {
			return refuse(command.Result_INVALID, "a file of a folder has a malformed SHA-256 or size")
		}
	}
	folder := new(Folder)
	t.get(keyFolder(c.Sha256), folder)
	if c.Part > folder.Parts {
		return refuse(command.Result_INCOMPLETE, "the files of a folder are not stored any more on the server; "+
			"upload the folder again")
	}

	list := &Content{Size: c.Size}
	if t.get(keyContent(c.Sha256), list); list.Refs == 0 {
		if list.ZeroSinceUs != 0 {
			t.delete(keyUnreferenced(list.ZeroSinceUs, c.Sha256))
		}
		list.ZeroSinceUs = t.now
		t.put(keyContent(c.Sha256), list)
		t.putIndex(keyUnreferenced(t.now, c.Sha256))
	}
	for _, f := range c.Files {
		t.addReferenceAt(folderHolder(c.Sha256), f.Sha256, f.Size, f.Stayed)
	}
	t.put(keyFolder(c.Sha256), &Folder{Parts: max(folder.Parts, c.Part+1), Complete: folder.Complete || c.Last})
	return new(command.Result)
}

// checkFolders refuses inputs whose lists do not hold all their files.
func (t *tx) checkFolders(inputs []*command.Input) *command.Result {
	for _, in := range inputs {
		if folder := new(Folder); in.Folder != nil && !(t.get(keyFolder(in.Sha256), folder) && folder.Complete) {
			return refuse(command.Result_INCOMPLETE, "input %.64q: its files are not stored any more; send it again", in.Name)
		}
	}
	return nil
}

// releaseFolder removes references of an unused list, and reports whether it has none left. Other files have none.
func (t *tx) releaseFolder(sha string) bool {
	const limit = maxKeys * 2 / 5 // forgetContent needs half of all keys
	if !t.has(keyFolder(sha)) {
		return true
	}
	if t.keysLeft(limit) < 8 {
		return false
	}
	if !t.purgeReferences(folderHolder(sha), nil, limit) {
		t.put(keyFolder(sha), new(Folder))
		return false
	}
	t.delete(keyFolder(sha))
	return true
}

// IsFolderInUse reports whether a job refers to the list of a folder, which so holds all its files.
func (v *View) IsFolderInUse(sha string) bool {
	list, err := v.Content(sha)
	if err != nil || list.Refs == 0 {
		return false
	}
	folder, err := readOne(v, keyFolder(sha), new(Folder))
	return err == nil && folder.Complete
}
