package coordtest

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/pki"
	"consort/coordinator/state"
	"consort/shared/backupfile"
)

// BackupAtLevel returns the backup of an empty cluster with a feature level. The first release has stored none, which
// is nil.
func BackupAtLevel(t testing.TB, level *command.FeatureLevel) []byte {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("make a backup at the level %v: %v", level, err)
		}
	}

	keyDir := t.TempDir()
	_, err := pki.EnsureHostKey(keyDir)
	must(err)
	_, err = pki.EnsureSecret(keyDir)
	must(err)
	keys, err := pki.ReadLastingKeys(keyDir)
	must(err)

	store, err := state.Open(state.Config{Dir: filepath.Join(t.TempDir(), "state"), Logger: slog.New(slog.DiscardHandler)})
	must(err)
	defer store.Close()
	create := command.New("", &command.CreateCluster{ClusterId: "old", Authority: "https://old.example", Level: level})
	create.TimeUs = time.Now().UnixMicro()
	data, err := command.Encode(create)
	must(err)
	_, err = store.ApplyBatch([]state.Entry{{Index: 1, Term: 1, Data: data}})
	must(err)
	snapshot, err := store.Snapshot()
	must(err)
	defer snapshot.Close()

	var file bytes.Buffer
	w, err := backupfile.NewWriter(&file, backupfile.Header{Cluster: "old", Keys: keys}, snapshot)
	must(err)
	must(w.Finish())
	return file.Bytes()
}
