package state

import (
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// When the level rises to command.LevelSecondRelease, older records are converted by many small commands. Other
// commands run between them: each job has a mark that shows how its inputs count.

// maxMigrated is how many records one command reads.
const maxMigrated = 500

func (t *tx) hasSecondRelease() bool { return levelOf(t.batch.meta) >= command.LevelSecondRelease }

// beginMigration begins the migration if the new level needs it.
func (t *tx) beginMigration(level uint32) {
	if level >= command.LevelSecondRelease && !t.hasSecondRelease() {
		t.put(keyMigration(), &Migration{BeganUs: t.now})
		t.events = append(t.events, Event{Kind: AccountEvent})
	}
}

func (t *tx) migration() *Migration {
	m := new(Migration)
	if !t.get(keyMigration(), m) {
		m.Step = Migration_FINISHED
	}
	return m
}

// MigrationStep returns how far the records are converted to command.LevelSecondRelease. Below that level it is JOBS.
func (v *View) MigrationStep() (Migration_Step, error) {
	m := new(Migration)
	if found, err := readRecord(v.txn, keyMigration(), m); found || err != nil {
		return m.Step, err
	}
	meta, err := readMeta(v.txn)
	if err != nil || levelOf(meta) < command.LevelSecondRelease {
		return Migration_JOBS, err
	}
	return Migration_FINISHED, nil
}

// LateSites returns the sites that had not reported their policies when the migration ended, and when it began.
func (v *View) LateSites() (sites []string, beganUs int64, err error) {
	m := new(Migration)
	_, err = readRecord(v.txn, keyMigration(), m)
	return m.LateSites, m.BeganUs, err
}

// migrate converts some records. The result is done when all are converted.
func (t *tx) migrate(c *command.Migrate) *command.Result {
	m := t.migration()
	switch {
	case m.Step == Migration_JOBS:
		t.migrateKeys(m, tagJob, t.migrateJob)
	case m.Step == Migration_STOPS:
		t.migrateKeys(m, tagAudit, t.migrateStop)
	case m.Step == Migration_CONVERTED && c.Finish:
		m.Step, m.LateSites = Migration_FINISHED, c.LateSites
		t.events = append(t.events, Event{Kind: AccountEvent})
	case m.Step == Migration_FINISHED && c.Finish && len(c.LateSites) < len(m.LateSites):
		m.LateSites = c.LateSites
	default:
		return &command.Result{Done: true}
	}
	t.put(keyMigration(), m)
	return new(command.Result)
}

// migrateKeys converts the next records with a tag, and goes to the next step after the last one.
func (t *tx) migrateKeys(m *Migration, tag byte, convert func(key)) {
	if m.NextKey = t.convertKeys(tag, m.NextKey, convert); m.NextKey == nil {
		m.Step++
	}
}

// convertKeys converts as many records with a tag as one command can, from start on. It returns the key of the next one,
// or nil after the last one.
func (t *tx) convertKeys(tag byte, start key, convert func(key)) (next key) {
	if len(start) == 0 {
		start = newKey(tag)
	}
	for i, k := range t.storedKeysFrom(newKey(tag), start, maxMigrated+1) {
		if i == maxMigrated || len(t.writeOrder) > maxKeys/2 || t.size > maxBytes/4 {
			return k
		}
		convert(k)
	}
	return nil
}

// migrateJob counts the inputs of a job once, and records that it needs its draft. Its site keeps access to its code.
func (t *tx) migrateJob(k key) {
	j := new(Job)
	if !t.get(k, j) {
		return
	}
	if isListed(j) && !j.InputsShared && (j.InputBytes > 0 || !isFinal(j)) {
		j.InputsShared = true
		t.put(k, j) // without a new version or an event: the job does not change for its user
		t.countInputs(j, nil, t.spec(j.Id).Inputs)
		t.addBytes(j.Owner, -j.InputBytes, 0)
	}
	isDraft := ids.IsDraft(j.DefinitionVersion)
	if isDraft && (!j.Deleted || j.AttemptOpen || t.areResultsUsed(j) || t.has(keyPurge(j.Id))) {
		t.putIndex(keyDraftJob(j))
	}
	if j.Site != "" && (isDraft || t.access(command.SetAccess_DEFINITION, j.Definition).IsRestricted()) {
		t.grantSites(&command.GrantSites{Name: j.Definition, Add: []string{j.Site}})
	}
}

// migrateStop marks a withdrawn version or closed definition if the audit log shows that an operator did it.
func (t *tx) migrateStop(k key) {
	e, u := new(AuditEntry), new(User)
	if !t.get(k, e) || e.Kind != "definition" || !t.get(keyUser(e.By), u) || !slices.Contains(u.Roles, RoleOperator) {
		return
	}
	name, version, _ := strings.Cut(e.Name, "@")
	d, closed := new(Definition), new(ClosedDefinition)
	switch {
	case e.Action == "withdraw" && t.get(keyDefinition(name, version), d) && d.IsWithdrawn() &&
		d.StatusReason == e.Details:
		d.WithdrawnByOperator = true
		t.put(keyDefinition(name, version), d)
	case e.Action == "close" && t.get(keyClosed(name), closed) && closed.ClosedUs <= e.TimeUs:
		closed.ByOperator = true
		t.put(keyClosed(name), closed)
	default:
		return
	}
	t.events = append(t.events, Event{Kind: DefinitionEvent, Definition: name})
}
