package userapi

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"consort/shared/filelock"
)

var (
	// ErrHash is returned if the downloaded content has another size or SHA-256 than announced.
	ErrHash = errors.New("the downloaded content differs from what the server announced")
	// ErrExists is returned if there is already another file with that name.
	ErrExists = errors.New("a file with different content already exists")
	// ErrLocked is returned if another process is downloading the same file.
	ErrLocked = errors.New("another download of this file is running")
)

// maxName is the maximum length of a file name in bytes. Most file systems allow 255, which leaves room for a suffix.
const maxName = 200

// Download is one file to download.
type Download struct {
	URL    string
	SHA256 string // empty: not checked
	Size   int64  // bytes; negative: unknown
	// Name is the path in the folder, with "/". See SafePath.
	Name string
	// Replace allows to overwrite another file with that name.
	Replace bool
	// Progress is called with the number of bytes downloaded so far. It may be nil.
	Progress func(int64)
}

func (d Download) path() (string, error) {
	name := path.Clean(d.Name)
	if !fs.ValidPath(name) || name == "." {
		return "", fmt.Errorf("%q is not a valid file name", d.Name)
	}
	return name, nil
}

// Download downloads a file into a folder. fetched is false if the file already exists with the right content.
//
// The file has a temporary name until its size and SHA-256 have been checked. An interrupted download continues where
// it stopped, also in a new process.
func (c *Client) Download(ctx context.Context, dir *os.Root, d Download) (fetched bool, err error) {
	name, err := d.path()
	if err != nil {
		return false, err
	}
	if exists, err := isDownloaded(dir, name, d); exists || err != nil {
		return false, err
	}
	if parent := path.Dir(name); parent != "." {
		if err := dir.MkdirAll(parent, 0o777); err != nil {
			return false, fmt.Errorf("create the directory for %s: %w", name, err)
		}
	}

	part := partName(name, d)
	f, err := dir.OpenFile(part, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return false, fmt.Errorf("create %s: %w", part, err)
	}
	defer filelock.Close(f)
	if err := lock(f); err != nil {
		return false, fmt.Errorf("write %s: %w", name, err)
	}
	if err := c.fetch(ctx, f, d); err != nil {
		if errors.Is(err, ErrHash) || d.SHA256 == "" {
			dir.Remove(part) // the next download cannot continue this one
		}
		return false, fmt.Errorf("fetch %s: %w", name, err)
	}
	if err := dir.Rename(part, name); err != nil {
		return false, fmt.Errorf("rename the download to %s: %w", name, err)
	}
	return true, nil
}

// IsIn reports whether a folder has the file, with the right content.
func (d Download) IsIn(dir *os.Root) (bool, error) {
	exists, err := isDownloaded(dir, d.Name, d)
	if errors.Is(err, ErrExists) {
		return false, nil
	}
	return exists, err
}

// isDownloaded reports whether the file exists with the right content. It returns ErrExists for another file that must
// not be replaced.
func isDownloaded(dir *os.Root, name string, d Download) (bool, error) {
	info, err := dir.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("look at %s: %w", name, err)
	}
	if info.IsDir() {
		return false, fmt.Errorf("%s: %w: it is a directory", name, ErrExists)
	}
	if info.Mode().IsRegular() && d.SHA256 != "" && (d.Size < 0 || info.Size() == d.Size) {
		f, err := dir.Open(name)
		if err != nil {
			return false, fmt.Errorf("look at %s: %w", name, err)
		}
		defer f.Close()
		h := sha256.New()
		if _, err := io.Copy(h, f); err != nil {
			return false, fmt.Errorf("read %s: %w", name, err)
		}
		if hex.EncodeToString(h.Sum(nil)) == d.SHA256 {
			return true, nil
		}
	}
	if !d.Replace {
		return false, fmt.Errorf("%s: %w", name, ErrExists)
	}
	return false, nil
}

// partName returns the temporary name of a download. It depends on name and content, so that a download never continues
// another one.
func partName(name string, d Download) string {
	sum := sha256.Sum256([]byte(name + "\x00" + d.SHA256))
	return path.Join(path.Dir(name), ".consort-"+hex.EncodeToString(sum[:8])+".part")
}

// fetch downloads the missing part of f. It continues after each interruption, as long as new data arrives. Tries
// without new data are limited like those of other calls.
func (c *Client) fetch(ctx context.Context, f *os.File, d Download) error {
	p := &partFile{f: f, hash: sha256.New(), report: d.Progress}
	if d.SHA256 == "" || d.Size < 0 {
		if err := f.Truncate(0); err != nil { // without size and hash, the existing part cannot be checked
			return err
		}
	} else if n, err := io.Copy(p.hash, f); err != nil {
		return err
	} else {
		p.size = n
	}
	if d.Size >= 0 && p.size > d.Size {
		if err := p.restart(); err != nil {
			return err
		}
	}

	retries := c.newRetries(ctx)
	for d.Size < 0 || p.size < d.Size || p.size == 0 {
		before, server := p.size, c.servers.Current()
		err := c.sendOnce(ctx, server, p.request(d))
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			return err
		}
		if p.size > before {
			retries = c.newRetries(ctx)
		}
		if !retries.wait(server, err) {
			return err
		}
	}
	return p.check(d)
}

// partFile is a partly downloaded file.
type partFile struct {
	f      *os.File
	hash   hash.Hash // of the bytes so far
	size   int64     // so far
	report func(int64)
}

func (p *partFile) restart() error {
	p.hash.Reset()
	p.size = 0
	if _, err := p.f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return p.f.Truncate(0)
}

// Write appends to the file and its hash.
func (p *partFile) Write(b []byte) (int, error) {
	n, err := p.f.WriteAt(b, p.size)
	p.hash.Write(b[:n])
	p.size += int64(n)
	if p.report != nil {
		p.report(p.size)
	}
	return n, err
}

// request returns the request for the missing part.
func (p *partFile) request(d Download) *request {
	r := &request{
		method: http.MethodGet, url: d.URL, header: http.Header{"Accept-Encoding": {"identity"}}, repeatable: true,
	}
	if p.size > 0 {
		r.header.Set("Range", "bytes="+strconv.FormatInt(p.size, 10)+"-")
	}
	r.consume = func(resp *http.Response) error {
		from, err := rangeStart(resp)
		if err != nil {
			return err
		}
		if from != p.size {
			if err := p.restart(); err != nil {
				return err
			}
		}
		body := io.Reader(resp.Body)
		if d.Size >= 0 {
			body = io.LimitReader(body, d.Size-p.size+1) // one more byte, to notice if there are too many
		}
		_, err = io.Copy(p, body)
		return err
	}
	return r
}

// rangeStart returns the offset in the file at which the body of a response begins.
func rangeStart(resp *http.Response) (int64, error) {
	if resp.StatusCode != http.StatusPartialContent {
		return 0, nil
	}
	text, ok := strings.CutPrefix(resp.Header.Get("Content-Range"), "bytes ")
	first, _, _ := strings.Cut(text, "-")
	from, err := strconv.ParseInt(first, 10, 64)
	asked := strings.TrimSuffix(strings.TrimPrefix(resp.Request.Header.Get("Range"), "bytes="), "-")
	if !ok || err != nil || first != asked {
		return 0, fmt.Errorf("%w: requested the bytes from %s, got %q", ErrHash, asked, resp.Header.Get("Content-Range"))
	}
	return from, nil
}

func (p *partFile) check(d Download) error {
	if d.Size >= 0 && p.size != d.Size {
		return fmt.Errorf("%w: %d bytes instead of %d", ErrHash, p.size, d.Size)
	}
	if got := hex.EncodeToString(p.hash.Sum(nil)); d.SHA256 != "" && got != d.SHA256 {
		return fmt.Errorf("%w: SHA-256 %s instead of %s", ErrHash, got, d.SHA256)
	}
	return nil
}

// SafePath converts a name from a server to a relative path that stays inside its folder. The path has no hidden files
// and no unusual characters. Different names can become the same path.
func SafePath(name string) string {
	var elements []string
	for e := range strings.SplitSeq(strings.ReplaceAll(name, `\`, "/"), "/") {
		if e = safeElement(e); e != "" {
			elements = append(elements, e)
		}
	}
	if len(elements) == 0 {
		return "_"
	}
	return strings.Join(elements, "/")
}

// SafeName returns the last element of SafePath.
func SafeName(name string) string { return path.Base(SafePath(name)) }

func safeElement(e string) string {
	e = strings.Map(func(r rune) rune {
		if r == utf8.RuneError || !unicode.IsPrint(r) || strings.ContainsRune(`:*?"<>|`, r) {
			return '_'
		}
		return r
	}, e)
	e = strings.TrimSpace(e)
	if e == "" || e == "." {
		return ""
	}
	if plain := strings.TrimLeft(e, ".-"); plain != e {
		e = "_" + plain
	}

	for len(e) > maxName {
		_, n := utf8.DecodeLastRuneInString(e)
		e = e[:len(e)-n]
	}
	return e
}

// lock keeps other processes from writing the same file. A disk without locks does no harm: two downloads write the same
// bytes.
func lock(f *os.File) error {
	if !filelock.Try(f) {
		return ErrLocked
	}
	return nil
}
