package pki

import (
	"os"
	"path/filepath"
)

// lastingFiles are the keys that a restored cluster keeps: sites know the host key, and secrets need the other.
var lastingFiles = []string{"ssh_host_ed25519_key", "cluster.key"}

// ReadLastingKeys reads the keys for a backup. That of the authority is not among them.
func ReadLastingKeys(dir string) (Keys, error) { return readKeys(dir, lastingFiles) }

// SaveLasting creates dir with the keys of a backup.
func (k Keys) SaveLasting(dir string) error { return k.save(dir, lastingFiles) }

// ReplaceAuthority creates a new authority, and the certificate of a node. No earlier node can connect to that one.
func ReplaceAuthority(dir, cluster, node string) error {
	for _, name := range []string{"node.crt", "node.key"} {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	a, err := createAuthority(dir, cluster)
	if err == nil {
		_, err = a.EnsureNode(dir, node)
	}
	return err
}
