package workspace

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"consort/agent/attempt/job/jobtest"
	"consort/shared/testenv"
)

// Without their times, unchanged inputs would come back as outputs.
func TestInputsAreDatedOnFUSE(t *testing.T) {
	dir := testenv.MountFUSE(t, t.TempDir())
	jobtest.Write(t, filepath.Join(dir, "input"), "data")
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()

	want := time.Unix(1e9, 0)
	if err := dateTree(root, ".", func(string) time.Time { return want }); err != nil {
		t.Fatal(err)
	}
	if info, err := root.Stat("input"); err != nil || !info.ModTime().Equal(want) {
		t.Errorf("the input is %+v (%v), want the modification time %v", info, err, want)
	}
}
