package attempts

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// StoreLog stores the final log of an attempt, or the provenance that its code wrote. Failed and cancelled attempts
// have them too.
func (s *Service) StoreLog(ctx context.Context, a Attempt, name string, r io.Reader) (siteapi.StoredLog, error) {
	limit := int64(siteapi.MaxLog)
	if name == siteapi.LogProvenance {
		limit = siteapi.MaxProvenance
	} else if err := CheckStream(name); err != nil && name != siteapi.LogPiece {
		return siteapi.StoredLog{}, err
	}
	j, _, err := s.openAttempt(ctx, a)
	if err != nil {
		return siteapi.StoredLog{}, err
	}
	if j.Deleted && ids.IsPersonal(a.Site) { // it has no owner whose quota would count
		return siteapi.StoredLog{}, fmt.Errorf("%w: the job is deleted", command.ErrInvalid)
	}
	ctx = s.cfg.Files.NewReservation(content.Essential).In(ctx) // it reserves nothing ahead, so it needs no Release
	file, err := s.cfg.Files.Put(ctx, countedLog{r, s.arrivalsOf(a.Site, j), a}, limit)
	if errors.Is(err, content.ErrTooLarge) {
		return siteapi.StoredLog{}, fmt.Errorf("%w: the upload of %s may have at most %d bytes", command.ErrTooLarge, name, limit)
	}
	if err != nil {
		return siteapi.StoredLog{}, err
	}
	return siteapi.StoredLog{SHA256: file.SHA256, Size: file.Size, Proof: s.proof(a, name, file.SHA256, file.Size)}, nil
}

// StoreLiveLog receives a chunk of a running attempt's log.
func (s *Service) StoreLiveLog(
	ctx context.Context, a Attempt, name string, offset int64, chunk []byte,
) (siteapi.LiveLogAnswer, error) {
	if err := CheckStream(name); err != nil {
		return siteapi.LiveLogAnswer{}, err
	}
	if offset < 0 || len(chunk) > siteapi.MaxLiveChunk {
		return siteapi.LiveLogAnswer{}, fmt.Errorf(
			"%w: a log chunk of %d bytes at offset %d is too large, or its offset is negative", command.ErrInvalid, len(chunk), offset,
		)
	}
	if _, _, err := s.openAttempt(ctx, a); err != nil {
		return siteapi.LiveLogAnswer{}, err
	}
	return s.cfg.Live.addAtLeader(ctx, liveChunk{a, name, offset, chunk})
}

// CheckStream fails with ErrNotFound unless name is that of standard output or standard error.
func CheckStream(name string) error {
	if name != "stdout" && name != "stderr" {
		return fmt.Errorf("%w: unknown log %q; there are stdout and stderr", command.ErrNotFound, name)
	}
	return nil
}

// proof shows that an attempt sent the bytes of a log or an output. A site that only knows the hash of somebody's file
// cannot make it, and so cannot have the file shown as one of its own job.
func (s *Service) proof(a Attempt, name, sha256sum string, size int64) string {
	h := hmac.New(sha256.New, s.cfg.LogKey)
	fmt.Fprintf(h, "%s\n%d\n%s\n%s\n%d", a.Job, a.Epoch, name, sha256sum, size) // none of them contains a line break
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}

// addEmptyLogs gives a lease the proofs of empty logs, if other jobs keep the empty file in the store.
func (s *Service) addEmptyLogs(v *state.View, l *siteapi.Lease) {
	if record, _ := v.Content(ids.EmptySHA256); record.GetRefs() == 0 || record.GetAtSite() {
		return
	}
	l.EmptyLogs = map[string]string{}
	for _, name := range []string{"stdout", "stderr"} {
		l.EmptyLogs[name] = s.proof(Attempt{Job: l.Job, Epoch: l.Epoch}, name, ids.EmptySHA256, 0)
	}
}

// checkLogs refuses logs that the attempt did not send.
func (s *Service) checkLogs(ctx context.Context, a Attempt, f siteapi.Facts) error {
	for _, l := range f.Logs {
		isProven := hmac.Equal([]byte(l.Proof), []byte(s.proof(a, l.Name, l.SHA256, l.Size)))
		if !isProven || l.Name == siteapi.LogPiece {
			return fmt.Errorf(
				"%w: log %.64q has no valid proof of its upload; upload the log, and send the proof that the "+
					"response contains",
				command.ErrInvalid, l.Name,
			)
		}
		_, err := s.cfg.Files.Stat(l.SHA256)
		if content.IsUnreadable(err) && l.SHA256 == ids.EmptySHA256 { // its proof can be as old as the lease
			if _, err = s.cfg.Files.Put(ctx, strings.NewReader(""), siteapi.MaxLog); err != nil {
				return err
			}
		}
		if content.IsUnreadable(err) { // stored long ago, and removed since
			return fmt.Errorf("%w: the uploaded log %s was removed from the coordinator; the agent must upload it "+
				"again", command.ErrIncomplete, l.Name)
		}
	}
	return nil
}
