package jobs

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/content"
	"consort/shared/filelist"
	"consort/shared/meter"
)

// Small files of a folder are stored side by side, because each mostly waits for the disk and for other nodes.
const (
	smallUpload     = 256 << 10 // bytes
	parallelUploads = 32
	copyMemory      = 256 << 10 // bytes, of the store's buffer for each of them
)

// PutFolder stores the files of a tar file, and returns them as the content of a folder with a name. Each file may have
// fileLimit bytes, and all together totalLimit. It fails like Put and filelist.ReadTar.
func (u *Uploads) PutFolder(
	ctx context.Context, name string, archive io.Reader, fileLimit, totalLimit int64,
) (filelist.List, error) {
	room, err := u.room()
	if err != nil {
		return nil, err
	}
	work, failed := errgroup.WithContext(ctx)
	work.SetLimit(parallelUploads)
	put := func(e *filelist.Entry, r io.Reader) error {
		stored, err := u.put(failed, r, e.Size)
		e.SHA256 = stored.SHA256
		return err
	}

	counted := meter.From(ctx)
	list, err := filelist.ReadTar(ctx, archive, name, func(e *filelist.Entry, r io.Reader) error {
		if totalLimit -= e.Size; e.Size > fileLimit || totalLimit < 0 {
			return fmt.Errorf("%.200s: %w", e.Path, content.ErrTooLarge)
		}
		if room -= e.Size; room < 0 {
			return u.overLimit()
		}
		source := &tarSource{r}
		if e.Size > smallUpload || counted.TakeNow(int(e.Size)+copyMemory) != nil {
			return put(e, source)
		}
		data := make([]byte, e.Size)
		if _, err := io.ReadFull(source, data); err != nil {
			return err
		}
		work.Go(func() error {
			defer counted.Release(len(data) + copyMemory)
			return put(e, bytes.NewReader(data))
		})
		return failed.Err()
	}, work.Wait)
	if err != nil {
		return nil, err
	}
	if u.listed += len(list); u.listed > maxListed {
		return nil, errTooManyListed
	}
	return list, u.count(content.File{SHA256: list.Hash(), Size: list.Size() + int64(list.TextSize())})
}

// tarSource marks the errors of a file in a tar file, which the client caused.
type tarSource struct{ r io.Reader }

func (s *tarSource) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	if err != nil && err != io.EOF {
		err = fmt.Errorf("%w: %w", filelist.ErrBadTar, err)
	}
	return n, err
}
