// Package leaks finds what looks like a secret or a home directory in files that are about to be published.
//
// The rules are our own. The scanners for repositories, such as gitleaks, bring dozens of modules, and their rules are
// mostly for the tokens of commercial services. Astronomers leak short passwords of archives, also in FITS headers and
// pickles.
package leaks

import (
	"fmt"
	"io"
	"strings"
	"sync"

	"consort/shared/study"
)

// maxFindings applies to the secrets, the home directories and the notes of a file separately.
const maxFindings = 20

// Values of Finding.What that several rules share.
const (
	homeDirectory = "a home directory"
	excludedFile  = "an excluded file"
	password      = "a password"
	privateKey    = "a private key"
	token         = "a token"
	keyInURL      = "a URL with a password or key"
)

// A Finding is a suspected secret, a home directory, or a note that a part of a file was not searched.
type Finding struct {
	What     string // such as "a private key"
	IsSecret bool
	Member   string // the path inside an archive
	Line     int    // 0 for a name, a note, or a whole file
	Value    string // the match, for removing repeats; never print that of a secret
}

// IsHome reports whether the finding is a home directory, which Value then names.
func (f Finding) IsHome() bool { return f.What == homeDirectory }

// IsExcluded reports whether the finding is a member for which Scanner.Excludes holds.
func (f Finding) IsExcluded() bool { return f.What == excludedFile }

// String describes the finding without showing a secret.
func (f Finding) String() string {
	text := f.What
	if f.IsHome() {
		text = "the home directory " + f.Value
	}

	member := study.WithoutKeys(f.Member)
	if f.IsSecret && f.Value != "" {
		member = strings.ReplaceAll(member, f.Value, "…")
	}

	switch {
	case f.Line > 0 && member != "":
		return fmt.Sprintf("%s in line %d of %q", text, f.Line, member)
	case f.Line > 0:
		return fmt.Sprintf("%s in line %d", text, f.Line)
	case member != "":
		return fmt.Sprintf("%s in %q", text, member)
	}
	return text
}

// A Scanner searches files. It is safe for concurrent use, and its zero value is ready.
// Set the fields before the first Scan.
type Scanner struct {
	// Home is the user's home directory. Those in the usual places are found without it.
	Home string
	// Known has exact values to look for. A key becomes Finding.What, such as "the value of ADS_TOKEN".
	// Values of less than six bytes are ignored, because they occur by chance.
	Known map[string]string
	// Variables are the names of secret variables. A text such as NAME=value shows their value, as "env" prints it.
	Variables []string
	// Excludes reports whether a member of an archive should not be published. It may be nil.
	Excludes func(member string) bool

	once  sync.Once
	index *index // takes longer to build than a small file takes to search
}

// Scan searches the name and the content of a file, and reads r to its end. The name may be empty.
// Each value is reported once. The only errors are those of r.
func (s *Scanner) Scan(name string, r io.Reader) ([]Finding, error) {
	s.once.Do(func() { s.index = newIndex(s.rules()) })
	source := &errorKeeper{r: r}
	run := &scan{rules: s.index, excludes: s.Excludes, unpackable: maxUnpacked}
	run.file(place{name: name}, source)

	_, _ = io.Copy(io.Discard, source) // source keeps the error
	return run.found, source.err
}

// A scan is the state of one call of Scan.
type scan struct {
	rules      *index
	excludes   func(member string) bool
	unpackable int64 // bytes
	found      []Finding
}

func (s *scan) add(f Finding) {
	alike := 0
	for _, earlier := range s.found {
		if f == earlier || f.Value != "" && f.Value == earlier.Value {
			return
		}
		if f.IsSecret == earlier.IsSecret && f.IsHome() == earlier.IsHome() {
			alike++
		}
	}

	if alike < maxFindings {
		f.Value = strings.Clone(f.Value) // releases the text around it
		s.found = append(s.found, f)
	} else if f != tooMany {
		s.add(tooMany)
	}
}

var tooMany = Finding{What: "further findings that are not listed"}

// An errorKeeper tells a file that cannot be read from an archive that is damaged.
type errorKeeper struct {
	r   io.Reader
	err error
}

func (k *errorKeeper) Read(p []byte) (int, error) {
	if k.err != nil {
		return 0, k.err
	}

	n, err := k.r.Read(p)
	if err != io.EOF {
		k.err = err
	}
	return n, err
}
