package move

import (
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/userapi"
)

// errMissing is returned for a file that a job is imported without.
var errMissing = errors.New("the file is missing")

// isMissing reports whether a file is not there. After other errors, such as a lack of permission, its job is left out,
// so that a later run can bring it whole.
func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, installation.ErrLink) ||
		errors.Is(err, installation.ErrNoFile)
}

var oldHashes = map[string]func() hash.Hash{
	"1": sha1.New, "224": sha256.New224, "256": sha256.New, "384": sha512.New384, "512": sha512.New,
}

// readFile describes an input or a result. The file of its entity replaces one that is missing.
func (r *jobReader) readFile(ctx context.Context, name, at string, e installation.Entity) (userapi.ImportedFile, error) {
	sum, old, err := r.hash(ctx, at)
	if isMissing(err) && e.Path != "" && e.Path != at {
		if otherSum, otherOld, otherErr := r.hash(ctx, e.Path); !isMissing(otherErr) {
			sum, old, err = otherSum, otherOld, otherErr
		}
	}
	switch {
	case isMissing(err) && r.archived:
		return userapi.ImportedFile{}, errMissing
	case isMissing(err):
		if r.missing++; errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%s is missing", at)
		}
		r.note("%v; the job is imported without it", err)
		return userapi.ImportedFile{}, errMissing
	case err != nil:
		return userapi.ImportedFile{}, err
	case e.Hash != "" && len(e.Hash) == len(old) && !strings.EqualFold(e.Hash, old):
		r.changed++
		r.note("%s differs from the hash that OPUS stored, %s; the file is imported as it is now", at, e.Hash)
	case e.Hash != "" && len(e.Hash) != len(old):
		r.note("%s was not verified: its hash %s does not match the algorithm in SHA_ALGO", at, e.Hash)
	}
	return userapi.ImportedFile{Name: name, FileName: path.Base(at), SHA256: sum, ContentType: e.ContentType,
		FormerID: e.ID, FormerHash: e.Hash}, nil
}

var buffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

// hash returns the SHA-256 of a file and its hash in the way of OPUS, and adds it to the files that are sent.
func (r *jobReader) hash(ctx context.Context, at string) (sum, old string, err error) {
	f, err := r.From.OpenFile(at)
	if err != nil {
		return "", "", err
	}
	defer f.Close()
	buffer := buffers.Get().(*[256 << 10]byte)
	defer buffers.Put(buffer)
	ours, theirs := sha256.New(), oldHashes[r.From.Settings.Hash]()
	size, err := io.CopyBuffer(io.MultiWriter(ours, theirs), r.watch(ctx, f, "reading "+at), buffer[:])
	if err != nil {
		return "", "", err
	}
	sum = hex.EncodeToString(ours.Sum(nil))
	r.bytes += size
	r.files = append(r.files, userapi.ImportFile{SHA256: sum, Size: size, Open: func() (io.ReadCloser, error) {
		f, err := r.From.OpenFile(at)
		if err != nil {
			return nil, err
		}
		return r.watch(ctx, f, "sending "+at), nil
	}})
	return sum, hex.EncodeToString(theirs.Sum(nil)), nil
}

// watched is a file whose reading shows progress, and can be interrupted.
type watched struct {
	io.ReadCloser
	ctx  context.Context
	read int64
	show func(megabytes int64)
}

func (r *jobReader) watch(ctx context.Context, f io.ReadCloser, action string) io.ReadCloser {
	return &watched{ReadCloser: f, ctx: ctx, show: func(megabytes int64) {
		r.Progress(fmt.Sprintf("%s, %s: %d MB", r.progress, action, megabytes))
	}}
}

func (w *watched) Read(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := w.ReadCloser.Read(p)
	const step = 10_000_000
	if w.read += int64(n); w.read/step != (w.read-int64(n))/step {
		w.show(w.read / 1_000_000)
	}
	return n, err
}

// noteUnlisted reports the files among the results of a job that OPUS has never offered.
func (r *jobReader) noteUnlisted(known map[string]bool) error {
	folder := "results/" + r.job.ID
	names, err := r.From.List(folder)
	if isMissing(err) {
		return nil
	}
	if names = slices.DeleteFunc(names, func(name string) bool { return known[folder+"/"+name] }); len(names) > 0 {
		r.note("%s has files that the database does not list as results, so they are not imported: %s", folder, some(names))
	}
	return err
}

// noteLooseFiles reports the entities that get no address, because each file here belongs to a job.
func (m *mover) noteLooseFiles(ctx context.Context) error {
	ids, err := m.From.LooseEntities(ctx)
	if len(ids) > 0 {
		m.note("file", some(ids), "no job has used or produced this file, so it is not imported")
	}
	return err
}

// some lists the first of many names.
func some(names []string) string {
	const most = 10
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
