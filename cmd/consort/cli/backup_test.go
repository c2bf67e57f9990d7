package cli

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/backupfile"
	"consort/shared/userapi"
)

func TestFailedBackups(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		finished bool
		want     string
		files    int
	}{{false, "nothing was saved", 0}, {true, "is saved, but without 1 files", 1}, {true, "choose another name", 1}} {
		server := httptest.NewServer(withVersion(func(to http.ResponseWriter, _ *http.Request) {
			if w, err := backupfile.NewWriter(to, backupfile.Header{}, strings.NewReader("state")); err == nil && c.finished {
				w.CountMissing()
				_ = w.Finish()
			}
		}))
		client, err := userapi.New(userapi.Config{Server: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		_, err = new(App).saveBackup(t.Context(), client, filepath.Join(dir, "backup"), backupFlags{})
		if left, _ := os.ReadDir(dir); err == nil || !strings.Contains(err.Error(), c.want) || len(left) != c.files {
			t.Errorf("%v, with the files %v; want %q", err, left, c.want)
		}
		client.Close()
		server.Close()
	}
}
