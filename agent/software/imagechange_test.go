package software

import (
	"errors"
	"os"
	"testing"
	"time"

	"consort/agent/policy"
)

func TestChangeDeepInImage(t *testing.T) {
	s := policy.Software{From: t.TempDir()}
	file := s.From + "/usr/lib/fit.so"
	write(t, file, "old")
	if err := errors.Join(os.Chmod(s.From, 0o700), Pin(t.Context(), &s)); err != nil {
		t.Fatal(err)
	}
	image := Setup{container: s}.Image()

	if err := os.Chtimes(file, time.Time{}, time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if err := image.CheckUnchanged(t.Context()); err != nil {
		t.Errorf("after a change of a time: %v, want no difference", err)
	}

	write(t, file, "new")
	if image.CheckUnchanged(t.Context()) == nil {
		t.Error("after a change of a content: no error")
	}
	if _, err := checkImageFiles(t.Context(), s); err == nil {
		t.Error("the next job accepts the changed image, want a refusal")
	}
}

func TestChangeInBundle(t *testing.T) {
	image := Image{Container: policy.Charliecloud, Path: t.TempDir()}
	file := image.Path + "/rootfs/usr/lib/fit.so"
	write(t, file, "old")
	write(t, image.Path+"/umoci.json", "{}")
	if err := image.CheckUnchanged(t.Context()); err != nil {
		t.Errorf("as unpacked: %v, want no difference", err)
	}

	if err := os.Chtimes(file, time.Time{}, time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if image.CheckUnchanged(t.Context()) == nil {
		t.Error("with a file that was written later: no error")
	}
}
