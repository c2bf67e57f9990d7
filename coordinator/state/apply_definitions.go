package state

import (
	"cmp"
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/ids"
)

// maxBundleFiles is the greatest number of files of a job definition, with definition.toml itself.
const maxBundleFiles = definition.MaxFiles + 1

// maxVersions is the greatest number of published versions of a definition, and that of its drafts.
const maxVersions = 1000

// publishDefinition adds a version or a draft of a definition. Their files never change, and a name or alias always
// belongs to the same definition.
func (t *tx) publishDefinition(c *command.PublishDefinition) *command.Result {
	if refusal := checkDefinition(c); refusal != nil {
		return refusal
	}
	if len(c.Folder) > 0 {
		return t.addScript(c)
	}
	if refusal := t.claimName(c); refusal != nil {
		return refusal
	}
	d := &Definition{Name: c.Name, Version: c.Version, Digest: c.Digest, Files: c.Files, Aliases: c.Aliases,
		Title: c.Title, PublishedUs: t.now, PublishedBy: t.principal, Defaults: c.Defaults,
		ExactNumbers: c.ExactNumbers, WaitsFor: c.WaitsFor, Key: c.Key, Signature: c.Signature}
	drafts, old := t.storedKeys(prefixDrafts(c.Name), maxVersions), new(Definition)
	others := t.versions(c.Name)
	count := len(others) - len(drafts)

	switch {
	case c.Draft:
		count = len(drafts)
		if count > 0 && t.get(drafts[count-1], old) && old.Digest == c.Digest && cmp.Or(c.Key, old.Key) == old.Key && !old.IsWithdrawn() {
			t.keepDraft(old.Name, old.Version)
			return &command.Result{Definition: c.Name}
		}
		_, newest := ids.SplitDraft(old.Version)
		d.Version, d.Aliases = ids.DraftVersion(c.Version, max(newest, int(t.name(c.Name).DeletedDraft))+1), nil
	case t.get(keyDefinition(c.Name, c.Version), old):
		if old.Digest != c.Digest {
			return refuse(command.Result_REFUSED, "%s@%s is already published with other content; publish it as a new version",
				c.Name, c.Version)
		}
		if old.LacksPackages() && c.Lock != "" {
			if refusal := t.takePackages(old, c); refusal != nil {
				return refusal
			}
			t.saveVersion(old)
		}
		if old.IsWaiting() && !d.IsWaiting() {
			if refusal := t.checkStops(c, others); refusal != nil {
				return refusal
			}
			old.WaitsFor, old.PublishedUs = nil, t.now
			t.saveVersion(old)
		}
		return &command.Result{Definition: c.Name}
	}

	if t.isRemovedDefinition(c.Name) {
		return refuseRemoved("code", c.Name)
	}
	if count >= maxVersions {
		return refuse(command.Result_REFUSED, "a definition can have at most %d published versions, and the same "+
			"number of drafts", maxVersions)
	}
	if refusal := cmp.Or(t.checkAliases(c), t.checkStops(c, others)); refusal != nil {
		return refusal
	}
	if refusal := t.countVersion(d, others); refusal != nil {
		return refusal
	}
	if refusal := t.takePackages(d, c); refusal != nil {
		return refusal
	}
	t.addVersion(d)
	return &command.Result{Definition: c.Name}
}

// claimName makes the principal the author of a new definition. Of two users who want the same name, one is refused.
func (t *tx) claimName(c *command.PublishDefinition) *command.Result {
	u := new(User)
	switch {
	case !c.Claim:
		return nil
	case !ValidUser(t.principal) || !t.get(keyUser(t.principal), u):
		return refuse(command.Result_NOT_FOUND, "there is no user %.150q", t.principal)
	case slices.Contains(u.Roles, RoleAuthor+c.Name):
		return nil // repeated
	case t.hasDefinition(c.Name):
		return refuse(command.Result_EXISTS, "the name %s belongs to another author", c.Name)
	case len(u.Roles) >= maxNames:
		return refuse(command.Result_REFUSED, "you cannot publish another code: each code that you own gives you "+
			"one role, and a user can have at most %d roles", maxNames)
	}
	u.Roles = uniqueNames(append(u.Roles, RoleAuthor+c.Name))
	t.saveAccount(keyUser(u.Name), u)
	return nil
}

// hasDefinition reports whether a name is in use. It stays with its authors when all its drafts are deleted.
func (t *tx) hasDefinition(name string) bool {
	return len(t.storedKeys(newKey(tagDefinition).text(name), 1)) > 0 || t.has(keyName(name))
}

func (t *tx) name(name string) *DefinitionName {
	n := &DefinitionName{Name: name}
	t.get(keyName(name), n)
	return n
}

// versions returns all versions of a definition, drafts first.
func (t *tx) versions(name string) (all []*Definition) {
	for _, k := range t.storedKeys(newKey(tagDefinition).text(name), 2*maxVersions) {
		if d := new(Definition); t.get(k, d) {
			all = append(all, d)
		}
	}
	return all
}

// checkAliases refuses names and aliases that lead to another definition.
func (t *tx) checkAliases(c *command.PublishDefinition) *command.Result {
	if t.has(keyAlias(c.Name)) {
		return refuse(command.Result_EXISTS, "%s is an alias of another definition; choose another name, or ask "+
			"an operator to run consort definition free-alias", c.Name)
	}
	for _, alias := range c.Aliases {
		if owner, ok := t.getBytes(keyAlias(strings.ToLower(alias))); ok && string(owner) != c.Name {
			return refuse(command.Result_EXISTS, "alias %s belongs to another definition", alias)
		}
		if lower := strings.ToLower(alias); alias == c.Name || lower != c.Name && t.hasDefinition(lower) {
			return refuse(command.Result_EXISTS, "alias %s is the name of a definition", alias)
		}
	}
	return nil
}

func (t *tx) addVersion(d *Definition) {
	for _, alias := range d.Aliases {
		t.putBytes(keyAlias(alias), []byte(d.Name))
		if lower := strings.ToLower(alias); lower != d.Name { // or another code could get a name that looks the same
			t.putBytes(keyAlias(lower), []byte(d.Name))
		}
	}
	for _, f := range d.Files {
		t.addReference(definitionHolder(d.Digest), f.Sha256, f.Size)
	}
	t.saveVersion(d)
}

func (t *tx) saveVersion(d *Definition) {
	t.put(keyDefinition(d.Name, d.Version), d)
	entry := &AuditEntry{Action: "publish", Kind: "definition", Name: d.Ref()}
	if d.IsWaiting() {
		entry.Details = "when a site has allowed it"
	}
	t.audit(entry)
	t.events = append(t.events, Event{Kind: DefinitionEvent, Definition: d.Name})
}

// statusActions are the names of changes of a status in the audit log.
var statusActions = map[command.SetDefinitionStatus_Status]string{
	command.SetDefinitionStatus_ACTIVE:     "restore",
	command.SetDefinitionStatus_DEPRECATED: "deprecate",
	command.SetDefinitionStatus_WITHDRAWN:  "withdraw",
}

// setDefinitionStatus changes the status of a version. Its files and its jobs stay as they are.
func (t *tx) setDefinitionStatus(c *command.SetDefinitionStatus) *command.Result {
	d, isStop := new(Definition), c.ByOperator && c.Status == command.SetDefinitionStatus_WITHDRAWN
	switch {
	case statusActions[c.Status] == "":
		return refuse(command.Result_INVALID, "unknown status %d", c.Status)
	case len(c.Reason) > MaxClosedMessage:
		return refuse(command.Result_TOO_LARGE, "the reason has more than %d bytes", MaxClosedMessage)
	case !ids.ValidName(c.Name) || !ids.ValidStoredVersion(c.Version) || !t.get(keyDefinition(c.Name, c.Version), d):
		return refuse(command.Result_NOT_FOUND, "there is no definition %.64q@%.64q", c.Name, c.Version)
	case d.Status == c.Status && d.StatusReason == c.Reason && (!isStop || d.WithdrawnByOperator):
		return new(command.Result) // repeated
	case d.WithdrawnByOperator && !c.ByOperator:
		return refuse(command.Result_STOPPED, "%s; only an operator can change that", d.Notice())
	case d.LacksPackages() && c.Status != command.SetDefinitionStatus_WITHDRAWN:
		return refuse(command.Result_REFUSED, "the packages of %s were deleted; publish the same files again "+
			"first, which uploads the packages again", d.Ref())
	}

	d.Status, d.StatusReason, d.WithdrawnByOperator = c.Status, c.Reason, isStop
	t.put(keyDefinition(c.Name, c.Version), d)
	delete(t.batch.versions, versionKey{c.Name, c.Version})
	t.audit(&AuditEntry{Action: statusActions[c.Status], Kind: "definition", Name: d.Ref(), Details: c.Reason})
	t.events = append(t.events, Event{Kind: DefinitionEvent, Definition: c.Name})
	return new(command.Result)
}

// checkVersion refuses a new job unless its version of the definition exists and is not withdrawn.
func (t *tx) checkVersion(name, version, digest string) *command.Result {
	d := t.batch.versions[versionKey{name, version}]
	if d == nil {
		d = new(Definition)
		if !t.get(keyDefinition(name, version), d) {
			return refuse(command.Result_NOT_FOUND, "there is no definition %s@%s", name, version)
		}
		t.batch.versions[versionKey{name, version}] = d
	}
	switch {
	case d.Digest != digest:
		return refuse(command.Result_REFUSED, "definition %s has another digest", d.Ref())
	case d.IsWithdrawn():
		return refuse(command.Result_CLOSED, "%s", d.Notice())
	case ids.IsScript(name) && len(d.Folder) == 0:
		return refuse(command.Result_INVALID, ScriptExpired)
	}
	return nil
}

func checkDefinition(c *command.PublishDefinition) *command.Result {
	isMalformedFile := func(f *command.BundleFile) bool { return !ids.ValidSHA256(f.Sha256) || f.Size < 0 }
	isMalformedAlias := func(alias string) bool { return !definition.ValidAlias(alias) }
	switch {
	case !ids.ValidStoredName(c.Name) || ids.IsScript(c.Name) != (len(c.Folder) > 0) || !ids.ValidVersion(c.Version):
		return refuse(command.Result_INVALID, "%.64q@%.64q is not a valid name and version of a definition",
			c.Name, c.Version)
	case c.Digest == "" || len(c.Digest) > maxText:
		return refuse(command.Result_INVALID, "the definition's digest is malformed")
	case len(c.Files) > maxBundleFiles:
		return refuse(command.Result_TOO_LARGE, "a definition can have at most %d files", maxBundleFiles)
	case len(c.Defaults) > MaxParameters:
		return refuse(command.Result_TOO_LARGE, "a definition can have at most %d default values", MaxParameters)
	case slices.ContainsFunc(c.Files, isMalformedFile):
		return refuse(command.Result_INVALID, "a file's SHA-256 or size is malformed")
	case slices.ContainsFunc(c.Aliases, isMalformedAlias):
		return refuse(command.Result_INVALID, "an alias is malformed")
	}
	return nil
}
