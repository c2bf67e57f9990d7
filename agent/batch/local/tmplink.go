package local

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"consort/agent/batch"
	"consort/agent/jobfile"
)

// tmpLink returns the path of a job's link for batch.TmpLinkVariable, as the job sees it. It depends only on the job,
// so that the next agent can remove the link.
func tmpLink(spec batch.Spec) string {
	sum := sha256.Sum256([]byte(spec.TmpDir))
	return fmt.Sprintf("/tmp/.consort-%x", sum[:8])
}

// makeTmpLink makes the link, and returns the variable with its path. Without it, the wrapper makes its own.
func makeTmpLink(spec batch.Spec, box *Sandbox) []string {
	link, folder := tmpLink(spec), filepath.Dir(spec.TmpDir)
	var err error
	switch {
	case spec.TmpDir == "":
		return nil
	case box != nil && box.tmp != "": // the job's /tmp is its TmpDir
		err = jobfile.Link(folder, filepath.Join(spec.TmpDir, filepath.Base(link)), folder)
	default:
		err = os.Symlink(folder, link)
	}
	if err != nil {
		return nil
	}
	return []string{batch.TmpLinkVariable + "=" + link}
}

// removeTmpLink removes the link of a job that has ended. One in the job's own /tmp disappears with its folder.
func removeTmpLink(spec batch.Spec) {
	if target, err := os.Readlink(tmpLink(spec)); err == nil && target == filepath.Dir(spec.TmpDir) {
		_ = os.Remove(tmpLink(spec)) // a link that stays does no harm
	}
}
