// Package ids creates and checks identifiers: job ids, names of definitions and sites, and SHA-256 digests.
//
// Identifiers are permanent: users publish them, and provenance refers to them. So later versions can accept more
// forms, but must accept all old ones.
package ids

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"consort/shared/lazyregexp"
)

// JobLen is the length of a job id, in bytes.
const JobLen = 27

// MaxName is the maximum length of the name of a definition or site, in bytes.
const MaxName = 48

var (
	namePattern    = lazyregexp.New(`^[a-z][a-z0-9]*(-[a-z0-9]+)*$`)
	versionPattern = lazyregexp.New(`^(0|[1-9][0-9]{0,8})(\.(0|[1-9][0-9]{0,8})){0,2}$`)
	fieldPattern   = lazyregexp.New(`^[A-Za-z][A-Za-z0-9_]{0,63}$`)
)

// NewJob returns a new job id: "j" and a ULID in lower case. To sort jobs, use their creation time, not their ids.
func NewJob(now time.Time) string { return "j" + newULID(now) }

// ImportedJob returns the id of a job that another system has created. It depends only on the arguments.
func ImportedJob(created time.Time, source, formerID string) string {
	return "j" + derivedULID(created, source, formerID)
}

// ImportedUpload returns the id of an upload for an imported job. It depends only on the arguments.
func ImportedUpload(created time.Time, job, file string) string {
	return derivedULID(created, job, file)
}

func derivedULID(created time.Time, scope, name string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q%q", scope, name))
	return strings.ToLower(ulid.MustNew(ulid.Timestamp(created), bytes.NewReader(sum[:])).String())
}

// NewSweep returns a new id of a sweep. It is like that of a job, but begins with "s".
func NewSweep(now time.Time) string { return "s" + newULID(now) }

// ValidSweep reports whether s has the form of the id of a sweep.
func ValidSweep(s string) bool { return strings.HasPrefix(s, "s") && ValidJob("j"+s[1:]) }

// SweepNameRule completes a sentence about the name of a sweep.
const SweepNameRule = `must have 1 to 64 letters, digits or "._+-", and begin with a letter or digit`

var sweepNamePattern = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._+-]{0,63}$`)

// ValidSweepName reports whether s can be the name of a sweep. An id cannot, because it can stand in place of a name.
func ValidSweepName(s string) bool { return sweepNamePattern.MatchString(s) && !ValidSweep(s) }

// NewKey returns a new random Idempotency-Key.
func NewKey() string { return rand.Text() }

func newULID(now time.Time) string {
	id, err := ulid.New(ulid.Timestamp(now), rand.Reader)
	if err != nil { // impossible before the year 10889
		panic(fmt.Sprintf("ids: cannot create an id: %v", err))
	}
	return strings.ToLower(id.String())
}

// base32 has the digits of a ULID: Crockford's base32, in lower case.
const base32 = "0123456789abcdefghjkmnpqrstvwxyz"

// ValidJob reports whether s has the form of a job id. It does not use a regular expression, because queries of
// provenance call it for each job.
func ValidJob(s string) bool {
	if len(s) != JobLen || s[0] != 'j' || s[1] > '7' { // 26 digits have 130 bits, a ULID only 128
		return false
	}
	for i := 1; i < len(s); i++ {
		if strings.IndexByte(base32, s[i]) < 0 {
			return false
		}
	}
	return true
}

// ValidName reports whether s is a valid name of a definition or site, such as "source-extractor".
func ValidName(s string) bool { return len(s) <= MaxName && namePattern.MatchString(s) }

// ValidVersion reports whether s is a valid version of a definition: one to three numbers, such as "1.2.0".
func ValidVersion(s string) bool { return versionPattern.MatchString(s) }

// ValidField reports whether s is a valid name of a parameter, input or output: a letter followed by letters, digits
// and underscores, at most 64 bytes.
func ValidField(s string) bool { return fieldPattern.MatchString(s) }

// ValidSHA256 reports whether s is a SHA-256 as 64 lower-case hexadecimal digits.
func ValidSHA256(s string) bool {
	return len(s) == 64 && strings.TrimLeft(s, "0123456789abcdef") == ""
}

// ValidResumable reports whether s has the form of the id of a resumable upload: 32 lower-case hexadecimal digits.
func ValidResumable(s string) bool { return ValidSHA256(s + s) }

// BatchName returns the name of an attempt in batch systems that support long names.
func BatchName(job string, epoch uint64) string { return fmt.Sprintf("consort-%s-%d", job, epoch) }

// NewUpload returns a new id for an upload: a ULID in lower case.
func NewUpload(now time.Time) string { return newULID(now) }
