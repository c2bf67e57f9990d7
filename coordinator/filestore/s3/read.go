package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"time"

	"github.com/minio/minio-go/v7"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/shared/ids"
)

// silentFor is how long reads fail at once after one has failed. One poll can need many files.
const silentFor = 5 * time.Second

var errAway = fmt.Errorf("%w: the object store does not answer", content.ErrAway)

// Open opens the file on this node's disk, or else the object.
func (s *Store) Open(sum string) (*content.Reader, error) {
	return filestore.OpenOnDiskOr(s.cfg.Disk, sum, func(error) (*content.Reader, error) { return s.openObject(sum) })
}

func (s *Store) openObject(sum string) (*content.Reader, error) {
	var read string // version
	download := func(offset int64) (io.ReadCloser, int64, error) {
		body, object, err := s.download(sum, offset)
		read = version(object)
		return body, offset + object.Size, err
	}
	damaged := func() {
		s.cfg.Logger.Error("an object is damaged; restore it from a backup, or upload it again", "object", s.key(sum))
		s.damaged.Store(sum, read)
	}
	f, err := filestore.OpenRemote(sum, download, damaged)
	if err != nil || f.Size() <= content.SmallFile {
		return f, err
	}

	file := content.File{SHA256: sum, Size: f.Size()}
	checksums, err := s.checksums(file, f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return content.NewBlockReader(f, file, checksums, damaged), nil
}

// checksums returns those of a large object. If they are missing or do not fit, it reads all of r, which checks the
// SHA-256, and stores new ones.
func (s *Store) checksums(file content.File, r io.Reader) (content.Checksums, error) {
	ctx, key := context.Background(), s.checksumsKey(file.SHA256)
	saved, err := s.readAll(ctx, key, content.ChecksumsSize(file))
	if err != nil && !isMissing(err) {
		return nil, errAway
	}
	if content.Checksums(saved).BelongTo(file) {
		return saved, nil
	}
	made, err, _ := s.uploads.Do(fmt.Sprint(file), func() (any, error) {
		h := content.NewHasher()
		_, err := io.Copy(h, r)
		if err == nil {
			_ = s.putChecksums(ctx, file.SHA256, h.Checksums()) // the next read tries again
		}
		return h.Checksums(), err
	})
	return made.(content.Checksums), err
}

// readAll returns the first bytes of a small object.
func (s *Store) readAll(ctx context.Context, key string, limit int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout+time.Duration(limit/slowestRate)*time.Second)
	defer cancel()
	body, _, _, err := minio.Core{Client: s.client}.GetObject(ctx, s.cfg.Bucket.Name, key, minio.GetObjectOptions{})
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, limit))
}

func (s *Store) download(sum string, offset int64) (io.ReadCloser, minio.ObjectInfo, error) {
	var options minio.GetObjectOptions
	if offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer time.AfterFunc(askTimeout, cancel).Stop()
	b := body{cancel: cancel}
	object, err := s.ask(sum, func() (object minio.ObjectInfo, err error) {
		b.ReadCloser, object, _, err = minio.Core{Client: s.client}.GetObject(ctx, s.cfg.Bucket.Name, s.key(sum), options)
		return object, err
	})
	if err != nil {
		cancel()
		return nil, object, err
	}
	return b, object, nil
}

type body struct {
	io.ReadCloser
	cancel context.CancelFunc
}

func (b body) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}

// Stat returns the size of the file on this node's disk, or else that of the object.
func (s *Store) Stat(sum string) (content.File, error) {
	if file, err := s.cfg.Disk.Stat(sum); err == nil {
		return file, nil
	}
	object, err := s.statObject(sum)
	return content.File{SHA256: sum, Size: object.Size}, err
}

func (s *Store) statObject(sum string) (minio.ObjectInfo, error) {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	return s.ask(sum, func() (minio.ObjectInfo, error) {
		return s.client.StatObject(ctx, s.cfg.Bucket.Name, s.key(sum), minio.StatObjectOptions{})
	})
}

// ask makes a request about an object, and returns the errors of filestore.Store.
func (s *Store) ask(sum string, request func() (minio.ObjectInfo, error)) (object minio.ObjectInfo, err error) {
	if !ids.ValidSHA256(sum) {
		return object, fmt.Errorf("%q: %w", sum, content.ErrNotFound)
	}
	if since := s.silentSince.Load(); since != nil && time.Since(*since) < silentFor {
		return object, errAway
	}
	switch object, err = request(); {
	case isMissing(err):
		return object, fmt.Errorf("%s: %w", sum, content.ErrNotFound)
	case err != nil || object.Size < 0:
		s.cfg.Logger.Warn("read from the object store", "object", s.key(sum), "error", err)
		if minio.ToErrorResponse(err).StatusCode == 0 { // an answer may concern only this object
			s.silentSince.Store(new(time.Now()))
		}
		return object, errAway
	case s.isDamaged(sum, object):
		return object, fmt.Errorf("%s: %w", sum, content.ErrCorrupt)
	}
	return object, nil
}

func (s *Store) isDamaged(sum string, object minio.ObjectInfo) bool {
	damaged, ok := s.damaged.Load(sum)
	return ok && damaged == version(object)
}

// Inspect lists the objects from the first of the files to the last.
func (s *Store) Inspect(ctx context.Context, files []content.File) []filestore.Condition {
	listing, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	first, last := files[0].SHA256, files[len(files)-1].SHA256
	found := map[content.File]bool{}
	err := s.list(listing, s.key(first[:len(first)-1]), func(sum string, object minio.ObjectInfo) bool {
		found[content.File{SHA256: sum, Size: object.Size}] = !s.isDamaged(sum, object)
		return sum < last
	})

	conditions := make([]filestore.Condition, len(files))
	var absent []content.File
	for _, f := range files {
		if !found[f] {
			absent = append(absent, f)
		}
	}
	onDisks := s.inspectDisks(ctx, absent)
	for i, f := range files {
		switch c := onDisks[f]; {
		case found[f]:
			conditions[i] = filestore.Complete
		case err != nil && c == filestore.Lost:
			conditions[i] = filestore.Away
		default:
			conditions[i] = c
		}
	}
	return conditions
}

// list calls fn for the stored files after a key, until it returns false.
func (s *Store) list(ctx context.Context, after string, fn func(sum string, object minio.ObjectInfo) bool) error {
	options := minio.ListObjectsOptions{Prefix: s.prefix(), StartAfter: after, Recursive: true}
	for object := range s.client.ListObjectsIter(ctx, s.cfg.Bucket.Name, options) {
		if object.Err != nil {
			return object.Err
		}
		if sum := path.Base(object.Key); ids.ValidSHA256(sum) && object.Key == s.key(sum) && !fn(sum, object) {
			return nil
		}
	}
	return ctx.Err()
}
