package userapi

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"

	"consort/shared/filelist"
)

// FileHashes names stored files. The answer to POST /api/v1/imports/files/check has those that the server lacks.
type FileHashes struct {
	SHA256 []string `json:"sha256"`
}

// ImportFile is a file that an imported job needs.
type ImportFile struct {
	SHA256 string
	Size   int64
	Open   func() (io.ReadCloser, error) // is called only if the server lacks the file
}

// ImportFiles sends the files that the server lacks, each content once, in one stream. The server keeps them for a
// while, so import their jobs next. A file that cannot be read any more, or has changed, is no error: ImportJobs refuses
// its jobs.
func (c *Client) ImportFiles(ctx context.Context, files []ImportFile) error {
	bySum := map[string]ImportFile{}
	var sums []string
	for _, f := range files {
		if _, known := bySum[f.SHA256]; !known {
			bySum[f.SHA256], sums = f, append(sums, f.SHA256)
		}
	}
	var missing []ImportFile
	length := int64(2 * tarBlock) // of the end of the archive
	for part := range slices.Chunk(sums, MaxImportBatch) {
		var answer FileHashes
		if err := c.postImport(ctx, "/files/check", FileHashes{SHA256: part}, &answer); err != nil {
			return err
		}
		for _, sum := range answer.SHA256 {
			if f, asked := bySum[sum]; asked {
				missing, length = append(missing, f), length+tarBlock+(f.Size+tarBlock-1)/tarBlock*tarBlock
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}

	var writers sync.WaitGroup
	defer writers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return c.doAnySize(ctx, &request{
		method: http.MethodPost, path: APIPrefix + "/imports/files", length: length, repeatable: true,
		header: http.Header{"Content-Type": {filelist.TarType}}, stallAfter: importPause,
		body: func() io.Reader {
			r, w := io.Pipe()
			context.AfterFunc(ctx, func() { r.Close() })
			writers.Go(func() { w.CloseWithError(writeImportFiles(w, missing)) })
			return r
		},
	}, 0)
}

const tarBlock = 512 // bytes

func writeImportFiles(w io.Writer, files []ImportFile) error {
	buffer := bufio.NewWriterSize(w, 256<<10)
	archive := tar.NewWriter(buffer)
	for _, f := range files {
		// In this format, a header has one block, however large the file is.
		if err := archive.WriteHeader(&tar.Header{Name: f.SHA256, Size: f.Size, Format: tar.FormatGNU}); err != nil {
			return err
		}
		var sent int64
		if content, err := f.Open(); err == nil {
			sent, _ = io.CopyN(archive, content, f.Size) // after an error of w, the next write fails too
			content.Close()
		}
		if sent == f.Size {
			continue
		}
		if _, err := io.CopyN(archive, zeros{}, f.Size-sent); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), buffer.Flush())
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
