// Package userkey has the keys with which users sign their scripts and authors their codes. A site trusts the public
// keys in its policy. The private key stays on its user's machine, so a coordinator cannot sign anything.
package userkey

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"consort/shared/atomicfile"
)

const prefix = "ed25519:"

// Rule completes a sentence about a text that is no public key.
const Rule = `must be a key as printed by "consort key": "` + prefix + `" followed by 43 characters`

// Placeholder is a valid public key for a definition that is only checked, and never signed.
const Placeholder = prefix + "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

// Key is a private key.
type Key struct{ private ed25519.PrivateKey }

// Open reads the key in a file. If there is no file, it makes one.
func Open(path string) (*Key, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := create(path); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, fmt.Errorf("create your key: %w", err)
		}
	} else if err == nil && runtime.GOOS != "windows" && info.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("other users can read your key; run: chmod 600 %s", path)
	}

	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read your key: %w", err)
	}
	if block, _ := pem.Decode(text); block != nil {
		parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
		if private, ok := parsed.(ed25519.PrivateKey); ok {
			return &Key{private}, nil
		}
	}
	return nil, fmt.Errorf("%s contains no key; restore the file, or delete it to get a new key, which sites must "+
		"then allow again", path)
}

func create(path string) error {
	_, private, _ := ed25519.GenerateKey(nil) // crypto/rand does not fail
	data, err := x509.MarshalPKCS8PrivateKey(private)
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	return atomicfile.Create(path, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: data}), 0o600)
}

// Public returns the public key as policies have it.
func (k *Key) Public() string {
	return prefix + base64.RawURLEncoding.EncodeToString(k.private[ed25519.SeedSize:])
}

// parse returns nil for all but the one spelling of Public, because keys are compared as texts.
func parse(public string) ed25519.PublicKey {
	key, _ := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(public, prefix))
	if len(key) != ed25519.PublicKeySize || prefix+base64.RawURLEncoding.EncodeToString(key) != public {
		return nil
	}
	return key
}

// Valid reports whether a text is a public key.
func Valid(public string) bool { return parse(public) != nil }

// Message is what a key signs. Signatures are stored, so the messages must stay as they are.
type Message []byte

// OfCode is the message of an author about a version or a draft.
func OfCode(federation, digest string, isDraft bool) Message {
	return fmt.Appendf(nil, "consort code 1\n%x\n%x\n%t\n", federation, digest, isDraft)
}

// OfRequest is the message of the owner of a script about one job; see script.Request.
func OfRequest(federation, owner, digest, request string) Message {
	return fmt.Appendf(nil, "consort script 1\n%x\n%x\n%x\n%x\n", federation, owner, digest, request)
}

// OfSecret is the message of the owner of a script about a secret variable; see script.Secret.
func OfSecret(federation, owner, digest, salt, name, value string) Message {
	return fmt.Appendf(nil, "consort secret 1\n%x\n%x\n%x\n%x\n%x\n%x\n", federation, owner, digest, salt, name, value)
}

// OfQuestion is the message of the owner of a site that asks about its files; see siteapi.FileQuestion.
func OfQuestion(federation, site, content string) Message {
	return fmt.Appendf(nil, "consort question 1\n%x\n%x\n%s\n", federation, site, content)
}

// Sign returns the signature of a message in base64.
func (k *Key) Sign(m Message) string {
	return base64.RawURLEncoding.EncodeToString(ed25519.Sign(k.private, m))
}

// Salt returns a text that only the holder of the key can compute for the digest of a script; see script.Seal.
func (k *Key) Salt(digest string) string {
	sum := hmac.New(sha256.New, k.private.Seed())
	fmt.Fprintf(sum, "consort salt 1\n%x\n", digest)
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// SignatureLen is the length of what Sign returns.
const SignatureLen = 86

// IsSigned reports whether a signature is that of a public key.
func (m Message) IsSigned(public, signature string) bool {
	key := parse(public)
	data, err := base64.RawURLEncoding.DecodeString(signature)
	return key != nil && err == nil && len(signature) == SignatureLen && ed25519.Verify(key, m, data)
}
