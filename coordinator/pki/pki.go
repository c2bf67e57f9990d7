// Package pki is the certificate authority of one cluster. It creates the authority once, signs the certificates of
// nodes, and builds the TLS configuration with which nodes verify each other. It also stores the SSH host key and the
// cluster's secret.
//
// It is not for public HTTPS certificates and not for sites: agents use keys of their own, without a certificate.
package pki

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/lazyregexp"
)

var (
	// ErrForeign means that a certificate or a file belongs to another cluster or another node.
	ErrForeign = errors.New("belongs to another cluster or node")
	// ErrCorrupt means that a key or certificate file is malformed, or that key and certificate do not match.
	ErrCorrupt = errors.New("corrupt key or certificate file")
)

// RoleNode is the role of coordinators in certificates. The peer port refuses certificates of the same authority with
// another role.
const RoleNode = "node"

const (
	authorityLife = 20 * 365 * 24 * time.Hour
	nodeLife      = 5 * 365 * 24 * time.Hour
	renewBefore   = 2 * 365 * 24 * time.Hour // a node renews its certificate if it ends within this time
)

// validFrom is the begin of all certificates. A node whose clock is behind must reach its peers, to find that out.
var validFrom = time.Unix(0, 0)

var idPattern = lazyregexp.New(`^[a-z0-9][a-z0-9-]{0,61}[a-z0-9]$`)

// NewID returns a new random id for a cluster or a node: 16 lower-case letters and digits, valid in a host name.
func NewID() string { return strings.ToLower(rand.Text()[:16]) }

// ValidID reports whether s is a valid id of a cluster or a node: 2 to 63 lower-case letters, digits and inner hyphens.
func ValidID(s string) bool { return idPattern.MatchString(s) }

// Name names the holder of a certificate. The certificate contains it as the URI consort://<cluster>/<role>/<id>.
type Name struct{ Cluster, Role, ID string }

// URI returns the name in the form that certificates contain.
func (n Name) URI() *url.URL {
	return &url.URL{Scheme: "consort", Host: n.Cluster, Path: "/" + n.Role + "/" + n.ID}
}

func (n Name) String() string { return n.URI().String() }

// NameOf reads the name in a certificate. It does not verify the certificate.
func NameOf(c *x509.Certificate) (Name, error) {
	if len(c.URIs) != 1 {
		return Name{}, fmt.Errorf("the certificate has %d URI names, but must have exactly one", len(c.URIs))
	}
	u := c.URIs[0]
	parts := strings.Split(u.Path, "/")
	if u.Scheme != "consort" || len(parts) != 3 || parts[0] != "" {
		return Name{}, fmt.Errorf("certificate name %q is not of the form consort://cluster/role/id", u)
	}
	n := Name{Cluster: u.Host, Role: parts[1], ID: parts[2]}
	for _, part := range []string{n.Cluster, n.Role, n.ID} {
		if !ValidID(part) {
			return Name{}, fmt.Errorf("certificate name %q has the malformed part %q", u, part)
		}
	}
	if *n.URI() != *u {
		return Name{}, fmt.Errorf("certificate name %q has more than cluster, role and id", u)
	}
	return n, nil
}

// Authority signs the certificates of one cluster.
type Authority struct {
	cluster string
	cert    *x509.Certificate
	key     ed25519.PrivateKey
}

// End returns when the certificate of the authority ends.
func (a *Authority) End() time.Time { return a.cert.NotAfter }

// EnsureAuthority loads the authority from ca.crt and ca.key in dir, or creates it if there is none. The error is
// ErrForeign if it belongs to another cluster.
func EnsureAuthority(dir, cluster string) (*Authority, error) {
	a, err := LoadAuthority(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return createAuthority(dir, cluster)
	}
	if err != nil {
		return nil, err
	}
	if a.cluster != cluster {
		return nil, fmt.Errorf("the certificate authority in %s is for cluster %q, not %q: %w", dir, a.cluster, cluster, ErrForeign)
	}
	return a, nil
}

// LoadAuthority loads the authority in dir. The error matches fs.ErrNotExist if there is none.
func LoadAuthority(dir string) (*Authority, error) {
	cert, key, err := loadPair(dir, "ca")
	if err != nil {
		return nil, err
	}
	if !cert.IsCA || len(cert.Subject.CommonName) == 0 {
		return nil, fmt.Errorf("%s is not the certificate of an authority: %w", filepath.Join(dir, "ca.crt"), ErrCorrupt)
	}
	return &Authority{cluster: cert.Subject.CommonName, cert: cert, key: key}, nil
}

func createAuthority(dir, cluster string) (*Authority, error) {
	if !ValidID(cluster) {
		return nil, fmt.Errorf("the cluster id %q must have 2 to 63 lower-case letters, digits and inner hyphens", cluster)
	}
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: cluster, Organization: []string{"Consort cluster authority"}},
		NotBefore:             validFrom,
		NotAfter:              time.Now().Add(authorityLife),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make authority key: %w", err)
	}
	cert, err := sign(template, template, public, key)
	if err != nil {
		return nil, err
	}
	if err := savePair(dir, "ca", cert, key); err != nil {
		return nil, err
	}
	return &Authority{cluster: cluster, cert: cert, key: key}, nil
}

// issue signs a certificate of the public key for the named holder.
func (a *Authority) issue(n Name, public ed25519.PublicKey) (*x509.Certificate, error) {
	if !ValidID(n.ID) || !ValidID(n.Role) || n.Cluster != a.cluster {
		return nil, fmt.Errorf("cannot issue a certificate for %q: its id or role is malformed, or it does not "+
			"belong to cluster %q", n, a.cluster)
	}
	return sign(&x509.Certificate{
		Subject:     pkix.Name{CommonName: n.ID, OrganizationalUnit: []string{n.Role}},
		URIs:        []*url.URL{n.URI()},
		DNSNames:    []string{serverName(a.cluster)},
		NotBefore:   validFrom,
		NotAfter:    time.Now().Add(nodeLife),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, a.cert, public, a.key)
}

// serverName is the host name in the certificates of all nodes of a cluster: their addresses may change.
func serverName(cluster string) string { return cluster + ".consort.invalid" }

func sign(template, parent *x509.Certificate, public ed25519.PublicKey,
	key ed25519.PrivateKey) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, fmt.Errorf("generate a serial number: %w", err)
	}
	template.SerialNumber = serial
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, key)
	if err != nil {
		return nil, fmt.Errorf("sign certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

// savePair writes name.key, then name.crt, so that a certificate always has its key.
func savePair(dir, name string, cert *x509.Certificate, key ed25519.PrivateKey) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("make directory of keys: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return fmt.Errorf("encode key %s: %w", name, err)
	}
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	if err := atomicfile.Write(filepath.Join(dir, name+".key"), keyPEM, 0o600); err != nil {
		return err
	}
	return saveCert(dir, name, cert)
}

func saveCert(dir, name string, cert *x509.Certificate) error {
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})
	return atomicfile.Write(filepath.Join(dir, name+".crt"), certPEM, 0o600)
}

func loadPair(dir, name string) (*x509.Certificate, ed25519.PrivateKey, error) {
	cert, err := loadCert(dir, name)
	if err != nil {
		return nil, nil, err
	}
	path := filepath.Join(dir, name+".key")
	der, err := loadPEM(path, "PRIVATE KEY")
	if errors.Is(err, fs.ErrNotExist) { // returned as ErrCorrupt: on ErrNotExist callers create a new pair
		return nil, nil, fmt.Errorf("%s is missing, but its certificate exists: %w; restore the key from a backup",
			path, ErrCorrupt)
	}
	if err != nil {
		return nil, nil, err
	}
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	key, ok := parsed.(ed25519.PrivateKey)
	if err != nil || !ok {
		return nil, nil, fmt.Errorf("%s holds no Ed25519 key: %w", path, ErrCorrupt)
	}
	if !key.Public().(ed25519.PublicKey).Equal(cert.PublicKey) {
		return nil, nil, fmt.Errorf("%s is not the key of its certificate: %w", path, ErrCorrupt)
	}
	return cert, key, nil
}

func loadCert(dir, name string) (*x509.Certificate, error) {
	path := filepath.Join(dir, name+".crt")
	der, err := loadPEM(path, "CERTIFICATE")
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", path, ErrCorrupt, err)
	}
	return cert, nil
}

func loadPEM(path, kind string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read key or certificate: %w", err)
	}
	block, rest := pem.Decode(data)
	if block == nil || block.Type != kind || len(strings.TrimSpace(string(rest))) > 0 {
		return nil, fmt.Errorf("%s is not one PEM block of a %s: %w", path, strings.ToLower(kind), ErrCorrupt)
	}
	return block.Bytes, nil
}
