package coordinator_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/coordinator/state"
	"consort/shared/backupfile"
	"consort/shared/backupstore"
	"consort/shared/userapi"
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

// slowSource calls pause before the files of a backup are asked for.
type slowSource struct {
	*userapi.Client
	pause func()
}

func (s slowSource) BackupFiles(ctx context.Context, sums []string, read func(io.Reader) error) error {
	s.pause()
	return s.Client.BackupFiles(ctx, sums, read)
}

func TestLongBackupKeepsItsFiles(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		job := w.submit("trial")
		w.complete(job)
		sum := fmt.Sprintf("%x", sha256.Sum256([]byte("of "+job)))
		isStored := func() bool {
			return w.State().View(func(v *state.View) error { _, err := v.Content(sum); return err }) == nil
		}
		backup := backupstore.Incremental{Folder: w.T.TempDir(), Progress: func(_, _ int64) {}}
		_, err := backup.Save(w.T.Context(), slowSource{w.API(), func() {
			w.sendJSON(http.MethodDelete, "/jobs/"+job, "")
			time.Sleep(150 * time.Minute)
		}})
		if err != nil || !isStored() {
			w.T.Fatalf("backup: %v; want the result of a job that was deleted meanwhile", err)
		}
		if time.Sleep(150 * time.Minute); isStored() {
			w.T.Error("the result stays after the backup")
		}
	})
}
