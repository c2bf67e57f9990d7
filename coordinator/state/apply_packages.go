package state

import (
	"cmp"
	"crypto/sha256"
	"slices"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// A lock has too many packages for one command. So a PackageSet gets them in parts, and versions refer only to the set.
// The folder of a script is such a set, too.

// PackagesAtOnce is how many packages one command holds or releases.
const PackagesAtOnce = 150

func keyPackageSet(owner, lock string) key { return newKey(tagPackageSet).text(owner).sha(lock) }

func packagesHolder(owner, lock string) holder {
	return holder(newKey(holderPackages).text(owner).sha(lock))
}

// LacksPackages reports whether the packages of the version were deleted.
func (d *Definition) LacksPackages() bool { return d.Lock != "" && d.PackagesOf == nil }

func (t *tx) holdPackages(c *command.HoldPackages) *command.Result {
	isMalformed := func(f *command.File) bool { return !ids.ValidSHA256(f.Sha256) || f.Size <= 0 || f.Size > 1<<50 }
	if !ids.ValidSHA256(c.GetLock()) || len(c.Files) > PackagesAtOnce || slices.ContainsFunc(c.Files, isMalformed) {
		return refuse(command.Result_INVALID, "the list of packages is malformed")
	}
	set, h := &PackageSet{Owner: t.principal, Lock: c.Lock, OfFolder: c.OfFolder}, packagesHolder(t.principal, c.Lock)
	t.get(keyPackageSet(set.Owner, set.Lock), set)

	var added int64
	for _, f := range c.Files {
		if !t.has(keyReference(f.Sha256, h)) {
			t.addReference(h, f.Sha256, f.Size)
			added += t.countPackage(set, f.Sha256, 1)
		}
	}
	set.HeldUs = t.now
	t.put(keyPackageSet(set.Owner, set.Lock), set)
	return cmp.Or(t.addLimitedBytes(set.Owner, added), new(command.Result))
}

// countPackage adds a file to a set or removes it, and returns the bytes by which its owner's use changes.
func (t *tx) countPackage(set *PackageSet, sha string, change int32) int64 {
	set.Files += change
	file := new(Content)
	if !t.get(keyContent(sha), file) || set.Owner == command.PrincipalLeader {
		return 0
	}
	bytes := t.countJobOf(set.Owner, []*command.Input{{Sha256: sha, Size: file.Size}}, int64(change))
	if set.OfFolder {
		return int64(change) * bytes
	}
	k, owned := keyOwnedInput(set.Owner, file.Size, sha), new(OwnedInput)
	if t.get(k, owned) {
		owned.PackageSets += change
		t.put(k, owned)
	}
	if isFirstOrLast := owned.PackageSets == max(0, change); isFirstOrLast {
		used := t.usage(set.Owner)
		used.PackageBytes += int64(change) * file.Size
		t.saveUsage(set.Owner, used)
	}
	return int64(change) * bytes
}

func (t *tx) releasePackages(c *command.ReleasePackages) *command.Result {
	set := new(PackageSet)
	if !ids.ValidSHA256(c.GetLock()) || len(c.Owner) > maxText || !t.get(keyPackageSet(c.Owner, c.Lock), set) ||
		!set.isUnused(c.BeforeUs) {
		return &command.Result{Done: true}
	}
	h := packagesHolder(set.Owner, set.Lock)
	keys := t.storedKeys(newKey(tagReferenceOf).raw(string(h)), PackagesAtOnce)
	for _, k := range keys {
		sha := hexSHA(k[len(k)-sha256.Size:])
		t.addBytes(set.Owner, t.countPackage(set, sha, -1), 0)
		t.removeReference(h, sha)
	}
	if len(keys) == PackagesAtOnce {
		t.put(keyPackageSet(set.Owner, set.Lock), set)
		return new(command.Result)
	}
	t.delete(keyPackageSet(set.Owner, set.Lock))
	return &command.Result{Done: true}
}

func (s *PackageSet) isUnused(beforeUs int64) bool { return s.Versions == 0 && s.HeldUs <= beforeUs }

// takePackages makes a version need the principal's set. The caller saves the version.
func (t *tx) takePackages(d *Definition, c *command.PublishDefinition) *command.Result {
	if c.Lock == "" {
		return nil
	}
	if !t.takeSet(c.Lock, c.Packages) {
		return refuse(command.Result_INCOMPLETE, "the code's packages are not stored any more on the server; "+
			"publish it again to upload them")
	}
	d.Lock, d.PackagesOf = c.Lock, new(t.principal)
	return nil
}

// takeSet counts one more version for a set of the principal, unless the set is not whole.
func (t *tx) takeSet(lock string, files int32) bool {
	set := new(PackageSet)
	if !ids.ValidSHA256(lock) || !t.get(keyPackageSet(t.principal, lock), set) || set.Files != files {
		return false
	}
	set.Versions++
	t.put(keyPackageSet(set.Owner, set.Lock), set)
	return true
}

// giveUpPackages undoes takePackages.
func (t *tx) giveUpPackages(d *Definition) {
	if d.PackagesOf != nil {
		t.giveUpSet(*d.PackagesOf, d.Lock)
		d.PackagesOf = nil
	}
}

func (t *tx) giveUpSet(owner, lock string) {
	if set := new(PackageSet); t.get(keyPackageSet(owner, lock), set) {
		set.Versions, set.HeldUs = set.Versions-1, 0
		t.put(keyPackageSet(owner, lock), set)
	}
}

func (t *tx) deletePackages(c *command.DeletePackages) *command.Result {
	d := new(Definition)
	switch {
	case !ids.ValidName(c.GetName()) || !ids.ValidStoredVersion(c.Version) || !t.get(keyDefinition(c.Name, c.Version), d):
		return refuse(command.Result_NOT_FOUND, "there is no definition %.64q@%.64q", c.GetName(), c.GetVersion())
	case d.Lock == "":
		return refuse(command.Result_REFUSED, "%s has no packages", d.Ref())
	case !d.IsWithdrawn():
		return refuse(command.Result_REFUSED, "%s needs its packages as long as users can run it; withdraw it first", d.Ref())
	case d.LacksPackages():
		return new(command.Result) // repeated
	}
	t.giveUpPackages(d)
	t.put(keyDefinition(d.Name, d.Version), d)
	t.audit(&AuditEntry{Action: "delete", Kind: "definition", Name: d.Ref(), Details: "only its packages"})
	t.events = append(t.events, Event{Kind: DefinitionEvent, Definition: d.Name})
	return new(command.Result)
}

// HasPackage reports whether a file is stored as a package of a version.
func (v *View) HasPackage(d *Definition, sha string) bool {
	return d.PackagesOf != nil && v.isInSet(*d.PackagesOf, d.Lock, sha)
}

func (v *View) isInSet(owner, lock, sha string) bool {
	if !ids.ValidSHA256(sha) {
		return false
	}
	_, err := v.txn.Get(keyReference(sha, packagesHolder(owner, lock)))
	return err == nil
}

// UnusedPackages returns the commands for the sets that no version needs, and that were not held after a time.
func (v *View) UnusedPackages(beforeUs int64) (due []*command.ReleasePackages, err error) {
	sets, err := readAll[PackageSet](v, newKey(tagPackageSet))
	for _, set := range sets {
		if set.isUnused(beforeUs) {
			due = append(due, &command.ReleasePackages{Owner: set.Owner, Lock: set.Lock, BeforeUs: beforeUs})
		}
	}
	return due, err
}
