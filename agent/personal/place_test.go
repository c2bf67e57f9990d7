package personal

import (
	"errors"
	"os"
	"strings"
	"testing"

	"consort/shared/testenv"
)

func TestLargeFolderOfAnotherUserStaysEmpty(t *testing.T) {
	testenv.NeedRoot(t, "to give a folder to another user")
	const nobody = 65534
	f := Folder(t.TempDir())
	large := t.TempDir()
	if err := errors.Join(os.Chmod(large, 0o777), os.Chown(large, nobody, nobody), f.set(largeFile, large)); err != nil {
		t.Fatal(err)
	}

	if err := f.provideLarge(); err == nil || !strings.Contains(err.Error(), "belongs to another user") {
		t.Errorf("provideLarge returned %v, want a refusal of the other user's folder", err)
	}
	if created, err := os.ReadDir(large); err != nil || len(created) > 0 {
		t.Errorf("the other user's folder has %v (%v), want nothing", created, err)
	}
}
