package filelist

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Limits of a stored path.
const (
	MaxPath  = 1024 // bytes of the whole path
	MaxName  = 255  // bytes of one component, as file systems have it
	MaxDepth = 32   // components
)

// ErrBadPath is returned for a path that is not allowed. The text before it has the reason.
var ErrBadPath = errors.New("path not allowed")

// CheckPath checks the path of a file below a folder. It must be relative, clean, and UTF-8 without control
// characters, within the limits above. So an allowed path cannot leave the folder.
func CheckPath(p string) error {
	if p == "" || len(p) > MaxPath {
		return fmt.Errorf("a path must have 1 to %d bytes, not %d: %w", MaxPath, len(p), ErrBadPath)
	}
	if !utf8.ValidString(p) {
		return fmt.Errorf("the path is not UTF-8: %w", ErrBadPath)
	}
	if i := strings.IndexFunc(p, unicode.IsControl); i >= 0 {
		return fmt.Errorf("the path has a control character at byte %d: %w", i, ErrBadPath)
	}

	depth := 0
	for name := range strings.SplitSeq(p, "/") {
		if depth++; depth > MaxDepth {
			return fmt.Errorf("the path is more than %d directories deep: %w", MaxDepth, ErrBadPath)
		}
		if name == "" || name == "." || name == ".." {
			return fmt.Errorf("component %q: %w", name, ErrBadPath)
		}
		if len(name) > MaxName {
			return fmt.Errorf("a path component has %d bytes; the limit is %d: %w", len(name), MaxName, ErrBadPath)
		}
	}
	return nil
}

// IsDesktopFile reports whether a file with this name is one that Finder or Explorer write by themselves.
func IsDesktopFile(name string) bool {
	return name == ".DS_Store" || strings.HasPrefix(name, "._") ||
		strings.EqualFold(name, "Thumbs.db") || strings.EqualFold(name, "desktop.ini")
}

// StoredName returns the name under which a file or folder is stored. Bytes that are not UTF-8, and those of control
// characters, become %XX. If taken reports that this name is in use, it gets a number.
func StoredName(name string, taken func(string) bool) string {
	var b strings.Builder
	for rest := name; rest != ""; {
		r, n := utf8.DecodeRuneInString(rest)
		if r == utf8.RuneError && n == 1 || unicode.IsControl(r) || r == 0xFFFE || r == 0xFFFF { // XML has none of them
			for _, c := range []byte(rest[:n]) {
				fmt.Fprintf(&b, "%%%02X", c)
			}
		} else {
			b.WriteString(rest[:n])
		}
		rest = rest[n:]
	}
	if b.Len() == len(name) {
		return name
	}
	for n := 1; ; n++ {
		if stored := Numbered(b.String(), n); !taken(stored) {
			return stored
		}
	}
}

// Numbered returns the n-th name for files that want the same one: "a.fits", "2-a.fits" and so on. It shortens a name
// that is too long, and keeps its ending.
func Numbered(name string, n int) string {
	if n > 1 {
		name = fmt.Sprintf("%d-%s", n, name)
	}
	if len(name) <= MaxName {
		return name
	}
	ending := Ending(name)
	return strings.ToValidUTF8(name[:MaxName-len(ending)], "") + ending
}

// Ending returns the ending of a name, such as ".csv" or ".fits.gz", or "".
func Ending(name string) string {
	const maxEnding = 16
	ending := path.Ext(name)
	if len(ending) < 2 || len(ending) > maxEnding || ending == name ||
		strings.ContainsFunc(ending[1:], func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		return ""
	}
	switch strings.ToLower(ending) {
	case ".gz", ".bz2", ".xz", ".zst", ".z", ".fz":
		if inner := Ending(strings.TrimSuffix(name, ending)); len(inner) <= maxEnding {
			return inner + ending
		}
	}
	return ending
}

// WithSuffix puts a suffix before the ending of a name, and shortens the name if it is too long.
func WithSuffix(name, suffix string) string {
	ending := path.Ext(name)
	if ending == name || len(ending) > MaxName/2 {
		ending = ""
	}
	stem := strings.TrimSuffix(name, ending)
	for len(stem)+len(suffix)+len(ending) > MaxName {
		_, size := utf8.DecodeLastRuneInString(stem)
		stem = stem[:len(stem)-size]
	}
	return stem + suffix + ending
}
