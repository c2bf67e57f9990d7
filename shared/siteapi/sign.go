package siteapi

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// ErrBadToken is returned for a site's token that is malformed, forged, expired, or for another cluster.
var ErrBadToken = errors.New("the site's token is not valid")

// maxClockDifference is how much the clocks of a site and of the coordinators may differ.
const maxClockDifference = 5 * time.Minute

// SignToken returns the JWT (RFC 7519, algorithm EdDSA) that an agent sends as bearer token. Its issuer is the site,
// its audience the cluster.
func SignToken(key ed25519.PrivateKey, site, clusterID string, now time.Time) (string, error) {
	token := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.RegisteredClaims{
		Issuer:    site,
		Audience:  jwt.ClaimStrings{clusterID},
		IssuedAt:  jwt.NewNumericDate(now),
		ExpiresAt: jwt.NewNumericDate(now.Add(TokenLife)),
	})
	signed, err := token.SignedString(key)
	if err != nil {
		return "", fmt.Errorf("sign the site's token: %w", err)
	}
	return signed, nil
}

// VerifyToken returns the site that signed token. keyOf returns the public key of a site, or an error if the site is
// unknown. The returned error wraps ErrBadToken and, if keyOf failed, its error.
func VerifyToken(
	token, clusterID string, now time.Time, keyOf func(site string) (ed25519.PublicKey, error),
) (string, error) {
	var claims jwt.RegisteredClaims
	_, err := jwt.ParseWithClaims(token, &claims, func(*jwt.Token) (any, error) {
		return keyOf(claims.Issuer)
	},
		jwt.WithValidMethods([]string{jwt.SigningMethodEdDSA.Alg()}),
		jwt.WithAudience(clusterID),
		jwt.WithExpirationRequired(),
		jwt.WithIssuedAt(),
		jwt.WithLeeway(maxClockDifference),
		jwt.WithTimeFunc(func() time.Time { return now }),
	)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrBadToken, err)
	}
	if claims.IssuedAt == nil || claims.ExpiresAt.Sub(claims.IssuedAt.Time) > TokenLife {
		return "", fmt.Errorf("%w: it is valid for longer than %s", ErrBadToken, TokenLife)
	}
	return claims.Issuer, nil
}

// SignFragment encodes and signs payload.
func SignFragment(key ed25519.PrivateKey, payload FragmentPayload) (*Fragment, error) {
	data, err := json.Marshal(payload)
	if err != nil {
		return nil, fmt.Errorf("encode the site's signed record of an attempt: %w", err)
	}
	return &Fragment{Number: payload.Number, Payload: data, Signature: ed25519.Sign(key, data)}, nil
}

// OpenFragment checks the signature of a fragment and returns its payload.
func OpenFragment(key ed25519.PublicKey, f *Fragment) (*FragmentPayload, error) {
	if !ed25519.Verify(key, f.Payload, f.Signature) {
		return nil, errors.New("the provenance record of the attempt was not signed by this site")
	}
	var p FragmentPayload
	if err := json.Unmarshal(f.Payload, &p); err != nil {
		return nil, fmt.Errorf("decode the site's signed record of an attempt: %w", err)
	}
	if p.Number != f.Number {
		return nil, fmt.Errorf("the site's signed record is filed as number %d, but the signed text says number %d",
			f.Number, p.Number)
	}
	return &p, nil
}

// PartHash returns the SHA-256 of one manifest part. Each field is hashed after its length, so that different lists
// have different hashes.
func PartHash(files []ManifestFile) [sha256.Size]byte {
	h := sha256.New()
	field := func(s string) {
		var n [8]byte
		binary.BigEndian.PutUint64(n[:], uint64(len(s)))
		h.Write(n[:])
		h.Write([]byte(s))
	}
	for _, f := range files {
		field(f.Output)
		field(f.Path)
		field(f.SHA256)
		field(fmt.Sprint(f.Size))
		field(f.ContentType)
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// ManifestHash returns the hash of a manifest: the SHA-256 (hex) of the PartHash of all parts, in order.
func ManifestHash(parts [][]ManifestFile) string {
	h := sha256.New()
	for _, p := range parts {
		sum := PartHash(p)
		h.Write(sum[:])
	}
	return hex.EncodeToString(h.Sum(nil))
}

// RequestHash returns the SHA-256 of what a code learns from a lease, apart from the content of its files: all values
// but secret ones, the names of the files, the numbers of cores and tasks, and the time of creation. Hashes are stored,
// so it must stay as it is.
func (l *Lease) RequestHash() string {
	h, r := sha256.New(), l.Resources
	fmt.Fprintln(h, "consort lease 1", l.Created.Unix(), r.Nodes, r.Tasks, r.Cores, r.GPUs)
	for _, p := range l.Parameters {
		if fmt.Fprintf(h, "value %x %t\n", p.Name, p.Secret); !p.Secret {
			fmt.Fprintf(h, "%d %x\n", len(p.Values), p.Values)
		}
	}
	for _, in := range l.Inputs {
		fmt.Fprintf(h, "file %x %x %t\n", in.Name, in.FileName, in.ListSize > 0)
	}
	return hex.EncodeToString(h.Sum(nil))
}
