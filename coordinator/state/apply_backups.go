package state

import "consort/coordinator/command"

func (t *tx) recordBackup(c *command.RecordBackup) *command.Result {
	last := new(LastBackup)
	switch t.get(keyBackup(), last); {
	case c.CompletedUs == 0:
		t.audit(&AuditEntry{Action: "backup", Kind: "cluster"})
	case c.CompletedUs < 0 || c.MissingFiles < 0:
		return refuse(command.Result_INVALID, "the time of the backup or the number of its missing files is negative")
	case c.CompletedUs > last.TimeUs: // a time in the future would hide that no backups follow
		t.put(keyBackup(), &LastBackup{TimeUs: min(c.CompletedUs, t.now), MissingFiles: c.MissingFiles})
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
