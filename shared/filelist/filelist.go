// Package filelist describes a folder or a collection as a list of paths and hashes. The hash of the list identifies
// all of it. Clients, coordinators and agents share the rules for its paths, and the tar file in which it is sent.
package filelist

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"consort/shared/ids"
	"consort/shared/meter"
)

// MaxFiles limits the files of a list, and also its folders.
const MaxFiles = 100_000

// ErrTooMany is returned for more than MaxFiles files or folders.
var ErrTooMany = fmt.Errorf("more than %d files or folders", MaxFiles)

// Entry is a file or a folder. A folder is listed if it is an item, or if it is empty.
type Entry struct {
	Path   string // ends in "/" for a folder
	SHA256 string // empty for a folder
	Size   int64  // bytes; not in the text of a list
}

// IsFolder reports whether a path is that of a folder.
func IsFolder(path string) bool { return strings.HasSuffix(path, "/") }

// List has entries in the order of their paths, so the content of a folder follows it.
type List []Entry

// New sorts entries and checks that they can exist together on a disk.
func New(entries []Entry) (List, error) {
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Path, b.Path) })
	l := List(entries)
	if files := l.Files(); files > MaxFiles || len(l)-files > MaxFiles {
		return nil, ErrTooMany
	}
	for i, e := range l {
		if err := CheckPath(strings.TrimSuffix(e.Path, "/")); err != nil {
			return nil, fmt.Errorf("%.200q: %w", e.Path, err)
		}
		isPrefix := i+1 < len(l) && strings.HasPrefix(l[i+1].Path, e.Path)
		if isPrefix && (l[i+1].Path == e.Path || !IsFolder(e.Path) && len(l.Below(e.Path+"/")) > 0) {
			return nil, fmt.Errorf("%.200q is listed twice: %w", e.Path, ErrBadPath)
		}
	}
	return l, nil
}

// Text returns the stored form: the sorted lines "<sha256>  <path>". For files, sha256sum prints the same.
func (l List) Text() []byte {
	text := make([]byte, l.TextSize())
	_, _ = io.ReadFull(l.Reader(), text) // it has exactly these bytes
	return text
}

// Reader returns Text without holding it in memory.
func (l List) Reader() io.Reader {
	lines := slices.Clone(l)
	slices.SortFunc(lines, func(a, b Entry) int {
		return cmp.Or(strings.Compare(a.SHA256, b.SHA256), strings.Compare(a.Path, b.Path))
	})
	return &textReader{left: lines}
}

type textReader struct {
	left []Entry
	line bytes.Buffer
}

func (r *textReader) Read(p []byte) (int, error) {
	for ; len(r.left) > 0 && r.line.Len() < len(p) && r.line.Len() < 32<<10; r.left = r.left[1:] {
		for _, part := range [...]string{r.left[0].SHA256, "  ", r.left[0].Path, "\n"} {
			r.line.WriteString(part)
		}
	}
	return r.line.Read(p)
}

// Hash returns the SHA-256 of Text.
func (l List) Hash() string {
	sum := sha256.New()
	_, _ = io.Copy(sum, l.Reader()) // neither can fail
	return hex.EncodeToString(sum.Sum(nil))
}

// TextSize returns the length of Text.
func (l List) TextSize() (bytes int) {
	for _, e := range l {
		bytes += len(e.SHA256) + len("  ") + len(e.Path) + len("\n")
	}
	return bytes
}

// Hash returns the SHA-256 of the text of a list.
func Hash(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// Parse reads the stored form. The entries share the memory of the text.
func Parse(text string) (List, error) {
	entries := slices.Grow([]Entry(nil), min(strings.Count(text, "\n"), 2*MaxFiles))
	for line := range strings.Lines(text) {
		sum, path, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "  ")
		if IsFolder(path) && sum != "" || !IsFolder(path) && !ids.ValidSHA256(sum) {
			return nil, errors.New("not a list of files")
		}
		entries = append(entries, Entry{Path: path, SHA256: sum})
	}
	return New(entries)
}

// Read is Parse for a text of a known size. The meter of ctx counts the list before it is read.
func Read(ctx context.Context, r io.Reader, size int64) (List, error) {
	if err := meter.From(ctx).Take(int(Memory(size))); err != nil {
		return nil, err
	}
	var text strings.Builder
	text.Grow(int(size))
	if _, err := io.Copy(&text, r); err != nil {
		return nil, err
	}
	return Parse(text.String())
}

// Memory returns at least the bytes that a list with a text of that size needs, together with its Tar.
func Memory(textSize int64) int64 {
	const shortestLine = int64(len("  a/\n"))
	return textSize + entryMemory*min(textSize/shortestLine, 2*MaxFiles)
}

// Files returns the number of files.
func (l List) Files() (n int) {
	for _, e := range l {
		if !IsFolder(e.Path) {
			n++
		}
	}
	return n
}

// Size returns the bytes of all files.
func (l List) Size() (sum int64) {
	for _, e := range l {
		sum += e.Size
	}
	return sum
}

// Below returns the entries whose paths begin with a prefix.
func (l List) Below(prefix string) List {
	from, _ := slices.BinarySearchFunc(l, prefix, func(e Entry, p string) int { return strings.Compare(e.Path, p) })
	to := from
	for to < len(l) && strings.HasPrefix(l[to].Path, prefix) {
		to++
	}
	return l[from:to]
}

// Items divides a list into the things that count for a multiplicity: single files, and folders with their content.
func (l List) Items() (items []List) {
	for len(l) > 0 {
		n := 1
		if IsFolder(l[0].Path) {
			n = len(l.Below(l[0].Path))
		}
		items, l = append(items, l[:n]), l[n:]
	}
	return items
}

// Parent returns the longest folder that has all items, with "/" at its end, or "".
func (l List) Parent() string {
	if len(l) == 0 {
		return ""
	}
	parent := strings.TrimSuffix(l[0].Path, "/")
	for {
		parent = parent[:strings.LastIndexByte(parent, '/')+1]
		if strings.HasPrefix(l[len(l)-1].Path, parent) {
			return parent
		}
		parent = strings.TrimSuffix(parent, "/")
	}
}

// Root returns what is left out of the paths when the list becomes one folder: the path of its only item, or else the
// parent of all items.
func (l List) Root() string {
	if len(l) > 0 && IsFolder(l[0].Path) && strings.HasPrefix(l[len(l)-1].Path, l[0].Path) {
		return l[0].Path
	}
	return l.Parent()
}

// MovedTo returns a folder with the content of the list.
func (l List) MovedTo(folder string) List {
	entries, root := List{{Path: folder}}, l.Root()
	for _, e := range l {
		if e.Path != root {
			e.Path = folder + e.Path[len(root):]
			entries = append(entries, e)
		}
	}
	return entries
}
