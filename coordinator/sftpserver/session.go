package sftpserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"consort/coordinator/content"
	"consort/shared/failpoint"
)

// maxChannels is how many channels one connection can have. A client needs one, or a few for a higher throughput.
const maxChannels = 8

// session is one connection of a site. It answers the SFTP requests of all its channels.
type session struct {
	server *Server
	site   string
	ctx    context.Context // ends with the connection
	end    func()          // closes the connection
	log    *slog.Logger

	channels atomic.Int32
	handles  atomic.Int32
	lastUse  atomic.Pointer[time.Time] // of a path or a file; nil: none yet
	received atomic.Int64              // bytes of files
}

func (s *session) beginChannel() bool {
	if s.channels.Add(1) > maxChannels {
		s.channels.Add(-1)
		return false
	}
	return true
}

func (s *session) endChannel() { s.channels.Add(-1) }

// serve accepts a channel and serves SFTP on it once the client requests the subsystem sftp. It refuses other requests.
func (s *session) serve(nch ssh.NewChannel) {
	ch, reqs, err := nch.Accept()
	if err != nil {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer ch.Close()
	start := make(chan struct{})
	wg.Go(func() {
		started := false
		for r := range reqs {
			ok := !started && r.Type == "subsystem" && string(r.Payload) == "\x00\x00\x00\x04sftp"
			if r.WantReply && r.Reply(ok, nil) != nil {
				break
			}
			if ok {
				started = true
				close(start)
			}
		}
		if !started {
			close(start) // the client has left, so Serve below ends at once
		}
	})
	<-start

	// Without the allocator of pkg/sftp, which would keep megabytes for each idle channel.
	srv := sftp.NewRequestServer(newHandleFilter(ch), sftp.Handlers{FileGet: s, FilePut: s, FileCmd: s, FileList: s})
	err = srv.Serve()
	if err != nil && !errors.Is(err, io.EOF) {
		s.log.DebugContext(s.ctx, "SFTP session ended", "error", err)
		return
	}
	_, _ = ch.SendRequest("exit-status", false, []byte{0, 0, 0, 0})
}

// lookup parses a path and returns the attempt's folder if the site has its lease.
func (s *session) lookup(p string) (*attemptFolder, Lease, target, error) {
	s.lastUse.Store(new(time.Now()))
	t, err := parseTarget(p)
	if err != nil {
		return nil, Lease{}, t, err
	}
	if t.epoch == 0 {
		return nil, Lease{}, t, sftp.ErrSSHFxPermissionDenied
	}
	a, l, err := s.server.cfg.Uploads.leasedFolder(s.ctx, s.site, t)
	return a, l, t, err
}

// lookupFile is lookup for a path that must be below the attempt's folder.
func (s *session) lookupFile(p string) (*attemptFolder, Lease, string, error) {
	a, l, t, err := s.lookup(p)
	if err == nil && t.rel == "" {
		err = sftp.ErrSSHFxPermissionDenied
	}
	return a, l, t.rel, err
}

// Fileread refuses to read files.
func (s *session) Fileread(*sftp.Request) (io.ReaderAt, error) {
	return nil, sftp.ErrSSHFxPermissionDenied
}

// Filewrite opens a file for writing. It keeps the bytes that are there, unless the client asks to truncate the file.
func (s *session) Filewrite(r *sftp.Request) (io.WriterAt, error) {
	if err := s.takeHandle(); err != nil {
		return nil, s.clientError(r, err)
	}
	h, err := s.openFile(r)
	if err != nil {
		s.handles.Add(-1)
		return nil, s.clientError(r, err)
	}
	return h, nil
}

// takeHandle counts one more open file or directory. Its Close reduces the count.
func (s *session) takeHandle() error {
	if s.handles.Add(1) > int32(s.server.cfg.MaxHandles) {
		s.handles.Add(-1)
		return fmt.Errorf("this SFTP session already has %d open files: %w", s.server.cfg.MaxHandles, ErrLimit)
	}
	return nil
}

func (s *session) openFile(r *sftp.Request) (*handle, error) {
	a, l, rel, err := s.lookupFile(r.Filepath)
	if err != nil {
		return nil, err
	}
	if err := s.server.cfg.Uploads.checkOpen(s.ctx, a, l); err != nil {
		return nil, err
	}
	flags := r.Pflags()
	u, f, err := a.open(rel, l, flags.Trunc, flags.Excl)
	if err != nil {
		return nil, err
	}
	return &handle{session: s, folder: a, upload: u, request: r, lease: l, checked: time.Now()}, f.Close()
}

// Filecmd makes directories, removes and renames files, and reserves room. It refuses links and other attributes.
func (s *session) Filecmd(r *sftp.Request) error {
	switch r.Method {
	case "Mkdir":
		a, l, rel, err := s.lookupFile(r.Filepath)
		if err == nil {
			err = a.mkdir(rel, l)
		}
		return s.clientError(r, err)
	case "Remove", "Rmdir":
		a, _, rel, err := s.lookupFile(r.Filepath)
		if err == nil {
			err = a.remove(rel, r.Method == "Rmdir")
		}
		return s.clientError(r, err)
	case "Rename":
		return s.rename(r, false)
	case "Setstat":
		return s.clientError(r, s.reserve(r))
	default:
		return s.clientError(r, sftp.ErrSSHFxPermissionDenied)
	}
}

// reserve reserves room if the request sets the size of an attempt's folder, and nothing else.
func (s *session) reserve(r *sftp.Request) error {
	a, l, t, err := s.lookup(r.Filepath)
	if err != nil {
		return err
	}
	attributes := r.Attributes()
	if t.rel != "" || r.AttrFlags() != (sftp.FileAttrFlags{Size: true}) || attributes == nil {
		return sftp.ErrSSHFxPermissionDenied
	}
	return s.server.cfg.Uploads.reserve(s.ctx, a, l, int64(min(attributes.Size, math.MaxInt64/2)))
}

// PosixRename is a rename that can replace a file.
func (s *session) PosixRename(r *sftp.Request) error { return s.rename(r, true) }

func (s *session) rename(r *sftp.Request, replace bool) error {
	folder, _, from, err := s.lookupFile(r.Filepath)
	if err != nil {
		return s.clientError(r, err)
	}
	targetFolder, _, to, err := s.lookupFile(r.Target)
	if err == nil && targetFolder != folder {
		err = sftp.ErrSSHFxPermissionDenied
	}
	if err == nil {
		err = folder.rename(from, to, replace)
	}
	return s.clientError(r, err)
}

// Filelist returns information about one file, or lists a directory. All directories above the folders of attempts seem
// to exist and to be empty, so that sites cannot find out about jobs of others.
func (s *session) Filelist(r *sftp.Request) (sftp.ListerAt, error) {
	if r.Method == "Readlink" {
		return nil, s.clientError(r, sftp.ErrSSHFxPermissionDenied)
	}
	if t, err := parseTarget(r.Filepath); err == nil && t.epoch == 0 {
		if r.Method == "List" {
			return &singleEntry{}, nil
		}
		return &singleEntry{info: parentDir(path.Base(r.Filepath))}, nil
	}

	a, _, t, err := s.lookup(r.Filepath)
	if errors.Is(err, ErrBadPath) {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, s.clientError(r, err)
	}
	if r.Method == "List" {
		l, err := s.newLister(a, t.rel)
		return l, s.clientError(r, err)
	}
	info, err := a.stat(t.rel)
	if err != nil {
		return nil, s.clientError(r, err)
	}
	return &singleEntry{info: info}, nil
}

// clientError returns the error that the client gets. It logs errors of the server, and leaves out their paths.
func (s *session) clientError(r *sftp.Request, err error) error {
	var errno syscall.Errno
	var noRoom noRoomError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &noRoom):
		return noRoom
	case errors.Is(err, ErrNoLease):
		return fmt.Errorf("%w: %w", ErrNoLease, sftp.ErrSSHFxNoSuchFile)
	case errors.Is(err, fs.ErrNotExist):
		return sftp.ErrSSHFxNoSuchFile
	case errors.Is(err, fs.ErrExist):
		return errors.New("the file exists")
	case errors.Is(err, sftp.ErrSSHFxPermissionDenied):
		s.log.InfoContext(s.ctx, "SFTP request refused", "method", r.Method, "path", r.Filepath)
		return sftp.ErrSSHFxPermissionDenied
	case errors.Is(err, ErrBadPath), errors.Is(err, ErrLimit), errors.Is(err, ErrSealed), errors.Is(err, errRewrite),
		errors.Is(err, errScattered):
		return err
	case errors.Is(err, content.ErrDiskLow):
		return content.ErrDiskLow
	case errors.Is(err, fs.ErrInvalid):
		return errors.New("the request does not apply to this kind of file")
	}
	s.log.WarnContext(s.ctx, "SFTP request", "method", r.Method, "path", r.Filepath, "error", err)
	if errors.As(err, &errno) {
		return errors.New(errno.Error()) // without the server's path
	}
	return errors.New("internal error")
}

// handle is a file that the client has open. It has a file descriptor only during a write, because each of hundreds of
// sites can have a thousand handles.
type handle struct {
	session *session
	folder  *attemptFolder
	upload  *upload
	request *sftp.Request

	mu      sync.Mutex
	lease   Lease
	checked time.Time
}

// WriteAt writes and hashes bytes.
func (h *handle) WriteAt(b []byte, off int64) (int, error) {
	l, err := h.currentLease()
	if err == nil && (off < 0 || off+int64(len(b)) < off) {
		err = fmt.Errorf("offset %d: %w", off, fs.ErrInvalid)
	}
	if err == nil {
		err = h.session.server.cfg.Uploads.writeInRoom(h.folder, l, len(b), func() error { return h.write(l, b, off) })
	}
	if err != nil {
		return 0, h.session.clientError(h.request, err)
	}
	h.session.received.Add(int64(len(b)))
	failpoint.Here("content-mid-upload")
	return len(b), nil
}

func (h *handle) write(l Lease, b []byte, off int64) error {
	f, err := h.folder.reopen(h.upload)
	if err != nil {
		return err
	}
	return cmp.Or(h.upload.writeAt(h.folder, l, f, b, off), f.Close())
}

// currentLease returns the lease of the attempt. It fails if the lease has ended, up to RecheckLease later.
func (h *handle) currentLease() (Lease, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.checked) < h.session.server.cfg.RecheckLease {
		return h.lease, nil
	}
	l, err := h.session.server.cfg.Uploads.leases.UploadLease(
		h.session.ctx, h.session.site, h.folder.id.job, h.folder.id.epoch,
	)
	if err != nil {
		return Lease{}, err
	}
	h.lease, h.checked = l, time.Now()
	return l, nil
}

// Close closes the file. It does not sync it; the seal does.
func (h *handle) Close() error {
	h.session.lastUse.Store(new(time.Now()))
	h.session.handles.Add(-1)
	return nil
}

// singleEntry is a list of one name, or an empty one.
type singleEntry struct{ info fs.FileInfo }

func (l *singleEntry) ListAt(dst []os.FileInfo, off int64) (int, error) {
	if l.info == nil || off > 0 || len(dst) == 0 {
		return 0, io.EOF
	}
	dst[0] = l.info
	return 1, io.EOF
}

// parentDir is the information about a directory above the folders of attempts: the root, or that of a job. Its value
// is the name.
type parentDir string

func (d parentDir) Name() string     { return string(d) }
func (parentDir) Size() int64        { return 0 }
func (parentDir) Mode() fs.FileMode  { return fs.ModeDir | 0o700 }
func (parentDir) ModTime() time.Time { return time.Time{} }
func (parentDir) IsDir() bool        { return true }
func (parentDir) Sys() any           { return nil }

// lister reads a directory in parts, so that a large one needs little memory.
type lister struct {
	s      *session
	folder *attemptFolder
	rel    string
	dir    *os.File
}

func (s *session) newLister(a *attemptFolder, rel string) (sftp.ListerAt, error) {
	if rel == "" {
		rel = "."
	}
	if err := s.takeHandle(); err != nil {
		return nil, err
	}
	dir, err := a.openEntry(rel)
	if err != nil {
		s.handles.Add(-1)
		return nil, err
	}
	return &lister{s: s, folder: a, rel: rel, dir: dir}, nil
}

func (l *lister) ListAt(dst []os.FileInfo, _ int64) (int, error) {
	entries, err := l.dir.ReadDir(len(dst))
	n := 0
	for _, e := range entries {
		if info, err := l.folder.stat(path.Join(l.rel, e.Name())); err == nil { // otherwise it was removed meanwhile
			dst[n] = info
			n++
		}
	}
	if err == nil && n == 0 {
		return l.ListAt(dst, 0)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		err = errors.New("cannot list the directory") // without the server's path
	}
	return n, err
}

func (l *lister) Close() error {
	l.s.handles.Add(-1)
	return l.dir.Close()
}
