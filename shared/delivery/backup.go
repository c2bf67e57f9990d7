package delivery

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"consort/shared/fileaccess"
	"consort/shared/script"
)

// BackupDir returns the directory for everything that this delivery replaces or removes.
func (d *Delivery) BackupDir() string { return filepath.Join(d.backupBase(), ReplacedDir, d.Job) }

// backupBase is the directory that BackupDir mirrors. The directory of a row has only the files of its job.
func (d *Delivery) backupBase() string {
	if d.Row != nil {
		return filepath.Dir(d.Dir)
	}
	return d.Dir
}

// backUp moves the local version of a unit from a place to the backup. A database moves before its journals.
func (r *run) backUp(a Action, place string) error {
	suffixes := []string{""}
	if a.Kind == Database {
		suffixes = slices.DeleteFunc(withJournals(""), func(suffix string) bool { return IsGone(place + suffix) })
	}
	if len(suffixes) == 0 || r.hasChanged(a) {
		return errOvertaken
	}
	to, err := r.backupPath(a.Path, suffixes)
	if err != nil {
		return fmt.Errorf("keep the previous version: %w", err)
	}

	for _, suffix := range suffixes {
		if err := moveTree(place+suffix, to+suffix); err != nil {
			return fmt.Errorf("keep the previous version: %w", err)
		}
		if a.Outcome != Superseded {
			r.tell(a.Outcome, to+suffix)
		}
	}
	r.report.Gone = append(r.report.Gone, a.Extra...)
	for _, p := range a.Extra { // a program would read fill values instead of such a chunk
		if a.Outcome == BackedUp && a.Kind.IsDir() && !r.IsPlain && r.given(p).SHA256 == "" && !isIncidental(p) {
			r.tell(MovedAway, to+filepath.FromSlash(p[len(a.Path):]))
		}
	}
	if a.Outcome != Superseded {
		return nil
	}

	sums := map[string]string{}
	for _, p := range slices.Concat(a.Changed, a.Extra) {
		sums[p[len(a.Path):]] = r.given(p).SHA256
	}
	for _, p := range a.Same {
		sums[p[len(a.Path):]] = r.result[p].SHA256
	}
	r.report.Routine[a.Path] = Backup{to, digest(sums)}
	return nil
}

// hasChanged reports whether another program has written a file of a unit since the last look.
func (r *run) hasChanged(a Action) bool {
	return slices.ContainsFunc(slices.Concat(a.Same, a.Changed, a.Extra), func(p string) bool {
		seen := r.known[p]
		return seen != nil && seen.sha256 != "" && r.look(p) != seen
	})
}

// backupRoot returns the directory that BackupDir has for a delivery of the job, counted from 1.
func (r *run) backupRoot(repeat int) string {
	if repeat == 1 {
		return r.BackupDir()
	}
	return filepath.Join(r.BackupDir(), "repeat-"+strconv.Itoa(repeat))
}

// backupPath returns a free path for a unit, and creates its directories. It uses the job's latest directory, so that
// an interrupted backup is continued. If that has another version of the unit, the next directory begins.
func (r *run) backupPath(p string, suffixes []string) (string, error) {
	below, err := filepath.Rel(r.backupBase(), r.local(p))
	if err != nil {
		return "", err
	}
	names := strings.Split(below, string(filepath.Separator))
	mirrored := slices.Clone(names)
	for i := 0; names[i] == ".."; i++ {
		mirrored[i] = script.OutsideDir
	}
	if suffixes[0] == "" || !r.isResumed { // a database must not get the journals of another version
		suffixes = withJournals("")
	}

	isTaken := func(suffix string) bool {
		return !IsGone(filepath.Join(r.backupRoot(r.repeat), filepath.Join(mirrored...)) + suffix)
	}
	for isDir(r.backupRoot(r.repeat+1)) || isDir(r.backupRoot(r.repeat)) && slices.ContainsFunc(suffixes, isTaken) {
		r.repeat++
	}

	to, original := r.backupRoot(r.repeat), r.backupBase()
	if err := os.MkdirAll(to, 0o777); err != nil {
		return "", err
	}
	if WithoutLinks(r.local(p)) != filepath.Join(WithoutLinks(original), below) {
		_ = os.Chmod(to, 0o700) // a link can lead into a private directory
	}
	IgnoreBackups(r.backupBase())
	for i, name := range names[:len(names)-1] {
		to, original = filepath.Join(to, mirrored[i]), filepath.Join(original, name)
		if err := mirrorDir(original, to); err != nil {
			return "", err
		}
	}
	return filepath.Join(to, path.Base(p)), nil
}

// IgnoreBackups makes git ignore the ReplacedDir of a directory, if there is one.
func IgnoreBackups(dir string) {
	if ignore := filepath.Join(dir, ReplacedDir, ".gitignore"); IsGone(ignore) {
		_ = os.WriteFile(ignore, []byte("*\n"), 0o666) // without it, git only lists more files
	}
}

// mirrorDir creates a directory of the backup that is as private as the original one.
func mirrorDir(original, mirror string) error {
	info, err := os.Stat(original)
	if err != nil || isRealDir(mirror) {
		return err
	}
	defer fileaccess.Copy(original, info, mirror)
	return os.Mkdir(mirror, 0o700)
}

// Backup is a routine backup: an earlier job wrote what differs from the new version, and a completed job has received
// and replaced it. The client stores it as JSON.
type Backup struct {
	Path   string `json:"path"`   // absolute
	Digest string `json:"digest"` // of the names and the contents of its files
}

// digest takes the SHA-256 of files by what follows the path of their unit. It leaves out directories.
func digest(sums map[string]string) string {
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		if sums[name] != "" && !isIncidental(name) {
			fmt.Fprintf(sum, "%q %s\n", name, sums[name])
		}
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// RemoveIfUnchanged removes a backup, unless somebody has changed, added or removed one of its files.
func (b Backup) RemoveIfUnchanged(ctx context.Context) error {
	top, _, isBackup := strings.Cut(b.Path, string(filepath.Separator)+ReplacedDir+string(filepath.Separator))
	sums := map[string]string{}
	for _, root := range withJournals(b.Path) {
		_ = filepath.WalkDir(root, func(local string, e fs.DirEntry, err error) error { // an error changes the digest
			name := filepath.ToSlash(local[len(b.Path):])
			switch {
			case errors.Is(err, fs.ErrNotExist), err == nil && e.IsDir():
			case err == nil && e.Type().IsRegular():
				sums[name] = cmp.Or(Hash(ctx, local), "unreadable")
			default:
				sums[name] = "no file"
			}
			return nil
		})
	}
	if !isBackup || digest(sums) != b.Digest {
		return nil
	}

	for _, root := range withJournals(b.Path) {
		if err := os.RemoveAll(root); err != nil {
			return err
		}
	}
	dir := filepath.Dir(b.Path)
	for dir != filepath.Join(top, ReplacedDir) && os.Remove(dir) == nil { // only an empty directory goes
		dir = filepath.Dir(dir)
	}
	return nil
}
