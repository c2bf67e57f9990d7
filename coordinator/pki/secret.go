package pki

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"consort/shared/atomicfile"
)

// Secret is random data that only the nodes of a cluster have. No log, snapshot or state contains it.
type Secret []byte

const secretSize = 32

// EnsureSecret loads the cluster's secret from cluster.key in dir, or creates it. Only ReplaceKeys replaces it:
// the values of secret parameters cannot be decrypted without it.
func EnsureSecret(dir string) (Secret, error) {
	path := filepath.Join(dir, "cluster.key")
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		data = make([]byte, secretSize)
		rand.Read(data) // never fails
		err = atomicfile.Create(path, data, 0o600)
	}
	if err != nil {
		return nil, fmt.Errorf("load the cluster's key: %w", err)
	}
	if len(data) != secretSize {
		return nil, fmt.Errorf("the key file %s has %d bytes instead of %d: %w", path, len(data), secretSize, ErrCorrupt)
	}
	return data, nil
}

// Key derives the key of 32 bytes for one purpose. The key of one purpose does not reveal that of another.
func (s Secret) Key(purpose string) []byte {
	key, err := hkdf.Key(sha256.New, s, nil, "consort "+purpose, 32)
	if err != nil { // only for keys of more than 8 kB
		panic(err)
	}
	return key
}
