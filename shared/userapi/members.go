package userapi

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"net/url"
	"os"
	"path"
	"strconv"

	"golang.org/x/sync/errgroup"
)

// TarType is the content type of GET /api/v1/jobs/{id}/results/{result}/tar, which sends a collection as a tar file.
// With offset=N and limit=M, it sends only the M files after the first N, in the order of the MemberList.
const TarType = "application/x-tar"

const (
	parallelDownloads = 8
	maxBatchFiles     = 250     // files in one request
	maxBatchedSize    = 1 << 20 // bytes; a larger file has its own request, which can continue after an interruption
)

// MemberPages returns the pages of the members of a collection. It ends after an error.
func (c *Client) MemberPages(ctx context.Context, job, result string) iter.Seq2[*MemberList, error] {
	return func(yield func(*MemberList, error) bool) {
		for cursor := ""; ; {
			page, err := c.Members(ctx, job, result, cursor)
			if !yield(page, err) || err != nil || page.Next == "" || page.Next == cursor || len(page.Members) == 0 {
				return
			}
			cursor = page.Next
		}
	}
}

// MemberDownloads are files that follow each other in the list of a collection.
type MemberDownloads struct {
	Job, Result string
	Offset      int // number of files before them in the list
	Files       []Download
	// Done is called for each file that is complete, with its index in Files and the result of Client.Download. Calls
	// can be concurrent.
	Done func(i int, fetched bool)
}

// DownloadMembers does the same as Download for each file, but gets many small files with one request.
func (c *Client) DownloadMembers(ctx context.Context, dir *os.Root, m MemberDownloads) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelDownloads)
	for from := 0; from < len(m.Files) && ctx.Err() == nil; {
		to := from + 1
		for to < len(m.Files) && to-from < maxBatchFiles && isSmall(m.Files[from]) && isSmall(m.Files[to]) {
			to++
		}
		b := &batch{MemberDownloads: &m, client: c, folders: folderCache{root: dir}, next: from, end: to}
		g.Go(func() error { return b.download(ctx) })
		from = to
	}
	interrupted := ctx.Err() // Wait cancels ctx
	if err := g.Wait(); err != nil {
		return err
	}
	return interrupted
}

func isSmall(d Download) bool { return d.SHA256 != "" && d.Size >= 0 && d.Size <= maxBatchedSize }

// batch downloads the files from next to end.
type batch struct {
	*MemberDownloads
	client    *Client
	folders   folderCache
	next, end int
}

// download gets each run of missing files as a tar file. Download does the rest: it checks the files that exist, and it
// retries or reports whatever went wrong with a tar file.
func (b *batch) download(ctx context.Context) error {
	defer b.folders.close()
	for useTar := true; b.next < b.end; {
		if useTar {
			if n := b.countMissing(); n > 1 {
				useTar = b.downloadTar(ctx, n) == nil
				continue
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		fetched, err := b.client.Download(ctx, b.folders.root, b.Files[b.next])
		if err != nil {
			return err
		}
		b.Done(b.next, fetched)
		b.next++
	}
	return nil
}

// countMissing returns how many of the next files do not exist.
func (b *batch) countMissing() int {
	for n, d := range b.Files[b.next:b.end] {
		dir, name, err := b.folders.open(d)
		if err != nil {
			return n
		}
		if _, err := dir.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
			return n
		}
	}
	return b.end - b.next
}

func (b *batch) downloadTar(ctx context.Context, n int) error {
	return b.client.sendOnce(ctx, b.client.servers.Current(), &request{
		method: http.MethodGet, repeatable: true, header: http.Header{"Accept-Encoding": {"identity"}},
		path:  APIPrefix + "/jobs/" + url.PathEscape(b.Job) + "/results/" + url.PathEscape(b.Result) + "/tar",
		query: url.Values{"offset": {strconv.Itoa(b.Offset + b.next)}, "limit": {strconv.Itoa(n)}},
		consume: func(resp *http.Response) error {
			archive, buffer := tar.NewReader(resp.Body), make([]byte, 64<<10)
			for range n {
				if _, err := archive.Next(); err != nil { // its name does not matter: the hash identifies the file
					return err
				}
				if err := b.store(b.Files[b.next], archive, buffer); err != nil {
					return err
				}
				b.Done(b.next, true)
				b.next++
			}
			_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // the end of the tar file, so that the connection is used again
			return nil
		},
	})
}

// store writes a file as Download does: under a temporary name, until it has been checked.
func (b *batch) store(d Download, content io.Reader, buffer []byte) error {
	dir, name, err := b.folders.open(d)
	if err != nil {
		return err
	}
	part := path.Base(partName(path.Clean(d.Name), d))
	f, err := dir.OpenFile(part, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := lock(f); err != nil {
		return err
	}

	p := &partFile{f: f, hash: sha256.New(), report: d.Progress}
	if _, err = io.CopyBuffer(p, io.LimitReader(content, d.Size+1), buffer); err == nil {
		err = p.check(d)
	}
	if err != nil {
		return errors.Join(err, dir.Remove(part))
	}
	return dir.Rename(part, name)
}

// folderCache keeps the folder of the last file open, because os.Root opens each folder of a path in every call.
type folderCache struct {
	root *os.Root
	path string
	last *os.Root
}

// open returns the folder of a file, which it creates if needed, and the name of the file in it.
func (c *folderCache) open(d Download) (*os.Root, string, error) {
	name, err := d.path()
	if err != nil {
		return nil, "", err
	}
	if folder := path.Dir(name); c.last == nil || folder != c.path {
		c.close()
		if err := c.root.MkdirAll(folder, 0o777); err != nil {
			return nil, "", fmt.Errorf("create the directory for %s: %w", name, err)
		}
		if c.last, err = c.root.OpenRoot(folder); err != nil {
			return nil, "", err
		}
		c.path = folder
	}
	return c.last, path.Base(name), nil
}

func (c *folderCache) close() {
	if c.last != nil {
		c.last.Close()
		c.last = nil
	}
}
