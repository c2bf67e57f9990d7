package state

import (
	"cmp"
	"strconv"
	"time"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/userkey"
)

// A version of a script has its folder, packages and signatures until its last job is archived, and its record with its
// source until its last job is deleted.

// unusedScriptLife is for how long an upload keeps a version, unless a job follows.
const unusedScriptLife = 15 * time.Minute

// SignaturesAtOnce is how many signatures one command stores or deletes.
const SignaturesAtOnce = 300

// What the records of a script count for the quota of its owner, in bytes.
const (
	scriptBytes     = 1000
	scriptFileBytes = 200
	signatureBytes  = 200
)

// maxSharedFiles is the number of files up to which a version shares their cost with its owner's other versions and
// jobs. That takes a key for each file, for which the reproduction of a larger code has no room in a command. The
// stored usage depends on this number.
const maxSharedFiles = 151

// ScriptExpired is why a version without its folder gets no job.
const ScriptExpired = "the files of this script were deleted with those of its last job; use consort run again"

func (t *tx) script(name, version string) *Definition {
	d := new(Definition)
	if !ids.IsScript(name) || !ids.ValidStoredName(name) || !t.get(keyScript(name, version), d) {
		return nil
	}
	return d
}

func (t *tx) isScriptInUse(d *Definition) bool {
	return len(t.storedKeys(scriptKey(scriptUse, d.Name, d.Version), 1)) > 0
}

func (t *tx) saveScript(d *Definition) {
	t.put(keyScript(d.Name, d.Version), d)
	delete(t.batch.versions, versionKey{d.Name, d.Version})
}

func (t *tx) addScript(c *command.PublishDefinition) *command.Result {
	if !ids.IsScriptOf(c.Name, t.principal) || !userkey.Valid(c.Key) || !ids.ValidSHA256(c.Digest) || len(c.Folder) > maxFolderParts {
		return refuse(command.Result_INVALID, "the script is malformed")
	}
	version, _ := t.getBytes(scriptKey(scriptDigest, c.Name, c.Digest))
	d := t.script(c.Name, string(version))
	if d == nil {
		d = t.newScript(c)
		if refusal := t.addLimitedBytes(t.principal, t.countScript(d, 1)); refusal != nil {
			return refusal
		}
	}
	if len(d.Folder) == 0 {
		isWhole := t.takePackages(d, c) == nil
		for _, part := range c.Folder {
			d.Folder, isWhole = append(d.Folder, part.GetSet()), isWhole && t.takeSet(part.GetSet(), part.GetFiles())
		}
		if !isWhole {
			return refuse(command.Result_INCOMPLETE, "the files of the script are not stored any more on the "+
				"server; run it again to upload them")
		}
	}

	if !t.isScriptInUse(d) {
		t.delete(keyScriptDue(d.KeptUntilUs, d.Name, d.Version))
		d.KeptUntilUs = t.now + unusedScriptLife.Microseconds()
		t.putIndex(keyScriptDue(d.KeptUntilUs, d.Name, d.Version))
	}
	t.saveScript(d)
	return &command.Result{Definition: c.Name}
}

// newScript uses no version twice, because provenance and caches know a version by its number.
func (t *tx) newScript(c *command.PublishDefinition) *Definition {
	last, _ := t.getBytes(scriptKey(scriptLast, c.Name, ""))
	number, _ := strconv.Atoi(string(last))
	d := &Definition{
		Name: c.Name, Version: strconv.Itoa(number + 1), Digest: c.Digest, Files: c.Files, Title: c.Title,
		PublishedUs: t.now, PublishedBy: t.principal, ExactNumbers: true, Key: c.Key,
	}
	t.putBytes(scriptKey(scriptLast, d.Name, ""), []byte(d.Version))
	t.putBytes(scriptKey(scriptDigest, d.Name, d.Digest), []byte(d.Version))
	for _, f := range d.Files {
		t.addReference(scriptHolder(d), f.Sha256, f.Size)
	}
	return d
}

// countScript counts the files of a version like the inputs of a job, and returns by how much its owner's use changes.
func (t *tx) countScript(d *Definition, change int64) int64 {
	if len(d.Files) > maxSharedFiles {
		bytes := int64(scriptBytes)
		for _, f := range d.Files {
			bytes += scriptFileBytes + f.Size
		}
		return change * bytes
	}

	var files []*command.Input
	for _, f := range d.Files {
		files = append(files, &command.Input{Sha256: f.Sha256, Size: f.Size})
	}
	return change * (scriptBytes + scriptFileBytes*int64(len(files)) + t.countJobOf(d.PublishedBy, files, change))
}

func (t *tx) signScript(c *command.SignScript) *command.Result {
	d := t.script(c.GetName(), c.GetVersion())
	switch {
	case d == nil || d.PublishedBy != t.principal:
		return refuse(command.Result_NOT_FOUND, "you have no such script")
	case len(d.Folder) == 0:
		return refuse(command.Result_INVALID, ScriptExpired)
	}
	var added int64
	for i, r := range c.Requests {
		if !ids.ValidSHA256(r.GetSha256()) || len(r.Signature) != userkey.SignatureLen || i == SignaturesAtOnce {
			return refuse(command.Result_INVALID, "the signatures are malformed")
		}
		if k := scriptKey(scriptSignature, d.Name, d.Version).sha(r.Sha256); !t.has(k) {
			t.putBytes(k, []byte(r.Signature))
			added += signatureBytes
		}
	}
	return cmp.Or(t.addLimitedBytes(d.PublishedBy, added), new(command.Result))
}

// useSigned gives a new job the key of its version, after checkVersion. From now on, the job keeps its script.
func (t *tx) useSigned(j *Job) {
	d := t.batch.versions[versionKey{j.Definition, j.DefinitionVersion}]
	if j.Key = d.GetKey(); d == nil || !ids.IsScript(d.Name) {
		return
	}
	t.putIndex(keyDraftJob(j))
	if kept := keyScriptDue(d.KeptUntilUs, d.Name, d.Version); t.has(kept) {
		t.delete(kept)
	}
}

// reviewScript is called when a job or a sweep may need less of its definition.
func (t *tx) reviewScript(name, version string) {
	if ids.IsScript(name) {
		t.putIndex(keyScriptDue(0, name, version))
	}
}

func (t *tx) expireScript(c *command.ExpireScript) *command.Result {
	if !ids.ValidStoredName(c.GetName()) || !ids.ValidVersion(c.Version) {
		return refuse(command.Result_INVALID, "the script is malformed")
	}
	t.delete(keyScriptDue(c.DueUs, c.Name, c.Version))
	d := t.script(c.Name, c.Version)
	if d == nil || t.has(keyScriptDue(d.KeptUntilUs, d.Name, d.Version)) || t.isScriptInUse(d) {
		return &command.Result{Done: true}
	}

	if len(d.Folder) > 0 {
		for _, set := range d.Folder {
			t.giveUpSet(d.PublishedBy, set)
		}
		t.giveUpPackages(d)
		d.Folder = nil
		t.saveScript(d)
	}
	if signatures := t.storedKeys(scriptKey(scriptSignature, d.Name, d.Version), SignaturesAtOnce); len(signatures) > 0 {
		for _, k := range signatures {
			t.delete(k)
		}
		t.addBytes(d.PublishedBy, -signatureBytes*int64(len(signatures)), 0)
		t.reviewScript(d.Name, d.Version)
		return new(command.Result)
	}
	if len(t.storedKeys(prefixDraftJobs(d.Name, d.Version), 1)) > 0 {
		return &command.Result{Done: true}
	}
	if !t.removeSources(d) {
		t.reviewScript(d.Name, d.Version)
		return new(command.Result)
	}
	t.removeScript(d)
	return &command.Result{Done: true}
}

func (t *tx) removeScript(d *Definition) {
	t.addBytes(d.PublishedBy, t.countScript(d, -1), 0)
	for _, f := range d.Files {
		t.removeReference(scriptHolder(d), f.Sha256)
	}
	t.delete(keyScript(d.Name, d.Version))
	t.delete(scriptKey(scriptDigest, d.Name, d.Digest))
	delete(t.batch.versions, versionKey{d.Name, d.Version})
}
