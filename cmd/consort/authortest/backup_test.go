package authortest

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"filippo.io/age"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/backupstore"
	"consort/shared/filelock"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// backupWorld is a server, and a user who has a token for backups.
type backupWorld struct {
	*world
	nightly user
}

func newBackupWorld(t *testing.T) *backupWorld {
	t.Parallel()
	w := &backupWorld{world: newWorld(t)}
	w.nightly = w.operator
	w.nightly.token = w.operator.ok("token add --name nightly --scope backup")
	return w
}

// addResult completes a job, and returns the address of its result.
func (w *backupWorld) addResult(text string) (job, path string) {
	job, attempt := w.StartTrial()
	attempt.Commit(siteapi.Facts{}, coordtest.MainOutput(text))
	w.WaitPhase(job, "COMPLETED")
	return coordtest.JobID(job), "/rest/trial/" + coordtest.JobID(job) + "/results/answer"
}

func (w *backupWorld) save(path string, more ...string) (s backupstore.Saved) {
	w.T.Helper()
	if err := json.Unmarshal([]byte(w.nightly.ok("cluster backup -o json "+path, more...)), &s); err != nil {
		w.T.Fatal(err)
	}
	return s
}

// restore starts a coordinator from a backup.
func restore(t *testing.T, path, keyFile string, wantMissing int) *coordtest.Node {
	t.Helper()
	keys, err := backupstore.ReadIdentities(keyFile)
	if err != nil {
		t.Fatal(err)
	}
	backup, err := backupstore.Open(path, keys)
	if err != nil {
		t.Fatal(err)
	}
	defer backup.Close()
	dir := filepath.Join(t.TempDir(), "data")
	if s, err := coordinator.Restore(t.Context(), backup, coordinator.Rebuild{Dir: dir, Logger: slog.New(slog.DiscardHandler)}); err != nil || s.Missing != wantMissing {
		t.Fatalf("restore: %+v, %v; want %d missing files", s, err, wantMissing)
	}
	return coordtest.New(t, func(c *coordinator.Config) { c.Dir = dir })
}

func wantResult(t *testing.T, n *coordtest.Node, path, want string) {
	t.Helper()
	if a := n.Do(coordtest.Request{Method: http.MethodGet, Path: path, Token: coordtest.Operator}); a.Text() != want {
		t.Errorf("%s: %d %q; want %q", path, a.Status, a.Text(), want)
	}
}

func newBackupKey(t *testing.T) (public, file string) {
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	return key.Recipient().String(), write(t, filepath.Join(t.TempDir(), "backup.key"), "# a comment\r\n"+key.String()+"\r\n")
}

func savedPath(folder, text string) string {
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte(text)))
	return filepath.Join(folder, "files", sum[:2], sum)
}

func TestTokenForBackups(t *testing.T) {
	w := newBackupWorld(t)
	job, _ := w.addResult("spectrum")
	w.alice.want(1, "only an operator", "token add --name mine --scope backup")
	for _, line := range []string{"job ls", "user list", "token add --name more", "cluster invite", "cluster status"} {
		w.nightly.want(6, "", line)
	}
	w.Want(http.StatusNotFound, w.GetAs(w.nightly.token, "/rest/trial/"+job))
	reader := w.operator
	reader.token = w.operator.ok("token add --name reader --scope read")
	for _, u := range []user{w.alice, reader} {
		u.want(6, "", "cluster backup", filepath.Join(t.TempDir(), "whole"))
		u.want(6, "", "cluster backup --incremental", t.TempDir())
	}
}

func TestIncrementalBackup(t *testing.T) {
	w, folder := newBackupWorld(t), filepath.Join(t.TempDir(), "backups")
	oldJob, oldResult := w.addResult("monday")
	first := w.save(folder, "--incremental")
	files, otherDisk := filepath.Join(folder, "files"), filepath.Join(t.TempDir(), "files")
	if err := errors.Join(os.Rename(files, otherDisk), os.Symlink(otherDisk, files)); err != nil {
		t.Fatal(err)
	}
	_, newResult := w.addResult("tuesday")
	w.operator.ok("job delete --yes", oldJob)
	testenv.WaitFor(t, "a backup without the file of the deleted job", func() bool {
		return w.save(t.TempDir(), "--incremental").Files == first.Files
	})
	second := w.save(folder, "--incremental", "--keep=2")
	if first.NewFiles != first.Files || second.NewFiles != 1 || second.NewBytes != int64(len("tuesday")) || second.Deleted != 0 {
		t.Errorf("%+v, then %+v; want all files, then only the new one", first, second)
	}
	w.nightly.want(0, second.Path+" is intact", "cluster check-backup", folder)
	wantResult(t, restore(t, first.Path, "", 0), oldResult, "monday")

	interrupted := write(t, filepath.Join(folder, "2026-01-01T000000.000Z.files"), "")
	if third := w.save(folder, "--incremental", "--keep=2"); third.NewFiles != 0 || third.Deleted != 1 {
		t.Errorf("%+v; want no new file, and one deleted backup", third)
	}
	for _, gone := range []string{first.Path, savedPath(folder, "monday"), interrupted} {
		if _, err := os.Stat(gone); err == nil {
			t.Errorf("%s is still there", gone)
		}
	}
	wantResult(t, restore(t, folder, "", 0), newResult, "tuesday")
}

func TestDamagedBackups(t *testing.T) {
	w, folder, whole := newBackupWorld(t), t.TempDir(), filepath.Join(t.TempDir(), "whole")
	w.addResult("monday")
	_, result := w.addResult("tuesday")
	w.save(whole)
	saved := w.save(folder, "--incremental")
	for _, path := range []string{whole, saved.Path} {
		w.nightly.want(0, "is intact", "cluster check-backup", path)
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		changed := bytes.Clone(data)
		changed[len(data)/2] ^= 1
		for _, damaged := range []string{string(data[:len(data)/2]), string(changed)} {
			w.nightly.want(1, "incomplete or damaged", "cluster check-backup", write(t, path, damaged))
		}
		write(t, path, string(data))
		if path == saved.Path {
			w.nightly.want(1, ".files", "cluster check-backup", write(t, filepath.Join(t.TempDir(), "moved.backup"), string(data)))
		}
	}

	file := write(t, savedPath(folder, "monday"), "sunday")
	w.nightly.want(1, file+": the file's content has changed", "cluster check-backup", folder)
	wantResult(t, restore(t, folder, "", 1), result, "tuesday")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	w.nightly.want(1, "1 files of", "cluster check-backup", folder)
	if s := w.save(folder, "--incremental"); s.NewFiles != 1 {
		t.Errorf("%+v; want that the lost file is copied again", s)
	}
	w.nightly.want(0, "is intact", "cluster check-backup", saved.Path)
}

func TestEncryptedBackups(t *testing.T) {
	w := newBackupWorld(t)
	_, result := w.addResult("proprietary")
	public, key := newBackupKey(t)
	secondPublic, secondKey := newBackupKey(t)
	_, wrongKey := newBackupKey(t)
	for _, flags := range [][]string{nil, {"--incremental"}} {
		path := filepath.Join(t.TempDir(), "backup")
		w.save(path, append(flags, "--encrypt-to", public, "--encrypt-to", secondPublic)...)
		err := filepath.WalkDir(path, func(name string, _ fs.DirEntry, err error) error {
			data, _ := os.ReadFile(name) // a folder has none
			if bytes.Contains(data, []byte("proprietary")) || bytes.Contains(data, []byte("alice")) {
				t.Errorf("%s can be read without a key", name)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		w.nightly.want(1, "is encrypted; use --identity to give the file", "cluster check-backup", path)
		w.nightly.want(1, "a key that is not in the --identity file", "cluster check-backup --identity", wrongKey, path)
		w.nightly.want(0, "is intact", "cluster check-backup --identity", secondKey, path)
		wantResult(t, restore(t, path, key, 0), result, "proprietary")
	}
}

func TestFolderOfBackupsIsProtected(t *testing.T) {
	w, plain, encrypted := newBackupWorld(t), t.TempDir(), t.TempDir()
	public, _ := newBackupKey(t)
	w.save(plain, "--incremental")
	w.save(encrypted, "--incremental", "--encrypt-to", public)
	const save = "cluster backup --incremental"
	w.nightly.want(1, "are not encrypted", save, plain, "--encrypt-to", public)
	w.nightly.want(1, "are encrypted to "+public, save, encrypted)
	w.nightly.want(1, "contains other files", save, filepath.Dir(write(t, filepath.Join(t.TempDir(), "thesis.tex"), "")))
	w.nightly.want(2, "age public key", save, plain, "--encrypt-to", "backup.key")
	const classic = "age1wcqjykv90raejjcrtud0ss29thektgq3yg76tcql0ykkg2m2xcmqucyg70"
	w.nightly.want(2, "post-quantum", save, t.TempDir(), "--encrypt-to", public, "--encrypt-to", classic)
	w.nightly.want(2, "needs --incremental", "cluster backup --keep 3", filepath.Join(plain, "whole"))
	newWorld(t).operator.want(1, "another cluster", save, plain)

	lock, err := os.Open(filepath.Join(plain, "lock"))
	if err != nil || !filelock.Try(lock) {
		t.Fatalf("cannot lock the folder: %v", err)
	}
	defer lock.Close()
	w.nightly.want(1, "another backup is being saved", save, plain)
}
