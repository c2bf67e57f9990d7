package move

import (
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"strings"
	"sync"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/userapi"
)

var oldHashes = map[string]func() hash.Hash{
	"1": sha1.New, "224": sha256.New224, "256": sha256.New, "384": sha512.New384, "512": sha512.New,
}

// readFile completes the outline of an input or a result, and adds its content to the files that are sent.
func (r *jobReader) readFile(ctx context.Context, f located, file userapi.ImportedFile) (userapi.ImportedFile, error) {
	if f.withheld {
		r.note("the input %s is imported without its file %s, which belongs to another user", f.Name, f.Path)
		return file, nil
	}
	if f.missing != nil {
		return file, r.noteMissing(ctx, f)
	}
	sum, old, err := r.hash(ctx, f.at)
	if err != nil {
		return file, err
	}
	switch e := f.Entity; {
	case e.Hash != "" && len(e.Hash) == len(old) && !strings.EqualFold(e.Hash, old):
		r.changed++
		r.note("%s differs from the hash that OPUS stored, %s; the file is imported as it is now", f.Path, e.Hash)
	case e.Hash != "" && len(e.Hash) != len(old):
		r.note("%s was not verified: its hash %s does not match the algorithm in SHA_ALGO", f.Path, e.Hash)
	}
	file.SHA256 = sum
	return file, nil
}

// noteMissing reports a file that is not there, unless OPUS has deleted it on purpose. takeStock counts those.
func (r *jobReader) noteMissing(ctx context.Context, f located) error {
	why := f.missing
	if f.isAbsent() {
		onPurpose, err := r.From.HasDeletedFilesOf(ctx, installation.JobOf(f.Path))
		if onPurpose || err != nil {
			return err
		}
		why = fmt.Errorf("%s is missing", f.Path)
	}
	r.missing++
	r.note("%v; the job is imported without it, and gets it from a later import once it is restored", why)
	return nil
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

// some lists the first of many names.
func some(names []string) string {
	const most = 10
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
