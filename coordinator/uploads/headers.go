package uploads

import (
	"cmp"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"hash"
	"strings"
	"unicode/utf8"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
)

// Metadata is what a client says about its file. All fields may be empty.
type Metadata struct{ FileName, ContentType, SHA256 string }

// ParseMetadata reads the header Upload-Metadata of tus: pairs of a key and a value in Base64. It ignores other keys,
// because clients add their own. It fails with command.ErrInvalid.
func ParseMetadata(header string) (Metadata, error) {
	wrong := func(problem string) (Metadata, error) {
		return Metadata{}, fmt.Errorf("%w: Upload-Metadata %s", command.ErrInvalid, problem)
	}
	if len(header) > state.MaxUploadMetadata || !utf8.ValidString(header) {
		return wrong(fmt.Sprintf("must be text of at most %d bytes", state.MaxUploadMetadata))
	}
	values := map[string]string{}
	for pair := range strings.SplitSeq(header, ",") {
		key, encoded, _ := strings.Cut(strings.TrimSpace(pair), " ")
		value, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "="))
		if err != nil {
			return wrong(fmt.Sprintf("has a value for %.60q that is not Base64", key))
		}
		values[key] = string(value)
	}

	m := Metadata{ // the short keys are those of Uppy
		FileName: cmp.Or(values["filename"], values["name"]), ContentType: cmp.Or(values["filetype"], values["type"]),
		SHA256: strings.ToLower(values["sha256"]),
	}
	switch {
	case m.SHA256 != "" && !ids.ValidSHA256(m.SHA256):
		return wrong("has a sha256 that is not 64 hexadecimal digits")
	case !utf8.ValidString(m.FileName + " " + m.ContentType):
		return wrong("has a filename or filetype that is not UTF-8")
	}
	return m, nil
}

// Algorithms are those of the header Upload-Checksum. tus demands SHA-1.
const Algorithms = "sha256,sha1"

// parseChecksum reads the header Upload-Checksum of tus. For "" the hash is nil.
func parseChecksum(header string) (h hash.Hash, want []byte, err error) {
	if header == "" {
		return nil, nil, nil
	}
	algorithm, encoded, _ := strings.Cut(header, " ")
	want, err = base64.StdEncoding.DecodeString(encoded)
	newHash := map[string]func() hash.Hash{"sha256": sha256.New, "sha1": sha1.New}[algorithm]
	if err != nil || newHash == nil {
		return nil, nil, fmt.Errorf("%w: Upload-Checksum must be one of %s, followed by a space and the hash in Base64",
			command.ErrInvalid, Algorithms)
	}
	return newHash(), want, nil
}
