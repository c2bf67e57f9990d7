package state

import (
	"fmt"
	"math"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

// Level 12 has narrowed some rights, and what existed before that level keeps them. So the state must know when the
// cluster reached level 12. Meta stores that time from level 13. At level 12 itself, only the audit log has it.

// notYetUs is the time of level 12 in a cluster that is still below it.
const notYetUs = math.MaxInt64

// BeganBelowLevel12 reports whether the cluster was created by the first or the second release.
func (a *Accounts) BeganBelowLevel12() bool { return a.level12Us.Load() != 0 }

// AllowsTransfers reports whether the visitors of a link can have results sent that stay at a site. All links that were
// made below level 12 allow that. The link may be nil.
func (a *Accounts) AllowsTransfers(l *Link) bool {
	return l != nil && (l.Transfers || l.CreatedUs < a.level12Us.Load())
}

func upgradeEntry(level uint32) *AuditEntry {
	return &AuditEntry{Action: "upgrade", Kind: "cluster", Details: fmt.Sprint("to feature level ", level)}
}

var upgradeTo12 = upgradeEntry(command.LevelThirdRelease)

func (e *AuditEntry) isUpgradeTo12() bool {
	return e.Action == upgradeTo12.Action && e.Details == upgradeTo12.Details
}

// noteFirstLevel tells the accounts at which level a new cluster begins.
func (t *tx) noteFirstLevel(level uint32) {
	if level < command.LevelThirdRelease {
		t.accounts = append(t.accounts, &Meta{Level12Us: notYetUs})
	}
}

// noteUpgrade records the time of level 12 when the cluster rises to a level.
func (t *tx) noteUpgrade(level uint32) {
	before := levelOf(t.batch.meta)
	if level < command.LevelThirdRelease || before > command.LevelThirdRelease {
		return
	}

	meta := proto.CloneOf(t.batch.meta)
	meta.Level12Us = t.now
	if before == command.LevelThirdRelease {
		meta.Level12Us = t.findUpgradeTo12()
	}

	t.accounts = append(t.accounts, meta)
	if level >= command.LevelFourthRelease {
		t.clusterMeta = meta
	}
}

// findUpgradeTo12 returns the time of the upgrade in the audit log, or 0. It cannot take the time from the accounts:
// after the entry has expired, they differ between the nodes that have restarted and the others.
func (t *tx) findUpgradeTo12() int64 {
	const keysAtOnce = 1000
	start := newKey(tagAudit)
	for {
		keys := t.storedKeysFrom(newKey(tagAudit), start, keysAtOnce)
		for _, k := range keys {
			if e := new(AuditEntry); t.get(k, e) && e.isUpgradeTo12() {
				return e.TimeUs
			}
		}

		if len(keys) < keysAtOnce {
			return 0
		}
		start = append(keys[len(keys)-1], 0)
	}
}

// readLevel12Time returns when the cluster reached level 12, or 0 if it has never been below.
func (v *View) readLevel12Time() (timeUs int64, _ error) {
	meta, err := readMeta(v.txn)
	switch {
	case err != nil, meta.ClusterId == "":
		return 0, err
	case levelOf(meta) < command.LevelThirdRelease:
		return notYetUs, nil
	case levelOf(meta) > command.LevelThirdRelease:
		return meta.Level12Us, nil
	}

	err = v.forEach(newKey(tagAudit), nil, func(item *badger.Item) (bool, error) {
		e := new(AuditEntry)
		if err := item.Value(func(data []byte) error { return proto.Unmarshal(data, e) }); err != nil {
			return false, corruptRecord(item.Key(), err)
		}
		if e.isUpgradeTo12() {
			timeUs = e.TimeUs
		}
		return timeUs == 0, nil
	})
	return timeUs, err
}
