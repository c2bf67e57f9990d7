package unpack

import (
	"archive/zip"
	"encoding/binary"
	"hash/crc32"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// Changes counts the differences between an archive and its folder that must be reported to the user.
type Changes struct {
	LeftOut  int // entries that macOS adds to an archive; see isMacMetadata
	Composed int // entries whose names were changed; see Budget.Compose

	Guessed string // the first name that was read as code page 437; the archive does not say which one it uses
}

// isMacMetadata reports whether an entry holds what macOS knows about other files. The Finder does not show such
// entries, and a code takes "._a.fits" for a FITS file.
func isMacMetadata(name string, isFolder bool) bool {
	base := path.Base(name)
	return slices.Contains(strings.Split(name, "/"), "__MACOSX") ||
		!isFolder && (base == ".DS_Store" || strings.HasPrefix(base, "._"))
}

// windowsSystems are the numbers by which a zip file says that it was made on DOS or Windows (APPNOTE 4.4.2). Programs
// differ in the number of NTFS.
var windowsSystems = []uint16{0, 10, 11, 14}

// zipName returns the path of an entry as its maker saw it, with "/" between its parts.
func zipName(f *zip.File) (name string, isGuessed bool) {
	const utf8Flag = 1 << 11
	name, isWindows := f.Name, slices.Contains(windowsSystems, f.CreatorVersion>>8)
	if unicode := unicodePath(f); unicode != "" {
		name = unicode
	} else if isWindows && f.Flags&utf8Flag == 0 && !utf8.ValidString(name) {
		name, _ = charmap.CodePage437.NewDecoder().String(name) // each byte is a character
		isGuessed = true
	}
	if !isWindows {
		return name, isGuessed
	}

	name = strings.ReplaceAll(name, `\`, "/")
	if len(name) > 2 && name[1:3] == ":/" { // a drive: checkPath refuses it as absolute
		return "/" + name, isGuessed
	}
	return name, isGuessed
}

// unicodePath returns the name in UTF-8 that some programs store next to one in a local code page (APPNOTE 4.6.9),
// or "".
func unicodePath(f *zip.File) string {
	const id, header = 0x7075, 5 // version, and checksum of the other name
	le := binary.LittleEndian
	for rest := f.Extra; len(rest) >= 4; {
		end := min(len(rest), 4+int(le.Uint16(rest[2:])))
		data := rest[4:end]
		if le.Uint16(rest) == id && len(data) > header && data[0] == 1 &&
			le.Uint32(data[1:]) == crc32.ChecksumIEEE([]byte(f.Name)) && utf8.Valid(data[header:]) {
			return string(data[header:])
		}
		rest = rest[end:]
	}
	return ""
}
