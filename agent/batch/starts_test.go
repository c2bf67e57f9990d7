package batch

import (
	"os"
	"path/filepath"
	"testing"
)

func TestKilledWrapperHasStarted(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, StartedFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var s starts
	for range maxFailedStarts {
		s.note(evidence{trusted: true}, Unknown, dir)
	}
	if p := s.problem(); p != "" {
		t.Errorf("codes that have killed their wrappers close the site: %s", p)
	}
}
