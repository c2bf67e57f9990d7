package staging

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"io"
	"net/http"
	"strings"
)

// digestAlgorithms are those that a server can name for a file, the preferred one first. They only detect damage, so
// the weak ones are useful too.
var digestAlgorithms = []struct {
	name string
	new  func() hash.Hash
}{{"sha-256", sha256.New}, {"sha-512", sha512.New}, {"sha", sha1.New}, {"md5", md5.New}}

// digest is the checksum that a server names for a file. The zero value is none.
type digest struct {
	Algorithm string // one of digestAlgorithms
	Hex       string
}

// digestOf returns the checksum in a response with the whole file: of Repr-Digest or Content-Digest (RFC 9530), Digest
// (RFC 3230) or Content-MD5. It ignores unknown algorithms and malformed values.
func digestOf(h http.Header) digest {
	fields := []string{"md5=" + h.Get("Content-MD5")}
	for _, key := range []string{"Repr-Digest", "Content-Digest", "Digest"} {
		fields = append(fields, h.Values(key)...)
	}
	for _, algorithm := range digestAlgorithms {
		for field := range strings.SplitSeq(strings.Join(fields, ","), ",") {
			name, value, _ := strings.Cut(strings.TrimSpace(field), "=")
			if !strings.EqualFold(name, algorithm.name) {
				continue
			}
			if sum := decodeSum(value, algorithm.new().Size()); sum != nil {
				return digest{algorithm.name, hex.EncodeToString(sum)}
			}
		}
	}
	return digest{}
}

// decodeSum returns a checksum of size bytes, or nil. The standards demand base64, but some servers send hexadecimal
// digits, or these in base64.
func decodeSum(text string, size int) []byte {
	text, _, _ = strings.Cut(text, ";")
	text = strings.Trim(text, `:"= `)
	if sum, err := base64.RawStdEncoding.DecodeString(text); err == nil && len(sum) == size {
		return sum
	} else if err == nil && len(sum) == 2*size {
		text = string(sum)
	}
	if sum, err := hex.DecodeString(text); err == nil && len(sum) == size {
		return sum
	}
	return nil
}

// matches reports whether the content of r has the checksum.
func (d digest) matches(r io.Reader) (bool, error) {
	for _, algorithm := range digestAlgorithms {
		if algorithm.name == d.Algorithm {
			sum := algorithm.new()
			_, err := io.Copy(sum, r)
			return hex.EncodeToString(sum.Sum(nil)) == d.Hex, err
		}
	}
	return true, nil
}
