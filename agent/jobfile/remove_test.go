package jobfile

import (
	"errors"
	"os"
	"testing"
)

func TestUnlockFollowsNoLink(t *testing.T) {
	dir, victim := t.TempDir(), t.TempDir()
	work, err := os.OpenRoot(dir)
	if err := errors.Join(err, os.Chmod(victim, 0o500), os.Mkdir(dir+"/job", 0o700), os.Symlink(victim, dir+"/job/work")); err != nil {
		t.Fatal(err)
	}
	defer work.Close()
	err = unlock(work, "job")
	if info, _ := os.Stat(victim); err != nil || info.Mode().Perm() != 0o500 {
		t.Errorf("the folder behind a link has the mode %v (%v), want it unchanged", info.Mode(), err)
	}
}
