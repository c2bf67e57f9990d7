package stay

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/staging"
	"consort/shared/siteapi"
)

const job = "j01mazfvhp6jz5dxggyswxfmxj6"

func refOf(output string) siteapi.StayRef { return siteapi.StayRef{Job: job, Epoch: 1, Output: output} }

func mustOpen(t *testing.T, work string) *Store {
	t.Helper()
	s, err := Open(work, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// output writes a file of an attempt in a work folder.
func output(t *testing.T, work, name, text string) File {
	t.Helper()
	dir := filepath.Join(work, job+"-1")
	f := File{Folder: dir, Path: filepath.Join(dir, name), Size: int64(len(text))}
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(f.Path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	return f
}

func read(t *testing.T, s *Store, sum string) (string, error) {
	var text strings.Builder
	err := s.Use(sum, func(f *os.File) error { return staging.CopyVerified(t.Context(), &text, f, sum) })
	return text.String(), err
}

func TestFilesOutliveTheirAttemptAndTheAgent(t *testing.T) {
	work := t.TempDir()
	linked, copied := output(t, work, "a", "linked"), output(t, t.TempDir(), "b", "copied")
	files := []File{linked, copied, linked, output(t, work, "empty", "")}
	hashes, err := mustOpen(t, work).Keep(t.Context(), refOf("cube"), files, Room{100, 60})
	if err := errors.Join(err, os.RemoveAll(linked.Folder), os.RemoveAll(copied.Folder)); err != nil {
		t.Fatal(err)
	}

	s := mustOpen(t, work)
	for i, want := range []string{"linked", "copied", "linked", ""} {
		if got, err := read(t, s, hashes[i]); got != want || err != nil {
			t.Errorf("file %d: %q, %v; want %q", i, got, err, want)
		}
	}
	if again, err := s.Keep(t.Context(), refOf("cube"), files, Room{}); err != nil || again[1] != hashes[1] {
		t.Errorf("a repeated call gave %q, %v; want %q", again, err, hashes)
	}
}

func TestRoomIsShared(t *testing.T) {
	work := t.TempDir()
	s, files, room := mustOpen(t, work), []File{output(t, work, "a", "123456")}, Room{10, 60}
	if _, err := s.Keep(t.Context(), refOf("first"), files, room); err != nil {
		t.Fatal(err)
	}
	s = mustOpen(t, work)
	if _, err := s.Keep(t.Context(), refOf("second"), files, room); err == nil || !strings.Contains(err.Error(), "only 4") {
		t.Errorf("got %v, want room for only 4 bytes", err)
	}
	if err := s.remove(refOf("first")); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Keep(t.Context(), refOf("second"), files, room); err != nil {
		t.Errorf("after the removal of the first result: %v", err)
	}
}

func TestDeletedFolderTakesNoRoom(t *testing.T) {
	work := t.TempDir()
	s, files, room := mustOpen(t, work), []File{output(t, work, "a", "123456")}, Room{10, 60}
	_, err := s.Keep(t.Context(), refOf("first"), files, room)
	if err := errors.Join(err, os.RemoveAll(s.folderOf(refOf("first")))); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Keep(t.Context(), refOf("second"), files, room); err != nil {
		t.Errorf("after the first result was deleted by hand: %v", err)
	}
	if _, err := s.Keep(t.Context(), refOf("third"), files, room); err == nil {
		t.Error("the second result takes no room")
	}
}

func TestFailedKeepLeavesNothing(t *testing.T) {
	work := t.TempDir()
	s, grown, link := mustOpen(t, work), output(t, work, "grown", "123"), output(t, work, "link", "")
	grown.Size--
	if err := errors.Join(os.Remove(link.Path), os.Symlink(output(t, t.TempDir(), "key", "").Path, link.Path)); err != nil {
		t.Fatal(err)
	}
	for _, f := range []File{grown, link} {
		_, err := s.Keep(t.Context(), refOf("cube"), []File{output(t, work, "good", "1"), f}, Room{100, 60})
		if left, _ := os.ReadDir(filepath.Join(work, folderName)); err == nil || len(left)+len(s.results) > 0 {
			t.Errorf("%s: error %v, left %v; want an error and nothing left", f.Path, err, left)
		}
	}
}

func TestChangedFileStaysDamaged(t *testing.T) {
	work := t.TempDir()
	s, f := mustOpen(t, work), output(t, work, "a", "right")
	hashes, err := s.Keep(t.Context(), refOf("cube"), []File{f}, Room{100, 60})
	if err := errors.Join(err, os.WriteFile(f.Path, []byte("wrong"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := read(t, s, hashes[0]); !errors.Is(err, staging.ErrNotCached) {
		t.Errorf("got %v, want %v", err, staging.ErrNotCached)
	}
	for _, s := range []*Store{s, mustOpen(t, work)} {
		if all := s.list(); s.Has(hashes[0]) || len(all) != 1 || !all[0].Damaged {
			t.Errorf("the store lists %+v, want one damaged result", all)
		}
	}
}

func TestLossIsNoticedAndLogged(t *testing.T) {
	for name, c := range map[string]struct {
		harm  func(path string) error
		cause string
		bytes int64
	}{
		"purged":     {os.Remove, "no such file", 0},
		"unreadable": {func(path string) error { return os.Chmod(path, 0) }, "permission denied", 5},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "unreadable" && os.Geteuid() == 0 {
				t.Skip("root reads every file")
			}
			var log strings.Builder
			work, ref := t.TempDir(), refOf("cube")
			s := mustOpen(t, work)
			s.logger = slog.New(slog.NewTextHandler(&log, nil))
			hashes, err := s.Keep(t.Context(), ref, []File{output(t, work, "a", "right")}, Room{100, 60})
			if err != nil {
				t.Fatal(err)
			}
			if err := c.harm(filepath.Join(s.folderOf(ref), hashes[0])); err != nil {
				t.Fatal(err)
			}

			s.recheck(ref)
			if all, lost, bytes := s.Usage(); all != 1 || lost != 1 || bytes != c.bytes {
				t.Errorf("%d results, %d lost, %d bytes; want one lost result of %d bytes", all, lost, bytes, c.bytes)
			}
			err = s.remove(ref)
			if text := log.String(); err != nil || !strings.Contains(text, c.cause) || !strings.Contains(text, "deleted") {
				t.Errorf("%v; want %q and the deletion in the log:\n%s", err, c.cause, text)
			}
		})
	}
}
