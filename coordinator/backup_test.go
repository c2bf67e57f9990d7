package coordinator_test

import (
	"io"
	"testing"

	"consort/coordinator/coordtest"
	"consort/coordinator/state"
	"consort/shared/backupfile"
	"consort/shared/backupstore"
)

func TestOnlyCompleteBackupsAreRecorded(t *testing.T) {
	w := coordtest.NewWorld(t)
	wantLast := func(s backupfile.Summary, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		var last *state.LastBackup
		err = w.State().View(func(v *state.View) (err error) {
			last, err = v.LastBackup()
			return err
		})
		if err != nil || last.TimeUs != s.Time.UnixMicro() {
			t.Errorf("the last backup is %v, %v; want the time %v", last, err, s.Time)
		}
	}
	whole, err := w.API().Backup(t.Context(), io.Discard)
	wantLast(whole, err)
	wantLast(whole, w.API().BackupState(t.Context(), func(r io.Reader) error {
		_, err := io.Copy(io.Discard, r)
		return err
	}))
	saved, err := backupstore.Incremental{Folder: t.TempDir(), Progress: func(_, _ int64) {}}.Save(t.Context(), w.API())
	wantLast(saved.Summary, err)
	wantLast(saved.Summary, w.API().RecordBackup(t.Context(), whole))
}
