package jobs

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"errors"
	"fmt"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
)

// ErrNoLink is returned for a wrong key of a result, and for one whose link has ended.
var ErrNoLink = errors.New("this link is not valid any more; ask the owner of the job for a new one")

// ResultKey returns the secret with which everybody can read one result of a job while a link is valid. It is computed
// from the stored link, so it can be shown again, and for results that came after the link. It gives no access to the
// link itself or to other results.
func (s *Service) ResultKey(job string, link *state.Link, result string) string {
	mac := hmac.New(sha256.New, s.cfg.Keys.Results)
	fmt.Fprintf(mac, "%q %x %q", job, link.Sha256, result)
	return base32.StdEncoding.EncodeToString(mac.Sum(nil)[:20])
}

// GetByResultKey returns a job and its result for a ResultKey. It fails with ErrNoLink.
func (s *Service) GetByResultKey(ctx context.Context, id, result, key string) (*Job, *command.Output, error) {
	visitor := auth.Principal{Anonymous: true, Guest: true, IgnoresPublic: true} // so the link also expires for an anonymous job
	err := s.view(ctx, func(v *state.View) error {
		j, err := findJob(v, "", id)
		if err != nil {
			return err
		}
		for _, link := range j.Sharing.GetLinks() {
			if hmac.Equal([]byte(key), []byte(s.ResultKey(j.Id, link, result))) {
				visitor.Link = hex.EncodeToString(link.Sha256)
				return nil
			}
		}
		return ErrNoLink
	})
	var j *Job
	if err == nil {
		j, err = s.Get(ctx, visitor, "", id)
	}
	switch {
	case errors.Is(err, command.ErrNotFound), errors.Is(err, auth.ErrUnauthenticated), errors.Is(err, auth.ErrForbidden):
		return nil, nil, ErrNoLink
	case err != nil:
		return nil, nil, err
	case j.Output(result) == nil:
		return nil, nil, fmt.Errorf("%w: the job has no such result any more", command.ErrNotFound)
	}
	return j, j.Output(result), nil
}
