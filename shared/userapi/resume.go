package userapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"consort/shared/config"
	"consort/shared/retry"
)

// ResumableFrom is the size in bytes from which Submit and SendSweepFile send a file as a resumable upload.
const ResumableFrom = 32 << 20

const (
	// Pieces begin small, so that a refusal can be read, and grow while they succeed. They have a limit, because a proxy
	// that buffers a request loses all of it.
	firstPiece    = 1 << 20
	smallestPiece = 64 << 10
	largestPiece  = 256 << 20

	defaultAwayFor = 2 * time.Minute
	maxBeginnings  = 4
)

// errNotResumable means that a file must be sent in one request.
var errNotResumable = errors.New("the upload cannot be resumed")

// ErrInterrupted wraps the error of an upload that was begun. Sending the same file again continues it.
var ErrInterrupted = errors.New("the upload was interrupted")

// UploadOptions has the options for sending large files. All may be zero.
type UploadOptions struct {
	// Progress is called often, with the bytes of the file that are sent. They can decrease.
	Progress func(fileName string, sent, size int64)
	// Note is called with sentences that the user should read, for example that an upload begins again.
	Note func(text string)
	// Outage is how long an upload is retried while it does not advance. Zero: DefaultOutage.
	Outage time.Duration
	// AwayFor is how long to wait for the coordinator with the first part, while others answer. Zero: 2 minutes.
	AwayFor time.Duration
	// Following is the size in bytes of the files that are sent later for the same job or sweep. The server accepts a
	// file only if they fit too.
	Following int64
	// InParallel says that other files are sent meanwhile, so that not each of them reserves the room of Following.
	InParallel bool
}

func (t UploadOptions) note(format string, args ...any) {
	if t.Note != nil {
		t.Note(fmt.Sprintf(format, args...))
	}
}

func (t UploadOptions) progress(name string, sent, size int64) {
	if t.Progress != nil {
		t.Progress(name, sent, size)
	}
}

// sender sends one file.
type sender struct {
	client *Client
	UploadOptions
	file     *hashedFile
	name     string
	key      string // the same for the same file, so that another process finds the upload
	metadata string

	upload              *ResumableUpload // nil: it must be begun, or found by its key
	isCurrent           bool             // its offset is that of the server
	sent, reached       int64            // the greatest offsets: of this process, and of any
	piece               int64
	beginnings          int
	failedAt, awaySince time.Time // zero while it advances
	problem             string    // of the server, as the user was told
}

// Upload sends a file as a resumable upload, and returns the upload when it is complete and has the file's SHA-256. It
// continues an earlier upload of the same file. u.Input is not used.
func (c *Client) Upload(ctx context.Context, u Upload, t UploadOptions) (*ResumableUpload, error) {
	key, err := fingerprint(u)
	if err != nil {
		return nil, err
	}
	done, err := c.newSender(u, key, t).run(ctx)
	if err != nil {
		return nil, err
	}
	if now, err := fingerprint(u); err != nil || now != key {
		_ = c.DeleteUpload(ctx, done.ID) // or it expires
		return nil, fmt.Errorf("%s changed while it was being uploaded; upload it again", u.FileName)
	}
	return done, nil
}

// fingerprint tells files apart without reading all of them. The SHA-256 shows at the end if it was wrong.
func fingerprint(u Upload) (string, error) {
	const sample = 1 << 20
	h := sha256.New()
	fmt.Fprintf(h, "%q %d", u.FileName, u.Size)
	if f, ok := u.Content.(interface{ Stat() (fs.FileInfo, error) }); ok {
		if info, err := f.Stat(); err == nil {
			fmt.Fprint(h, " ", info.ModTime().UnixNano())
		}
	}
	for _, offset := range []int64{0, max(0, u.Size-sample)} {
		if _, err := io.Copy(h, io.NewSectionReader(u.Content, offset, min(sample, u.Size))); err != nil {
			return "", fmt.Errorf("read %s: %w", u.FileName, err)
		}
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

func (c *Client) newSender(u Upload, key string, t UploadOptions) *sender {
	const anyType = "application/octet-stream"
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	return &sender{
		client: c, UploadOptions: t, name: u.FileName, key: key, piece: firstPiece,
		file:     &hashedFile{content: u.Content, size: u.Size, hash: sha256.New()},
		metadata: "filename " + encode(strings.ToValidUTF8(u.FileName, "\uFFFD")) + ",filetype " + encode(anyType),
	}
}

func (s *sender) run(ctx context.Context) (*ResumableUpload, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	pause := retry.Backoff{First: 200 * time.Millisecond, Max: 5 * time.Second}
	for {
		isDone, err := s.step(ctx)
		switch {
		case isDone:
			return s.upload, nil
		case s.file.failure() != nil:
			return nil, fmt.Errorf("read %s: %w", s.name, s.file.failure())
		case err == nil:
			if s.failedAt.IsZero() {
				pause.Reset()
			}
			continue
		}
		if err = s.recoverFrom(ctx, err); err == nil {
			err = pause.Wait(ctx, 0)
		}
		if hasCode(err, "too-large") { // sending it again does not help
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w: %w", s.name, ErrInterrupted, err)
		}
	}
}

// begin creates the upload, or finds it.
func (s *sender) begin(ctx context.Context) error {
	upload := new(ResumableUpload)
	err := s.client.do(ctx, &request{
		method: http.MethodPost, path: APIPrefix + "/uploads", repeatable: true, consume: s.client.decodeInto(upload),
		header: http.Header{
			TusHeader: {TusVersion}, KeyHeader: {s.key}, UploadMetadataHeader: {s.metadata},
			UploadLengthHeader:    {strconv.FormatInt(s.file.size, 10)},
			UploadFollowingHeader: {strconv.FormatInt(s.Following, 10)},
		},
	})
	if err == nil {
		s.upload, s.isCurrent, s.sent, s.reached = upload, false, 0, 0
		s.beginnings++
		return nil
	}
	// Over the quota, one request can still succeed if the user already has the file.
	if s.beginnings == 0 && hasCode(err, "over-limit") {
		return notResumable{err}
	}
	return err
}

type notResumable struct{ error }

func (e notResumable) Unwrap() []error { return []error{e.error, errNotResumable} }

func hasCode(err error, code string) bool {
	p, isProblem := errors.AsType[*Problem](err)
	return isProblem && p.Code == code
}

// step sends one request.
func (s *sender) step(ctx context.Context) (isDone bool, err error) {
	switch {
	case s.upload == nil:
		return false, s.begin(ctx)
	case s.upload.State == UploadComplete:
		return s.compare(ctx)
	case !s.isCurrent || s.upload.Offset == s.file.size:
		return false, s.read(ctx)
	}
	return false, s.sendPiece(ctx)
}

func (s *sender) read(ctx context.Context) error {
	upload, query := new(ResumableUpload), url.Values{}
	if s.isCurrent {
		query.Set("wait", "20")
	}
	if err := s.client.getJSON(ctx, uploadPath(s.upload.ID), query, upload); err != nil {
		return err
	}
	if s.sent == 0 && s.reached == 0 && upload.Offset > 0 && upload.State == UploadReceiving {
		s.note("Resuming the upload of %s after %s.", s.name, config.Size(upload.Offset).Decimal())
	}
	if problem := cmp.Or(upload.Problem, "the server is making a safe copy of it"); s.isCurrent &&
		upload.State == UploadStoring && problem != s.problem {
		s.problem = problem
		s.note("%s has arrived; %s.", s.name, problem)
	}
	s.upload, s.isCurrent, s.awaySince = upload, true, time.Time{}
	s.advance(upload.Offset)
	return nil
}

// advance notes an offset that the server has reported.
func (s *sender) advance(offset int64) {
	if offset > s.reached || offset == s.file.size {
		s.reached, s.failedAt = offset, time.Time{}
	}
	s.upload.Offset = offset
	s.showProgress(offset)
}

func (s *sender) showProgress(sent int64) { s.progress(s.name, sent, s.file.size) }

// sendPiece does not use Client.do, because the offset must be read again before a retry.
func (s *sender) sendPiece(ctx context.Context) error {
	offset := s.upload.Offset
	if err := s.hashUpTo(ctx, offset); err != nil {
		return err
	}
	length := min(s.piece, max(smallestPiece, s.client.proxy.pieceLimit()), s.file.size-offset)
	server := s.client.servers.Current()
	s.sent = max(s.sent, offset+length)
	following := s.Following
	if s.InParallel {
		following = 0
	}
	err := s.client.sendOnce(ctx, server, &request{
		method: http.MethodPatch, path: APIPrefix + uploadPath(s.upload.ID), repeatable: true, length: length,
		header: http.Header{
			TusHeader: {TusVersion}, "Content-Type": {PieceType}, UploadOffsetHeader: {strconv.FormatInt(offset, 10)},
			UploadFollowingHeader: {strconv.FormatInt(following, 10)},
		},
		body: func() io.Reader { return &pieceReader{s, offset, offset + length} },
	})
	if err == nil {
		s.piece = min(4*length, largestPiece)
		s.advance(offset + length)
		return nil
	}
	if s.piece = firstPiece; needsPieces(err, length) {
		s.piece = min(firstPiece, max(smallestPiece, length/2))
		if isStatus(err, http.StatusRequestEntityTooLarge) {
			s.isCurrent = false
			return nil // the next piece is smaller
		}
	}
	return err
}

// hashUpTo reads the bytes that an earlier process has sent.
func (s *sender) hashUpTo(ctx context.Context, offset int64) error {
	from := s.file.hashed()
	for buf := make([]byte, min(1<<20, max(0, offset-from))); from < offset; {
		n, err := s.file.ReadAt(buf[:min(int64(len(buf)), offset-from)], from)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if from += int64(n); s.Progress != nil {
			s.Progress("checking the uploaded part of "+s.name, from, offset)
		}
	}
	return nil
}

// compare compares the SHA-256 of a complete upload with that of the file.
func (s *sender) compare(ctx context.Context) (isDone bool, err error) {
	if err := s.hashUpTo(ctx, s.file.size); err != nil {
		return false, err
	}
	if s.upload.SHA256 == s.file.sum() {
		return true, nil
	}
	why := fmt.Sprintf("the data on the server has the SHA-256 %s, but the local file has %s", s.upload.SHA256, s.file.sum())
	return false, s.beginAgain(ctx, why)
}

func (s *sender) beginAgain(ctx context.Context, why string) error {
	if err := s.client.DeleteUpload(ctx, s.upload.ID); err != nil && !IsNotFound(err) {
		return err
	}
	if s.beginnings >= maxBeginnings {
		return fmt.Errorf("the upload was started %d times; %s", s.beginnings, why)
	}
	s.note("Restarting the upload of %s at %s: %s.", s.name, s.client.servers.Current(), why)
	s.upload, s.failedAt, s.awaySince = nil, time.Time{}, time.Time{}
	s.file.reset()
	return nil
}

// recoverFrom returns nil if the upload can go on after an error.
func (s *sender) recoverFrom(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	s.isCurrent = false
	if s.failedAt.IsZero() {
		s.failedAt = time.Now()
		if !isStatus(err, http.StatusConflict) { // another process has sent these bytes
			s.note("The upload of %s is waiting: %v.", s.name, err)
		}
	}
	if hasCode(err, "upload-away") && s.awaySince.IsZero() {
		s.awaySince = time.Now()
	}

	switch {
	case hasCode(err, CodeNoRoom):
		s.failedAt = time.Now() // this is no outage
		return nil
	case s.upload != nil && IsNotFound(err):
		err = s.beginAgain(ctx, "the server no longer has the part that was already uploaded")
	case hasCode(err, "upload-away") && time.Since(s.awaySince) >= cmp.Or(s.AwayFor, defaultAwayFor):
		err = s.beginAgain(ctx, "the coordinator that has the uploaded part is still unreachable or full")
	}
	_, isUnreachable := errors.AsType[*Unreachable](err) // also an unknown name: a laptop that wakes up has no network yet
	mayPass := isUnreachable || IsTemporary(err) || isStatus(err, http.StatusConflict) || isStatus(err, http.StatusLocked)
	if mayPass && time.Since(s.failedAt) < cmp.Or(s.Outage, DefaultOutage) {
		return nil
	}
	return err
}

// pieceReader reads a part of the file, and shows the progress.
type pieceReader struct {
	sender      *sender
	offset, end int64
}

func (r *pieceReader) Read(p []byte) (int, error) {
	if r.offset == r.end {
		return 0, io.EOF
	}
	n, err := r.sender.file.ReadAt(p[:min(int64(len(p)), r.end-r.offset)], r.offset)
	r.offset += int64(n)
	r.sender.showProgress(r.offset)
	return n, err
}

// hashedFile hashes a file while it is read, each byte once. It has a lock, because net/http may still read a body after
// its request has failed.
type hashedFile struct {
	content io.ReaderAt
	size    int64

	mu     sync.Mutex
	hash   hash.Hash
	offset int64 // of the next byte to hash
	err    error // of the first read that failed
}

func (f *hashedFile) ReadAt(p []byte, offset int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.content.ReadAt(p, offset)
	if n < len(p) {
		if err == io.EOF {
			err = errors.New("the file has become shorter")
		}
		f.err = cmp.Or(f.err, err)
		return 0, err
	}
	if known := f.offset - offset; known >= 0 && known < int64(n) {
		f.hash.Write(p[known:])
		f.offset = offset + int64(n)
	}
	return n, nil
}

func (f *hashedFile) hashed() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.offset
}

func (f *hashedFile) failure() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

func (f *hashedFile) sum() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return hex.EncodeToString(f.hash.Sum(nil))
}

func (f *hashedFile) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hash.Reset()
	f.offset = 0
}

// uploadID is the Content of an Upload that has been sent: only its id, or see HeldFolderMark.
type uploadID struct{ *strings.Reader }

// sendLargeFiles sends the files from a size on, and returns all files with their ids in place of their content.
func (c *Client) sendLargeFiles(ctx context.Context, files []Upload, from int64, t UploadOptions) ([]Upload, error) {
	files = slices.Clone(files)
	var large []int
	for i, u := range files {
		if _, isSent := u.Content.(uploadID); !isSent && u.Size >= from && !u.IsFolder() {
			large = append(large, i)
			t.Following += u.Size
		}
	}
	for _, i := range large {
		u := files[i]
		t.Following -= u.Size
		done, err := c.Upload(ctx, u, t)
		if errors.Is(err, errNotResumable) {
			t.note("%s is uploaded in one request, which cannot be resumed: a resumable upload would count as a new "+
				"file, and your storage quota has no space for that; the server may already have the file.", u.FileName)
			continue
		} else if err != nil {
			return nil, err
		}
		files[i].Content, files[i].Size = uploadID{strings.NewReader(done.ID)}, int64(len(done.ID))
	}
	return files, nil
}

// SendSweepFile is UploadSweepFile, but it sends a large file as a resumable upload. name is for messages.
func (c *Client) SendSweepFile(
	ctx context.Context, sweep, name string, f SweepFile, content io.ReaderAt, t UploadOptions,
) error {
	if f.Size < ResumableFrom {
		if err := c.UploadSweepFile(ctx, sweep, f, content, t.Following); !needsPieces(err, f.Size) {
			return err
		}
	}
	done, err := c.Upload(ctx, Upload{FileName: name, Content: content, Size: f.Size}, t)
	if err != nil {
		return err
	}
	return c.do(ctx, &request{
		method: http.MethodPut, path: APIPrefix + sweepPath(sweep) + "/files/" + url.PathEscape(f.SHA256), repeatable: true,
		query: url.Values{"upload": {done.ID}},
	})
}
