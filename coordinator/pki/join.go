package pki

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"consort/shared/atomicfile"
)

// sharedFiles are the files that are the same on all nodes of a cluster.
var sharedFiles = []string{"ssh_host_ed25519_key", "cluster.key", "ca.key", "ca.crt"}

// Keys are the contents of the files that all nodes of a cluster have, by name.
type Keys map[string][]byte

// ReadKeys reads the keys in dir, for a node that joins.
func ReadKeys(dir string) (Keys, error) { return readKeys(dir, sharedFiles) }

func readKeys(dir string, names []string) (Keys, error) {
	keys := Keys{}
	for _, name := range names {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, fmt.Errorf("read the keys of the cluster: %w", err)
		}
		keys[name] = data
	}
	for _, name := range optionalFiles {
		if data, err := readOptional(dir, name); err != nil {
			return nil, fmt.Errorf("read the keys of the cluster: %w", err)
		} else if data != nil {
			keys[name] = data
		}
	}
	return keys, nil
}

// Save creates dir with the keys. After a crash, dir has all of them or does not exist.
func (k Keys) Save(dir string) error { return k.save(dir, sharedFiles) }

func (k Keys) save(dir string, names []string) error {
	draft := dir + ".new"
	if err := os.MkdirAll(draft, 0o700); err != nil {
		return fmt.Errorf("make directory of keys: %w", err)
	}
	for _, name := range slices.Concat(names, optionalFiles) {
		if k[name] == nil && slices.Contains(optionalFiles, name) {
			continue
		}
		if err := atomicfile.Write(filepath.Join(draft, name), k[name], 0o600); err != nil {
			return err
		}
	}
	if err := os.Rename(draft, dir); err != nil {
		return fmt.Errorf("make directory of keys: %w", err)
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}

// Fingerprint returns the SHA-256 of the authority's certificate.
func (a *Authority) Fingerprint() []byte { return fingerprint(a.cert) }

func fingerprint(c *x509.Certificate) []byte {
	sum := sha256.Sum256(c.Raw)
	return sum[:]
}

// JoinTLS returns the TLS configuration for a node that has no certificate yet. It accepts only nodes of the authority
// with the fingerprint; for others the error of the handshake is ErrForeign.
func JoinTLS(authority []byte) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		InsecureSkipVerify: true, // VerifyConnection does it: the authority's certificate arrives in the handshake
		VerifyConnection: func(s tls.ConnectionState) error {
			chain := s.PeerCertificates
			if len(chain) != 2 || !bytes.Equal(fingerprint(chain[1]), authority) {
				return ErrForeign
			}
			roots := x509.NewCertPool()
			roots.AddCert(chain[1])
			_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, DNSName: serverName(chain[1].Subject.CommonName)})
			return err
		},
	}
}
