package software

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/singleflight"
	"golang.org/x/sys/unix"

	"consort/agent/policy"
)

// readBundle checks the folder that "umoci unpack" has made, and returns the variables of its image.
func readBundle(c policy.Software) ([]string, error) {
	var origin struct {
		From struct {
			Walk []struct{ Digest string } `json:"descriptor_walk"` // from an index, if there is one, to the manifest
		} `json:"from_descriptor_path"`
	}
	var config struct{ Process struct{ Env []string } }
	err := readJSON(filepath.Join(c.From, "umoci.json"), &origin)
	if err == nil {
		err = readJSON(filepath.Join(c.From, "config.json"), &config)
	}
	if err != nil {
		return nil, fmt.Errorf(`the image must be a folder from "umoci unpack": %w`, err)
	}

	var digests []string
	for _, step := range origin.From.Walk {
		digests = append(digests, step.Digest)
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
		return errors.New("the image lacks folders to mount on; the site must run: mkdir -p " + strings.Join(missing, " "))
	}
	return nil
}

// An image file has gigabytes, so each version of it is read once.
var (
	hashing     singleflight.Group
	fileDigests sync.Map
)

// checkImageFile compares the SHA-256 of a file with the pinned digest. It returns the check for the compute node.
func checkImageFile(ctx context.Context, c policy.Software) ([]string, error) {
	var info unix.Stat_t
	if err := unix.Stat(c.From, &info); err != nil {
		return nil, fmt.Errorf("the image %s: %w", c.From, err)
	}
	version := fmt.Sprint(c.From, " ", info.Ino, info.Size, info.Ctim)
	select {
	case r := <-hashing.DoChan(version, func() (any, error) { return fileDigest(c.From, version) }):
		if r.Err == nil && r.Val != c.Image {
			return nil, notPinned(c, r.Val.(string))
		}
		return recheckFile(c, &info), r.Err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func fileDigest(path, version string) (string, error) {
	if known, ok := fileDigests.Load(version); ok {
		return known.(string), nil
	}
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return "", err
	}
	digest := fmt.Sprintf("sha256:%x", h.Sum(nil))
	fileDigests.Store(version, digest)
	return digest, nil
}
