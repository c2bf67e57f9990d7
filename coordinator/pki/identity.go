package pki

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"
	"time"

	"consort/shared/retry"
)

// Identity is the certificate and key with which a node proves to its peers who it is.
type Identity struct {
	name  Name
	roots *x509.CertPool
	cert  atomic.Pointer[tls.Certificate]
}

// EnsureNode loads the identity of a node from node.crt and node.key in dir, or creates it, with a copy of the
// authority's ca.crt. A certificate that ends within two years is renewed for the same key.
func (a *Authority) EnsureNode(dir, node string) (*Identity, error) {
	want := Name{Cluster: a.cluster, Role: RoleNode, ID: node}
	cert, key, err := loadPair(dir, "node")
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := a.createNode(dir, want); err != nil {
			return nil, err
		}
	case err != nil:
		return nil, err
	default:
		if got, err := NameOf(cert); err != nil || got != want {
			return nil, fmt.Errorf("the certificate in %s was issued for %q, not for %q: %w", dir, got, want, ErrForeign)
		}
		if needsRenewal(cert) {
			if _, err := a.renewNode(dir, want, key.Public().(ed25519.PublicKey)); err != nil {
				return nil, err
			}
		}
	}
	return LoadIdentity(dir)
}

func (a *Authority) createNode(dir string, n Name) error {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return fmt.Errorf("make node key: %w", err)
	}
	cert, err := a.issue(n, public)
	if err != nil {
		return err
	}
	if err := savePair(dir, "node", cert, key); err != nil {
		return err
	}
	return saveCert(dir, "ca", a.cert)
}

func needsRenewal(cert *x509.Certificate) bool { return time.Until(cert.NotAfter) < renewBefore }

func (a *Authority) renewNode(dir string, n Name, public ed25519.PublicKey) (*x509.Certificate, error) {
	cert, err := a.issue(n, public)
	if err != nil {
		return nil, err
	}
	return cert, saveCert(dir, "node", cert)
}

// KeepRenewed renews the certificate of a running node as EnsureNode does, until ctx ends. New connections use the new
// certificate. It calls report after each try, with the end of the certificate in use, and retries after a day.
func (a *Authority) KeepRenewed(ctx context.Context, dir string, i *Identity, report func(end time.Time, err error)) {
	for retry.Sleep(ctx, 24*time.Hour) == nil {
		old := i.cert.Load()
		if !needsRenewal(old.Leaf) {
			continue
		}
		key := old.PrivateKey.(ed25519.PrivateKey)
		cert, err := a.renewNode(dir, i.name, key.Public().(ed25519.PublicKey))
		if err == nil {
			i.use(cert, a.cert, key)
		}
		report(i.cert.Load().Leaf.NotAfter, err)
	}
}

// LoadIdentity loads the identity in dir: node.crt, node.key and the authority's ca.crt.
func LoadIdentity(dir string) (*Identity, error) {
	ca, err := loadCert(dir, "ca")
	if err != nil {
		return nil, err
	}
	cert, key, err := loadPair(dir, "node")
	if err != nil {
		return nil, err
	}
	name, err := NameOf(cert)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if name.Cluster != ca.Subject.CommonName {
		return nil, fmt.Errorf("the node certificate in %s is for cluster %q, but ca.crt is for cluster %q: %w",
			dir, name.Cluster, ca.Subject.CommonName, ErrForeign)
	}

	roots := x509.NewCertPool()
	roots.AddCert(ca)
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	if _, err := cert.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: usages}); err != nil {
		return nil, fmt.Errorf("verify node certificate in %s: %w", dir, err)
	}
	i := &Identity{name: name, roots: roots}
	i.use(cert, ca, key)
	return i, nil
}

func (i *Identity) use(cert, ca *x509.Certificate, key ed25519.PrivateKey) {
	i.cert.Store(&tls.Certificate{Certificate: [][]byte{cert.Raw, ca.Raw}, PrivateKey: key, Leaf: cert})
}

// End returns when the certificate of the node ends.
func (i *Identity) End() time.Time { return i.cert.Load().Leaf.NotAfter }

// PeerTLS returns the TLS configuration for connections between nodes, for the calling and the answering side. Both
// sides need a certificate of this cluster's authority that names this cluster and RoleNode. The caller sets
// NextProtos.
func (i *Identity) PeerTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		RootCAs:    i.roots,
		ClientCAs:  i.roots,
		ClientAuth: tls.RequireAndVerifyClientCert,
		ServerName: serverName(i.name.Cluster),
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return i.cert.Load(), nil
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return i.cert.Load(), nil
		},
		VerifyConnection: func(s tls.ConnectionState) error {
			_, err := i.PeerID(s)
			return err
		},
		// Each connection verifies the certificates again.
		SessionTicketsDisabled: true,
	}
}

// PeerID returns the id of the node at the other end of a connection. The error is ErrForeign if that is not a node of
// this cluster.
func (i *Identity) PeerID(s tls.ConnectionState) (string, error) {
	if len(s.PeerCertificates) == 0 {
		return "", fmt.Errorf("the other node sent no certificate: %w", ErrForeign)
	}
	n, err := NameOf(s.PeerCertificates[0])
	if err != nil {
		return "", fmt.Errorf("peer: %w: %w", ErrForeign, err)
	}
	if n.Cluster != i.name.Cluster || n.Role != RoleNode {
		return "", fmt.Errorf("the other node's certificate was issued for %q: %w", n, ErrForeign)
	}
	return n.ID, nil
}
