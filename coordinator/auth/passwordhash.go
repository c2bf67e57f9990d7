package auth

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/crypto/argon2"
	"golang.org/x/text/unicode/norm"
)

const (
	// MinPassword is the least number of characters of a password.
	MinPassword = 10
	// MaxPassword is the greatest length of a password in bytes.
	MaxPassword = 1024
)

// ErrWeakPassword is returned for a new password that is too short, too long, or easy to guess.
var ErrWeakPassword = errors.New("choose another password")

// obvious are words that people make passwords of.
var obvious = []string{
	"abc", "abcdefghij", "admin", "administrator", "asdfghjkl", "astronomy", "changeme", "consort", "iloveyou",
	"letmein", "motdepasse", "passw0rd", "password", "passwort", "qwerty", "qwertyuiop", "qwertz", "qwertzuiop", "secret",
	"welcome",
}

// checkNewPassword returns ErrWeakPassword with the reason if a user must not have a password.
func checkNewPassword(user, password string) error {
	word := strings.TrimFunc(strings.ToLower(password), func(r rune) bool { return !unicode.IsLetter(r) })
	characters := map[rune]bool{}
	for _, r := range password {
		characters[r] = true
	}
	problem := ""
	switch {
	case !utf8.ValidString(password):
		problem = "it is not valid text"
	case utf8.RuneCountInString(password) < MinPassword:
		problem = fmt.Sprintf("it must have at least %d characters", MinPassword)
	case len(password) > MaxPassword:
		problem = fmt.Sprintf("it must have at most %d bytes", MaxPassword)
	case strings.EqualFold(password, user), strings.EqualFold(word, user):
		problem = "it is the same as the user name"
	case !strings.ContainsFunc(password, isNoDigit):
		problem = "it must not consist only of digits"
	case len(characters) < 5, slices.Contains(obvious, word):
		problem = "it is easy to guess"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", ErrWeakPassword, problem)
}

func isNoDigit(r rune) bool { return !unicode.IsDigit(r) }

// hashParameters are the costs of argon2id (RFC 9106).
type hashParameters struct {
	memory  uint32 // KiB
	passes  uint32
	threads uint8
}

// newHash has the costs of new hashes: about 40 ms on one core.
var newHash = hashParameters{memory: 32 << 10, passes: 2, threads: 1}

const saltSize, hashSize = 16, 32

// hashFormat is the PHC string format: parameters, salt and hash.
const hashFormat = "$argon2id$v=19$m=%d,t=%d,p=%d$%s"

// hashPassword returns the PHC string of a password with a new salt.
func hashPassword(password string) string {
	salt := make([]byte, saltSize)
	_, _ = rand.Read(salt) // never fails
	encode := base64.RawStdEncoding.EncodeToString
	return fmt.Sprintf(hashFormat, newHash.memory, newHash.passes, newHash.threads,
		encode(salt)+"$"+encode(newHash.run(password, salt)))
}

func (h hashParameters) run(password string, salt []byte) []byte {
	return argon2.IDKey([]byte(norm.NFC.String(password)), salt, h.passes, h.memory, h.threads, hashSize)
}

// noHash is compared with the password of a user who has none, so that the answer takes the same time.
var noHash = fmt.Sprintf(hashFormat, newHash.memory, newHash.passes, newHash.threads,
	base64.RawStdEncoding.EncodeToString(make([]byte, saltSize))+"$"+
		base64.RawStdEncoding.EncodeToString(make([]byte, hashSize)))

// matchesHash reports whether a password has a hash. It fails if the hash is malformed or needs too much memory.
func matchesHash(password, phc string) (bool, error) {
	h, salt, want, err := parseHash(phc)
	if err != nil {
		return false, err
	}
	return subtle.ConstantTimeCompare(h.run(password, salt), want) == 1, nil
}

func parseHash(phc string) (h hashParameters, salt, sum []byte, err error) {
	var values string
	_, err = fmt.Sscanf(phc, hashFormat, &h.memory, &h.passes, &h.threads, &values)
	if err != nil || h.memory > 1<<20 || h.passes < 1 || h.passes > math.MaxUint8 || h.threads < 1 {
		return h, nil, nil, errors.New("the stored hash of the password is malformed")
	}
	first, second, _ := strings.Cut(values, "$")
	salt, err = base64.RawStdEncoding.DecodeString(first)
	if err == nil {
		sum, err = base64.RawStdEncoding.DecodeString(second)
	}
	if err != nil || len(sum) != hashSize {
		return h, nil, nil, errors.New("the stored hash of the password is malformed")
	}
	return h, salt, sum, nil
}
