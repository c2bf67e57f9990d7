package attempts

import (
	"crypto/hmac"
	"fmt"
	"io"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/shared/siteapi"
)

// JoinPieces returns the body of a request that an attempt has stored in pieces; see siteapi.EncodingPieces. Nothing
// refers to the pieces, so housekeeping removes them.
func (s *Service) JoinPieces(a Attempt, pieces []siteapi.StoredLog, limit int64) (io.ReadCloser, error) {
	var size int64
	for i, p := range pieces {
		if !hmac.Equal([]byte(p.Proof), []byte(s.proof(a, siteapi.LogPiece, p.SHA256, p.Size))) {
			return nil, fmt.Errorf("%w: the agent sent a file in pieces, and piece %d has no valid proof of its upload",
				command.ErrInvalid, i)
		}
		if size += p.Size; size > limit {
			return nil, fmt.Errorf("%w: the pieces of the uploaded file total more than %d bytes", command.ErrTooLarge, limit)
		}
	}
	return &joinedPieces{files: s.cfg.Files, left: pieces}, nil
}

// joinedPieces reads stored files one after the other. Only one of them is open at a time.
type joinedPieces struct {
	files Files
	left  []siteapi.StoredLog
	open  *content.Reader // nil: between two pieces
}

func (j *joinedPieces) Read(b []byte) (int, error) {
	if j.open == nil {
		if len(j.left) == 0 {
			return 0, io.EOF
		}
		f, err := j.files.Open(j.left[0].SHA256)
		if content.IsUnreadable(err) {
			return 0, fmt.Errorf("%w: a piece of the uploaded file was removed from the coordinator; the agent "+
				"must upload it again", command.ErrIncomplete)
		}
		if err != nil {
			return 0, err
		}
		j.open, j.left = f, j.left[1:]
	}
	n, err := j.open.Read(b)
	if err == io.EOF {
		err = j.Close()
	}
	return n, err
}

func (j *joinedPieces) Close() error {
	f := j.open
	if j.open = nil; f == nil {
		return nil
	}
	return f.Close()
}
