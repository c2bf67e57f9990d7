package upload

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/jobdir"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(testenv.Main(m)) }

// TestReplacedManifest: the agent reads no more of the manifest than it has written.
func TestReplacedManifest(t *testing.T) {
	dir, sealed := jobtest.New(t).Dir, Sealed{ManifestSize: 2}
	jobtest.Write(t, dir.OwnFile(jobdir.ManifestFile), "[]")
	if _, err := sealed.Read(dir); err != nil {
		t.Error(err)
	}
	jobtest.Write(t, dir.OwnFile(jobdir.ManifestFile), "["+strings.Repeat(" ", 1000)+"]")
	if _, err := sealed.Read(dir); err == nil {
		t.Error("all of a longer file was read")
	}
}

// TestReplacedFolders: a code has replaced directories with links to others of the site. Nothing there is read.
func TestReplacedFolders(t *testing.T) {
	for _, replaced := range [][]string{{"."}, {"work", "meta", "own"}} {
		u, victim := &Uploader{Job: jobtest.New(t)}, jobtest.New(t).Dir
		for _, name := range []string{"work/answer.txt", "work/" + siteapi.ProvenanceFile, "meta/stdout", "meta/stderr", "own/manifest.json"} {
			jobtest.Write(t, filepath.Join(string(victim), name), "[  ]")
		}
		for _, name := range replaced {
			dir := filepath.Join(string(u.Dir), name)
			if err := errors.Join(os.RemoveAll(dir), os.Symlink(filepath.Join(string(victim), name), dir)); err != nil {
				t.Fatal(err)
			}
		}

		if hash, err := hashFile(t.Context(), u.Dir, filepath.Join(u.Dir.Work(), "answer.txt")); err == nil {
			t.Errorf("%s: a file of the other folder was read: %s", replaced, hash)
		}
		for _, k := range u.logFiles(u.Dir.Work()) {
			if _, err := openPart(u.Dir, k.path, 4, logPart{head: 4}); err == nil {
				t.Errorf("%s: %s was read", replaced, k.name)
			}
		}
		if _, err := (Sealed{ManifestSize: 4}).Read(u.Dir); err == nil {
			t.Errorf("%s: the manifest was read", replaced)
		}
	}
}
