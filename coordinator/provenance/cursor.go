package provenance

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
)

// queryHashBytes is how many bytes at the beginning of a cursor identify its query.
const queryHashBytes = 6

// maxCursor is the largest number of characters of a cursor that are decoded.
const maxCursor = 8 << 10

// newQueryKey returns a text that identifies a query, without its page. A cursor is valid for this query only.
func newQueryKey(parts ...any) string { return fmt.Sprintf("%q", parts) }

func hashQueryKey(queryKey string) []byte {
	sum := sha256.Sum256([]byte(queryKey))
	return sum[:queryHashBytes]
}

// encodeCursor returns the cursor for a position in the answer to a query. Without a position it returns "".
func encodeCursor(queryKey string, position []byte) string {
	if position == nil {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(append(hashQueryKey(queryKey), position...))
}

// decodeCursor returns the position of a cursor, or nil for the first page.
func decodeCursor(queryKey, cursor string) ([]byte, error) {
	if cursor == "" {
		return nil, nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(cursor[:min(len(cursor), maxCursor)])
	if err != nil || !bytes.HasPrefix(raw, hashQueryKey(queryKey)) {
		return nil, invalidCursorError(cursor)
	}
	return raw[queryHashBytes:], nil
}

// sealCursor is encodeCursor for a position in an index. It encrypts the position, which has the id of a job that the
// caller may have no right to find.
func (s *Service) sealCursor(queryKey string, position []byte) string {
	if position == nil {
		return ""
	}
	return encodeCursor(queryKey, s.cursorCipher().Seal(nil, nil, position, nil))
}

// openCursor returns the position of a cursor from sealCursor, or nil for the first page.
func (s *Service) openCursor(queryKey, cursor string) ([]byte, error) {
	sealed, err := decodeCursor(queryKey, cursor)
	if err != nil || sealed == nil {
		return nil, err
	}
	position, err := s.cursorCipher().Open([]byte{}, nil, sealed, nil)
	if err != nil {
		return nil, invalidCursorError(cursor)
	}
	return position, nil
}

func (s *Service) cursorCipher() cipher.AEAD {
	key := sha256.Sum256(append([]byte("cursor "), s.cfg.Secret...))
	block, _ := aes.NewCipher(key[:])              // the key has a valid size
	aead, _ := cipher.NewGCMWithRandomNonce(block) // the block is one of AES
	return aead
}

// position is where a page of a [traversal] begins.
type position struct {
	skippedJobs int   // jobs of the earlier pages
	asOf        int64 // time of the first page in microseconds; jobs created later are ignored
}

func (p position) cursor(queryKey string) string {
	raw := binary.AppendUvarint(nil, uint64(p.skippedJobs))
	return encodeCursor(queryKey, binary.AppendUvarint(raw, uint64(p.asOf)))
}

func decodePosition(queryKey, cursor string) (position, error) {
	raw, err := decodeCursor(queryKey, cursor)
	if err != nil || raw == nil {
		return position{}, err
	}
	skip, n := binary.Uvarint(raw)
	if n <= 0 || skip > maxVisitedJobs {
		return position{}, invalidCursorError(cursor)
	}
	asOf, m := binary.Uvarint(raw[n:])
	if m <= 0 || n+m != len(raw) || asOf > 1<<62 {
		return position{}, invalidCursorError(cursor)
	}
	return position{skippedJobs: int(skip), asOf: int64(asOf)}, nil
}
