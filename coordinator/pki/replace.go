package pki

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/atomicfile"
	"consort/shared/siteapi"
)

// These files exist only after ReplaceKeys.
const (
	formerSecretsFile  = "former.keys"
	hostKeyChangesFile = "host_key_changes"
)

var optionalFiles = []string{formerSecretsFile, hostKeyChangesFile}

// ReplaceKeys replaces the SSH host key and the cluster's secret. It can be repeated after a crash.
func ReplaceKeys(dir string) error {
	if err := errors.Join(replaceHostKey(dir), replaceSecret(dir)); err != nil {
		return fmt.Errorf("replace the keys of the cluster: %w", err)
	}
	return nil
}

// replaceHostKey makes the next key in a folder of its own, where a repetition finds it: agents follow only the first
// change of a key.
func replaceHostKey(dir string) error {
	const name = "ssh_host_ed25519_key"
	draft := filepath.Join(dir, "next")
	old, err := EnsureHostKey(dir)
	if err != nil {
		return err
	}
	next, err := EnsureHostKey(draft)
	if err != nil {
		return err
	}
	line, err := siteapi.SignHostKeyChange(old, next.PublicKey())
	if err != nil {
		return err
	}
	if err := errors.Join(atomicfile.SyncDir(dir), addOnce(dir, hostKeyChangesFile, line)); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(draft, name), filepath.Join(dir, name)); err != nil {
		return err
	}
	_, err = EnsureHostKey(dir) // writes the public key
	return errors.Join(err, os.RemoveAll(draft), atomicfile.SyncDir(dir))
}

func replaceSecret(dir string) error {
	old, err := EnsureSecret(dir)
	if err != nil {
		return err
	}
	if err := addOnce(dir, formerSecretsFile, string(old)); err != nil {
		return err
	}
	next := make([]byte, secretSize)
	rand.Read(next) // never fails
	return atomicfile.Write(filepath.Join(dir, "cluster.key"), next, 0o600)
}

// addOnce appends to an optional file, unless that ends with the same bytes.
func addOnce(dir, name, text string) error {
	before, err := readOptional(dir, name)
	if err != nil || strings.HasSuffix(string(before), text) {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, name), append(before, text...), 0o600)
}

func readOptional(dir, name string) ([]byte, error) {
	data, err := os.ReadFile(filepath.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// Former is what remains of replaced keys.
type Former struct {
	// Secrets only decrypt what was stored before their replacement.
	Secrets []Secret
	// HostKeyChanges let agents accept the current host key; see siteapi.FollowHostKey.
	HostKeyChanges string
}

// ReadFormer reads what remains of the keys that were replaced in dir.
func ReadFormer(dir string) (f Former, err error) {
	secrets, err := readOptional(dir, formerSecretsFile)
	if err != nil {
		return f, err
	}
	if len(secrets)%secretSize != 0 {
		return f, fmt.Errorf("%s: %w", filepath.Join(dir, formerSecretsFile), ErrCorrupt)
	}
	for secret := range slices.Chunk(secrets, secretSize) {
		f.Secrets = append(f.Secrets, secret)
	}
	changes, err := readOptional(dir, hostKeyChangesFile)
	f.HostKeyChanges = string(changes)
	return f, err
}

// Keys derives the keys for one purpose from the former secrets.
func (f Former) Keys(purpose string) (keys [][]byte) {
	for _, s := range f.Secrets {
		keys = append(keys, s.Key(purpose))
	}
	return keys
}
