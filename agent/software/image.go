package software

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/singleflight"
	"golang.org/x/sys/unix"

	"consort/agent/policy"
)

const notABundle = `the image must be a directory created by "umoci unpack": %w`

// bundleDigests returns the digests that umoci has recorded: from an index, if there is one, to the manifest.
func bundleDigests(dir string) (digests []string, err error) {
	var origin struct {
		From struct {
			Walk []struct{ Digest string } `json:"descriptor_walk"`
		} `json:"from_descriptor_path"`
	}
	if err := readJSON(filepath.Join(dir, "umoci.json"), &origin); err != nil {
		return nil, fmt.Errorf(notABundle, err)
	}
	for _, step := range origin.From.Walk {
		digests = append(digests, step.Digest)
	}
	if len(digests) == 0 {
		return nil, fmt.Errorf(notABundle, errors.New("umoci.json has no digest"))
	}
	return digests, nil
}

// readBundle checks the folder that "umoci unpack" has made, and returns the variables of its image.
func readBundle(c policy.Software) ([]string, error) {
	digests, err := bundleDigests(c.From)
	if err != nil {
		return nil, err
	}
	var config struct{ Process struct{ Env []string } }
	if err := readJSON(filepath.Join(c.From, "config.json"), &config); err != nil {
		return nil, fmt.Errorf(notABundle, err)
	}

	if !slices.Contains(digests, c.Image) {
		return nil, notPinned(c, strings.Join(digests, " or "))
	}
	isUnusable := func(v string) bool { // a shell cannot set it
		name, _, _ := strings.Cut(v, "=")
		return !policy.MaySet(name)
	}
	return slices.DeleteFunc(config.Process.Env, isUnusable), checkMountPoints(c)
}

// recheck returns a command that starts its last arguments only if the image is still the pinned one, because a job can
// wait for days in the batch queue. The shell command isPinned gets the image as $1, its digest as $2, and stamp as $3.
func recheck(c policy.Software, isPinned, stamp string) []string {
	const rest = ` || { echo "the image $1 on $(command -p uname -n) is missing or was replaced" >&2; exit 126; }
shift 3; exec "$@"`
	return []string{"/bin/sh", "-c", isPinned + rest, "consort", c.From, c.Image, stamp}
}

func recheckBundle(c policy.Software) []string {
	return recheck(c, `command -p grep -qF "\"$2\"" "$1/umoci.json"`, "")
}

// recheckFile reads the file only if its size or time differ from those of the file that the agent has read.
func recheckFile(c policy.Software, read *unix.Stat_t) []string {
	const isPinned = `[ "$(command -p stat -Lc '%s %Y' "$1")" = "$3" ] ||
	[ "$(command -p sha256sum <"$1")" = "${2#*:}  -" ]`
	return recheck(c, isPinned, fmt.Sprint(read.Size, read.Mtim.Sec))
}

// recheckFolder notices only that the folder was replaced, or that its own entries have changed.
func recheckFolder(c policy.Software, read *unix.Stat_t) []string {
	return recheck(c, `[ "$(command -p stat -Lc %Y "$1")" = "$3" ]`, fmt.Sprint(read.Mtim.Sec))
}

func notPinned(c policy.Software, digest string) error {
	return fmt.Errorf("the image %s has the digest %s, but the policy pins %s", c.From, digest, c.Image)
}

func checkMountPoints(c policy.Software) error {
	var missing []string
	for _, dir := range append([]string{innerDir, "/dev", "/proc", "/sys", "/tmp"}, c.Bind...) {
		path := filepath.Join(c.From, "rootfs", dir)
		if _, err := os.Lstat(path); err != nil {
			missing = append(missing, path)
		}
	}
	if len(missing) > 0 {
		return errors.New("mount points are missing in the image; the site's administrator must run: mkdir -p " +
			strings.Join(missing, " "))
	}
	return nil
}

// An image has gigabytes, so each version of it is read once.
var (
	hashing      singleflight.Group
	knownDigests sync.Map // of knownDigest
)

type knownDigest struct {
	path, digest string
	stamp        [sha256.Size]byte // of a folder, before it was read; see look
}

// checkImageFiles compares the digest of an image of Apptainer with the pinned one. It returns the check for the
// compute node.
func checkImageFiles(ctx context.Context, c policy.Software) ([]string, error) {
	digest, info, err := digestOf(ctx, c.From)
	switch {
	case err != nil:
		return nil, err
	case digest != c.Image:
		return nil, notPinned(c, digest)
	case isFolder(info):
		return recheckFolder(c, info), nil
	}
	return recheckFile(c, info), nil
}

func isFolder(info *unix.Stat_t) bool { return info.Mode&unix.S_IFMT == unix.S_IFDIR }

// digestOf returns the digest of a file or folder, and its state before it was read.
func digestOf(ctx context.Context, path string) (string, *unix.Stat_t, error) {
	info := new(unix.Stat_t)
	if err := unix.Stat(path, info); err != nil {
		return "", nil, fmt.Errorf("the image %s: %w", path, err)
	}
	version := fmt.Sprint(path, " ", info.Ino, info.Size, info.Ctim)
	if known, ok := knownDigests.Load(version); ok {
		return known.(knownDigest).digest, info, nil
	}

	result := hashing.DoChan(version, func() (any, error) {
		write, known := writeFile, knownDigest{path: path}
		if isFolder(info) {
			before, _ := lookAt(path) // writeFolder meets the same error
			write, known.stamp = writeFolder, before.stamp
		}
		h := sha256.New()
		if err := write(h, path); err != nil {
			return "", fmt.Errorf("read the image %s: %w", path, err)
		}
		known.digest = fmt.Sprintf("sha256:%x", h.Sum(nil))
		knownDigests.Store(version, known)
		return known.digest, nil
	})
	select {
	case r := <-result:
		return r.Val.(string), info, r.Err
	case <-ctx.Done():
		return "", nil, context.Cause(ctx)
	}
}

func writeFile(w io.Writer, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(w, f)
	return err
}

// writeFolder writes the names, kinds and contents of all that is in a folder. Policies store the digest of this, so
// the format must never change. Times and owners are left out, so that a copy has the same digest. If every account may
// read the folder, private files such as /etc/shadow count only by their names, so that every account gets one result.
func writeFolder(w io.Writer, dir string) error {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	isPublicImage := false
	return filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if info == nil {
			return err
		}
		isPublic := info.Mode()&0o004 != 0 && (!info.IsDir() || info.Mode()&0o001 != 0)
		isPublicImage = isPublicImage || path == dir && isPublic
		fmt.Fprintf(w, "%s\x00", strings.TrimPrefix(path, dir))
		if isPublic || !isPublicImage {
			return errors.Join(err, writeEntry(w, path, info))
		}
		fmt.Fprint(w, "private\x00")
		if info.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
}

func writeEntry(w io.Writer, path string, info fs.FileInfo) error {
	switch mode := info.Mode(); {
	case mode.IsRegular():
		fmt.Fprintf(w, "file %t %d\x00", mode&0o100 != 0, info.Size())
		return writeFile(w, path)
	case mode&fs.ModeSymlink != 0:
		target, err := os.Readlink(path)
		fmt.Fprintf(w, "link %s\x00", target)
		return err
	case mode.IsDir():
		fmt.Fprint(w, "folder\x00")
	default:
		fmt.Fprint(w, "special\x00")
	}
	return nil
}
