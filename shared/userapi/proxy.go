package userapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
)

const (
	// MethodHeader makes a POST to the JSON API count as a PATCH, for proxies that refuse that method.
	MethodHeader = "X-HTTP-Method-Override"
	// RestHeader has the id of a complete upload with the rest of a request's body, for proxies that limit its size.
	// The request deletes the upload.
	RestHeader = "Consort-Rest-Of-Body"
)

// proxyLimits is what a client has learnt about a proxy in front of its server.
type proxyLimits struct {
	refusesPatch atomic.Bool
	refusedSize  atomic.Int64 // of the last body that was too large; 0: none
}

// learn notes why a proxy has refused a request, and reports whether sending it again can help.
func (l *proxyLimits) learn(r *request, err error) bool {
	if isOfProxy(err, http.StatusRequestEntityTooLarge) {
		l.refusedSize.Store(r.length)
	}
	if r.method != http.MethodPatch ||
		!isOfProxy(err, http.StatusBadRequest, http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusNotImplemented) {
		return false
	}
	l.refusesPatch.Store(true)
	return true
}

// pieceLimit returns how large a piece of an upload may be.
func (l *proxyLimits) pieceLimit() int64 { return cmp.Or(l.refusedSize.Load()/2, largestPiece) }

// isOfProxy reports whether an error is an answer with one of some statuses that Consort has not written.
func isOfProxy(err error, statuses ...int) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && p.Type == "" && slices.Contains(statuses, p.Status)
}

// needsPieces reports whether a request with so many bytes may have failed because of its size. Some proxies close the
// connection before their answer can be read.
func needsPieces(err error, length int64) bool {
	_, isBroken := errors.AsType[*Unreachable](err)
	return length > smallestPiece &&
		(isOfProxy(err, http.StatusRequestEntityTooLarge) || isBroken && IsTemporary(err) && !neverSent(err))
}

// doAnySize is do for a repeatable request that can be too large for a proxy. Its body then goes as an upload, except for
// the first private bytes: they may have secrets, and uploads are stored without encryption.
func (c *Client) doAnySize(ctx context.Context, r *request, private int64) error {
	private = max(1, private)
	if refused := c.proxy.refusedSize.Load(); refused == 0 || r.length-private < refused {
		if err := c.do(ctx, r); !needsPieces(err, r.length) || private >= r.length {
			return err
		}
	}
	for try := 1; ; try++ {
		if err := c.doWithUpload(ctx, *r, private); !hasCode(err, codeFilesGone) || try == maxSendings {
			return err
		}
	}
}

const (
	// codeFilesGone means that another request has used or released what was sent for this one.
	codeFilesGone = "files-gone"
	maxSendings   = 3
)

func (c *Client) doWithUpload(ctx context.Context, r request, private int64) error {
	start, body := make([]byte, private), r.body()
	if _, err := io.ReadFull(body, start); err != nil {
		return err
	}
	rest, err := c.uploadStream(ctx, body)
	if err != nil {
		return fmt.Errorf("sending the request whole failed, and so did sending it in pieces: %w", err)
	}

	r.body, r.length = func() io.Reader { return bytes.NewReader(start) }, private
	r.header.Set(RestHeader, rest.ID)
	if err = c.do(ctx, &r); err != nil {
		_ = c.DeleteUpload(ctx, rest.ID) // it may not have arrived
	}
	return err
}

func (c *Client) uploadStream(ctx context.Context, r io.Reader) (*ResumableUpload, error) {
	f, err := os.CreateTemp("", "consort-request-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	size, err := io.Copy(f, r)
	if err != nil {
		return nil, err
	}
	return c.Upload(ctx, Upload{FileName: filepath.Base(f.Name()), Content: f, Size: size}, UploadOptions{})
}

// checkNoSecretVaries refuses what the server would refuse only after an upload has stored the secrets.
func (c *Client) checkNoSecretVaries(ctx context.Context, s *SubmitSweep) error {
	var d struct {
		Content struct {
			Parameters []struct {
				Name   string
				Secret bool
			}
		}
	}
	if err := c.getJSON(ctx, "/definitions/"+url.PathEscape(s.Definition), nil, &d); err != nil {
		return err
	}
	varied := slices.Clone(cmp.Or(s.Rows, new(RowsTable)).Columns)
	for _, each := range s.Each {
		varied = append(varied, each.Name)
	}
	for _, p := range d.Content.Parameters {
		isNamed := func(name string) bool { return strings.EqualFold(strings.TrimSpace(name), p.Name) }
		if p.Secret && slices.ContainsFunc(varied, isNamed) {
			return &Problem{Status: http.StatusBadRequest, Code: "invalid", Detail: p.Name + ": " + SecretCannotVary}
		}
	}
	return nil
}

// SecretCannotVary is why a sweep is refused that has a secret parameter in its rows.
const SecretCannotVary = "a secret cannot be varied, because the sweep's table would show it"
