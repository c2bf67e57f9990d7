package state

import (
	"slices"
	"time"

	"consort/coordinator/command"
)

func (t *tx) recordBackup(c *command.RecordBackup) *command.Result {
	last := new(LastBackup)
	switch t.get(keyBackup(), last); {
	case c.RunningUs > 0:
		last.Running = slices.DeleteFunc(last.Running, func(r *RunningBackup) bool {
			return r.TimeUs == c.RunningUs || r.UntilUs <= t.now
		})
		last.Running = append(last.Running, &RunningBackup{TimeUs: c.RunningUs, UntilUs: t.now + time.Hour.Microseconds()})
		t.put(keyBackup(), last)
	case c.CompletedUs == 0:
		t.audit(&AuditEntry{Action: "backup", Kind: "cluster"})
	case c.CompletedUs < 0 || c.MissingFiles < 0:
		return refuse(command.Result_INVALID, "the time of the backup or the number of its missing files is negative")
	case c.CompletedUs > last.TimeUs: // a time in the future would hide that no backups follow
		last.TimeUs, last.MissingFiles = min(c.CompletedUs, t.now), c.MissingFiles
		t.put(keyBackup(), last)
	}
	return new(command.Result)
}

// LastBackup returns the newest backup that was completed. Its time is 0 if none is known.
func (v *View) LastBackup() (*LastBackup, error) {
	last := new(LastBackup)
	_, err := readRecord(v.txn, keyBackup(), last)
	return last, err
}

func keyBackup() key { return newKey(tagBackup) }

// NeededSince returns the time of the oldest state whose files are still needed: that of a running backup, or now.
func (b *LastBackup) NeededSince(now time.Time) time.Time {
	since := now.UnixMicro()
	for _, r := range b.Running {
		if r.UntilUs > now.UnixMicro() {
			since = min(since, r.TimeUs)
		}
	}
	return time.UnixMicro(since)
}
