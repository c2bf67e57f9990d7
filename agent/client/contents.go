package client

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/shared/siteapi"
)

// parallelLists is how many requests the calls of Contents share. Each call has at least one.
const parallelLists = 8

// Content is a file in the answer to Contents.
type Content struct {
	SHA256 string
	Size   int64
	Data   []byte // with that hash; nil if the file is larger than siteapi.SmallContent
}

// Contents fetches many files in few round trips, and calls got for each, from several goroutines. It tries only once,
// and fails only with an error of got. The caller fetches the files that it has not got one by one, which repeats
// requests and names the cause of a failure.
func (c *Client) Contents(ctx context.Context, ref Ref, hashes []string, got func(Content) error) error {
	if len(hashes) == 0 {
		return nil
	}
	lists := max(1, parallelLists/int(c.lists.Add(1)))
	defer c.lists.Add(-1)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(lists)
	for some := range slices.Chunk(hashes, min(len(hashes)/lists+1, siteapi.MaxContents)) {
		g.Go(func() error {
			err := c.contentsOnce(ctx, ref, some, got)
			if local, ok := errors.AsType[*localError](err); ok {
				return local.err
			}
			if err != nil {
				c.cfg.Logger.Debug("cannot download several files in one request", "error", err)
			}
			return nil
		})
	}
	return g.Wait()
}

func (c *Client) contentsOnce(ctx context.Context, ref Ref, hashes []string, got func(Content) error) error {
	r := jsonRequest(path(ref, "contents"), siteapi.ContentsRequest{SHA256: hashes}, 0)
	resp, err := c.download(ctx, r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	body := bufio.NewReader(resp.Body)
	for _, hash := range hashes {
		file, err := readContent(body, hash)
		if err != nil {
			return err
		}
		if file.Size < 0 {
			continue
		}
		if err := got(file); err != nil {
			return &localError{err}
		}
	}
	_, _ = body.ReadByte() // the connection is used again only after the end of the body
	return nil
}

func readContent(r io.Reader, hash string) (Content, error) {
	file := Content{SHA256: hash}
	if err := binary.Read(r, binary.BigEndian, &file.Size); err != nil || file.Size < 0 || file.Size > siteapi.SmallContent {
		return file, err
	}
	file.Data = make([]byte, file.Size)
	if _, err := io.ReadFull(r, file.Data); err != nil {
		return file, err
	}
	if sum := sha256.Sum256(file.Data); hex.EncodeToString(sum[:]) != hash {
		return file, fmt.Errorf("the data downloaded for %s has the wrong SHA-256", hash)
	}
	return file, nil
}
