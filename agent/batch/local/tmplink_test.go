package local

import (
	"os"
	"path/filepath"
	"testing"

	"consort/agent/batch"
)

func TestTmpLinkIsOnlyTheJobs(t *testing.T) {
	spec := batch.Spec{TmpDir: filepath.Join(t.TempDir(), "tmp")}
	link := tmpLink(spec)
	t.Cleanup(func() { os.Remove(link) })
	env := makeTmpLink(spec, nil)
	if target, err := os.Readlink(link); len(env) != 1 || target != filepath.Dir(spec.TmpDir) {
		t.Fatalf("got %q and a link to %q, %v; want the variable and a link to the job's folder", env, target, err)
	}
	if removeTmpLink(spec); !isMissing(link) {
		t.Fatal("the link has stayed after the job")
	}

	if err := os.Symlink("/", link); err != nil {
		t.Fatal(err)
	}
	if env := makeTmpLink(spec, nil); env != nil {
		t.Errorf("got %q for a name that is taken, want no variable", env)
	}
	if removeTmpLink(spec); isMissing(link) {
		t.Error("a link to another folder was removed")
	}
}
