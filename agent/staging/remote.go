package staging

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"net/http"
	"os"
	"reflect"
	"time"

	"consort/shared/prov"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// Download is a file from a URL that is in the cache.
type Download struct {
	SHA256 string
	Size   int64  // after an error: how far the download has got; after ErrDisk: the least that the file needs
	Scheme string // of the URL that had the file, after redirects
	Target string // where redirects have led, without the query; empty: there were none
	Name   string // that the source gives the file; not safe as a path; may be empty
	Page   Page
}

// outcome is how a download has ended.
type outcome struct {
	begun   time.Time
	address string
	rules   Rules
	file    Download
	err     error
}

// Download brings the present file at a URL into the cache. It always asks the server, but fetches only what the cache
// does not have. Concurrent callers share a request that began after their calls.
//
// It fails with ErrNotAllowed, ErrNoFile, ErrCredential, ErrTooLarge, ErrMismatch or ErrDisk. For other errors, see
// IsTransient. Errors have no secret parts of the URL.
func (c *Cache) Download(ctx context.Context, d *Downloader, address string, rules Rules) (Download, error) {
	if !rules.isPersonal(address) {
		rules.Owner = ""
	}
	reserve := rules.Reserve
	rules.Reserve = nil // functions cannot be compared
	called, key := time.Now(), rules.cacheKey(address)
	l, unlock, err := c.locks.lock(ctx, key)
	if err != nil {
		return Download{}, err
	}
	defer unlock()
	if o := l.last; o != nil && o.begun.After(called) && o.address == address && reflect.DeepEqual(o.rules, rules) {
		return o.file, o.err
	}

	o := &outcome{begun: time.Now(), address: address, rules: rules}
	r := &remoteFile{cache: c, downloader: d, address: address, key: key, rules: rules, reserve: reserve}
	if o.err = r.fetch(ctx); o.err == nil {
		o.file, o.err = r.result(ctx)
	} else if r.part != nil {
		o.file.Size = r.part.n
		if errors.Is(o.err, ErrDisk) {
			o.file.Size = max(r.part.n+r.part.refused, r.note.Version.Size)
		}
	}
	if ctx.Err() == nil && !r.note.Version.Private && !errors.Is(o.err, ErrDisk) { // another caller may have room
		l.last = o
	}
	return o.file, o.err
}

// remoteNote is the note about a URL: which bytes of which version the cache has.
type remoteNote struct {
	Format   int // noteFormat
	Version  remoteVersion
	Checksum digest // that the server named
	Bytes    int64
	SHA256   string // of these bytes
	Complete bool   // false: they are in a partial file

	Name, MediaType string
	Encodings       []string // of these bytes
	PlainSHA256     string   // of the file without them; empty: not known yet
	PlainBytes      int64
}

// noteFormat marks the notes that have the name and the encodings of a file. With any other note, it is fetched again.
const noteFormat = 1

// remoteFile is one download. Its user holds the lock of the key.
type remoteFile struct {
	cache        *Cache
	downloader   *Downloader
	address, key string
	rules        Rules
	reserve      func(size int64) error // see Rules

	note   remoteNote
	part   *verifier
	scheme string
	target string
}

const (
	// maxResumes is how often a download is resumed that gets less than noteInterval further.
	maxResumes = 5
	// noteInterval is the number of bytes after which the progress is stored, for the case that the agent is killed.
	noteInterval = 16 << 20
)

// errOtherVersion means that the server did not confirm what the cache has, and did not send the whole file either.
var errOtherVersion = errors.New("the file has changed")

func (r *remoteFile) fetch(ctx context.Context) error {
	f, err := os.OpenFile(r.cache.part(r.key), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return diskError(err)
	}
	defer f.Close()
	r.part = r.cache.newGrowing(f)
	defer r.part.room.Close()
	if err := r.load(ctx); err != nil {
		return err
	}

	err = r.requestUntilComplete(ctx)
	if r.canResume() && (!endsDownload(err) || errors.Is(err, ErrNoFile)) { // a new signature may follow
		r.cache.added(r.key, r.note.Bytes)
	} else {
		os.Remove(f.Name()) // a complete file has another name already
	}
	return err
}

// load finds out what the cache has of the file, and verifies a partial file.
func (r *remoteFile) load(ctx context.Context) error {
	switch {
	case !r.cache.readNote(r.key, &r.note) || r.note.Format != noteFormat || !r.note.isIdentified():
	case max(r.note.Bytes, r.note.Version.Size) > r.rules.MaxBytes:
	case r.note.Complete:
		if !r.note.Version.Private && r.cache.touch(r.note.SHA256, r.note.Bytes) {
			return nil
		}
	default:
		n, err := io.CopyN(r.part.sum, contextReader{ctx, r.part.f}, r.note.Bytes)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if r.part.n = n; err == nil && r.part.sha256() == r.note.SHA256 {
			return diskError(r.part.f.Truncate(n))
		}
	}
	return r.reset()
}

// reset forgets what the cache has of the file.
func (r *remoteFile) reset() error {
	r.note, r.part.n = remoteNote{}, 0
	r.part.sum.Reset()
	return diskError(r.part.f.Truncate(0))
}

func (r *remoteFile) canResume() bool {
	return !r.note.Complete && r.note.Bytes > 0 && r.note.isIdentified()
}

// endsDownload reports whether a download must not be resumed after an error.
func endsDownload(err error) bool {
	return errors.Is(err, ErrNotAllowed) || errors.Is(err, ErrNoFile) || errors.Is(err, ErrTooLarge) ||
		errors.Is(err, ErrDisk) || errors.Is(err, ErrMismatch)
}

func (r *remoteFile) requestUntilComplete(ctx context.Context) error {
	var pause retry.Backoff
	for resumes, reached := 0, r.part.n; ; resumes++ {
		err := r.request(ctx)
		if r.part.n >= reached+noteInterval {
			resumes, reached = 0, r.part.n
			pause.Reset()
		}
		if !r.canResume() || endsDownload(err) || errors.Is(err, errSlow) || resumes == maxResumes ||
			errors.Is(err, ErrCredential) || RetryAfter(err) > 0 || pause.Wait(ctx, 0) != nil {
			return err
		}
	}
}

// request asks for what is missing. If the file has changed, it asks for all of it. What the cache has stays
// until another version arrives, because the cause may be a login that has ended.
func (r *remoteFile) request(ctx context.Context) error {
	err := r.downloader.request(ctx, r.address, r.rules, r.header(), r.receive)
	if !errors.Is(err, errOtherVersion) {
		return err
	}
	return r.downloader.request(ctx, r.address, r.rules, nil, r.receive)
}

// header returns the header fields that keep the server from sending what the cache has.
func (r *remoteFile) header() http.Header {
	switch {
	case r.canResume():
		return http.Header{"Range": {fmt.Sprintf("bytes=%d-", r.note.Bytes)}}
	case !r.note.Complete:
		return nil
	case r.note.Version.ETag != "" && !r.note.Version.AnyQuery && r.note.Checksum == digest{}:
		// The answer 304 has no size and no checksum.
		return http.Header{"If-None-Match": {r.note.Version.ETag}}
	}
	// If-Modified-Since would miss a file that was replaced with an older one.
	return http.Header{"Range": {"bytes=0-0"}}
}

func (r *remoteFile) receive(resp *http.Response, body io.Reader) error {
	r.scheme, r.target = resp.Request.URL.Scheme, redirectTarget(resp)
	version, offset := r.rules.versionOf(resp)
	switch code, isSame := resp.StatusCode, r.note.isConfirmedBy(version, resp.Header); {
	case r.note.Complete && isSame && !version.Private:
		return nil
	case r.note.Complete && code == http.StatusNotModified && version.Source == r.note.Version.Source:
		return nil
	case code == http.StatusPartialContent && version.Size > r.rules.MaxBytes:
		return fmt.Errorf("%w: it has %d bytes; the limit is %d", ErrTooLarge, version.Size, r.rules.MaxBytes)
	case code == http.StatusPartialContent && isSame && r.canResume() && offset == r.note.Bytes:
		r.note.Version.Size = version.Size
		return r.store(body)
	case code != http.StatusOK:
		return errOtherVersion
	}

	if r.canResume() && r.rules.Credential != nil && r.note.MediaType != "text/html" {
		var start bytes.Buffer
		if page, err := pageOf(io.TeeReader(body, &start), ""); err != nil {
			return err
		} else if page != NoPage {
			return fmt.Errorf("%w: the server sent a web page instead of the rest of the file", ErrCredential)
		}
		body = io.MultiReader(&start, body)
	}
	if err := r.reset(); err != nil {
		return err
	}
	asked, err := siteapi.ParseURL(r.address)
	if err != nil {
		return err
	}
	r.note = remoteNote{Format: noteFormat, Version: version, Checksum: digestOf(resp.Header), Name: nameOf(asked, resp)}
	r.note.MediaType, _, _ = mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if r.note.Encodings, err = encodingsOf(resp.Header); err != nil {
		return err
	}
	return r.store(body)
}

// store adds the rest of the file to the partial file.
func (r *remoteFile) store(body io.Reader) error {
	if size := r.note.Version.Size; size > smallFile {
		if err := r.expect(size); err != nil {
			return diskError(err)
		}
	}
	for {
		n, err := io.Copy(r.part, io.LimitReader(body, noteInterval))
		r.note.Bytes, r.note.SHA256 = r.part.n, r.part.sha256()
		r.cache.writeNote(r.key, r.note)
		var disk *fs.PathError
		switch {
		case errors.As(err, &disk):
			return diskError(err)
		case err != nil:
			return err
		case n < noteInterval:
			return r.complete()
		}
	}
}

// expect reserves the room of the caller's copy, and of the rest of the partial file.
func (r *remoteFile) expect(size int64) error {
	if r.reserve != nil {
		if err := r.reserve(size); err != nil {
			return err
		}
	}
	return r.part.expect(size)
}

// complete verifies the partial file, and stores it by its SHA-256.
func (r *remoteFile) complete() error {
	switch size := r.note.Version.Size; {
	case r.note.Bytes < size:
		return io.ErrUnexpectedEOF
	case size >= 0 && r.note.Bytes > size:
		return ErrMismatch
	}
	if err := r.checkDigest(); err != nil {
		return err
	}
	if err := r.cache.store(r.part.f.Name(), r.note.SHA256, r.note.Bytes); err != nil {
		return diskError(err)
	}
	r.note.Complete = true
	r.cache.writeNote(r.key, r.note)
	return nil
}

// checkDigest compares the partial file with the checksum that the server has named. The checksum covers the encoded
// bytes, unless a proxy has added the encoding.
func (r *remoteFile) checkDigest() error {
	want := r.note.Checksum
	if want == (digest{"sha-256", r.note.SHA256}) {
		return nil
	}
	ok, err := want.matches(io.NewSectionReader(r.part.f, 0, r.note.Bytes))
	if err != nil {
		return diskError(err)
	}
	if !ok && len(r.note.Encodings) > 0 {
		err = decode(io.NewSectionReader(r.part.f, 0, r.note.Bytes), r.note.Encodings, func(plain io.Reader) (err error) {
			ok, err = want.matches(io.LimitReader(plain, r.rules.MaxBytes))
			return err
		})
	}
	if !ok && err == nil {
		return fmt.Errorf("%w: its %s digest differs from the digest that the server reported", ErrMismatch, want.Algorithm)
	}
	return err
}

// result describes the complete file, without its encodings.
func (r *remoteFile) result(ctx context.Context) (Download, error) {
	d := Download{SHA256: r.note.SHA256, Size: r.note.Bytes, Scheme: r.scheme, Target: r.target, Name: r.note.Name}
	if len(r.note.Encodings) > 0 {
		if err := r.storePlain(ctx); err != nil {
			return Download{Size: r.note.PlainBytes}, fmt.Errorf("fetch %s: %w", prov.PublicURL(r.address), err)
		}
		d.SHA256, d.Size = r.note.PlainSHA256, r.note.PlainBytes
	}
	err := r.cache.Use(d.SHA256, func(f *os.File) (err error) {
		d.Page, err = pageOf(f, r.note.MediaType)
		return diskError(err)
	})
	return d, err
}

// storePlain brings the file without its encodings into the cache. The encoded file stays there too, because the
// server's validators are about it.
func (r *remoteFile) storePlain(ctx context.Context) error {
	n := &r.note
	if n.PlainBytes <= r.rules.MaxBytes && r.cache.touch(n.PlainSHA256, n.PlainBytes) {
		return nil
	}
	return r.cache.Use(n.SHA256, func(f *os.File) (err error) {
		if err := CopyVerified(ctx, io.Discard, f, n.SHA256); err != nil {
			return err
		}
		remove := encodingsToRemove(io.NewSectionReader(f, 0, n.Bytes), n.Encodings, n.Name, n.MediaType)
		n.PlainSHA256, n.PlainBytes, err = r.cache.Add(func(w io.Writer) error {
			return decode(f, remove, func(plain io.Reader) error {
				_, err := io.Copy(w, http.MaxBytesReader(nil, io.NopCloser(contextReader{ctx, plain}), r.rules.MaxBytes))
				return err
			})
		})
		var tooLarge *http.MaxBytesError
		switch {
		case err == nil:
			r.cache.writeNote(r.key, r.note)
		case errors.As(err, &tooLarge):
			return fmt.Errorf("%w after decompression: the limit is %d bytes", ErrTooLarge, r.rules.MaxBytes)
		case ctx.Err() == nil && !errors.Is(err, ErrNoFile):
			return diskError(err)
		}
		return err
	})
}

func diskError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrDisk, err)
}
