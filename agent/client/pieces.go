package client

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"consort/shared/siteapi"
)

// Sizes of the pieces of a body, in bytes. The first is below the default limit of common proxies.
const (
	firstPiece    = 512 << 10
	smallestPiece = 32 << 10
)

// deliver sends a request about an attempt until it is answered. If a proxy refuses the body as too large, it is sent
// in pieces. If it refuses the smallest pieces too, the error is the proxy's.
func (c *Client) deliver(ctx context.Context, ref Ref, r *request, answer any) error {
	refusal := c.repeatCall(ctx, r, answer)
	for size := firstPiece; isTooLargeForProxy(refusal) && size >= smallestPiece; size /= 2 {
		pieces, err := c.sendPieces(ctx, ref, r, size)
		if isTooLargeForProxy(err) {
			continue
		}
		if err == nil {
			err = c.repeatCall(ctx, r.encoded(siteapi.EncodingPieces, pieces), answer)
		}
		return err
	}
	return refusal
}

// sendPieces stores the body of a request in pieces of size bytes, and returns their list as JSON.
func (c *Client) sendPieces(ctx context.Context, ref Ref, r *request, size int) ([]byte, error) {
	body, left, err := r.body()
	if err != nil {
		return nil, &localError{err}
	}
	defer body.Close()

	var pieces []siteapi.StoredLog
	for left > 0 {
		data := make([]byte, min(left, int64(size)))
		if _, err := io.ReadFull(body, data); err != nil {
			return nil, &localError{err}
		}
		left -= int64(len(data))

		var stored siteapi.StoredLog
		err := c.repeatCall(ctx, logRequest(ref, siteapi.LogPiece, int64(len(data)), bytesBody(data)), &stored)
		if err != nil {
			return nil, err
		}
		pieces = append(pieces, stored)
	}
	return json.Marshal(pieces)
}

// callCompressed is call for a request that belongs to no attempt. If a proxy refuses it as too large, it is sent with
// gzip.
func (c *Client) callCompressed(ctx context.Context, r *request, answer any) error {
	refusal := c.call(ctx, r, answer)
	if !isTooLargeForProxy(refusal) {
		return refusal
	}
	body, _, err := r.body()
	if err != nil {
		return err
	}
	defer body.Close()

	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := io.Copy(w, body); errors.Join(err, w.Close()) != nil {
		return refusal
	}
	return c.call(ctx, r.encoded("gzip", packed.Bytes()), answer)
}

// encoded returns the request with another form of its body.
func (r request) encoded(encoding string, body []byte) *request {
	r.header, r.body = http.Header{"Content-Encoding": {encoding}}, bytesBody(body)
	return &r
}
