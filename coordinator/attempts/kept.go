package attempts

import (
	"context"
	"errors"
	"fmt"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// unknownJobLife is how long a site keeps the files of a job that a restore from a backup may have lost.
const unknownJobLife = 30 * 24 * time.Hour

// Kept tells a personal site which folders of ended attempts it can remove.
func (s *Service) Kept(ctx context.Context, site string, r siteapi.KeptRequest) (answer siteapi.KeptResponse, _ error) {
	if !ids.IsPersonal(site) || len(r.Attempts) > siteapi.MaxKept {
		return answer, fmt.Errorf("%w: only a personal site can ask which files to keep, and for at most %d "+
			"attempts at once", command.ErrInvalid, siteapi.MaxKept)
	}
	nodes, err := s.cfg.State.Nodes()
	if err != nil {
		return answer, err
	}

	err = s.read(ctx, func(v *state.View) error {
		for _, a := range r.Attempts {
			j, err := v.Job(a.Job)
			if err != nil && !errors.Is(err, state.ErrNotFound) {
				return err
			}

			var isNeeded bool
			if err == nil && (j.Deleted || !ids.IsSiteOfOther(site, j.Owner)) {
				isNeeded = NeedsFolder(j, a.Epoch, a.AllSent)
			} else {
				isNeeded = nodes.Restored && s.cfg.Now().Sub(a.Since) < unknownJobLife
			}
			if !isNeeded {
				answer.Remove = append(answer.Remove, a.AttemptRef)
			}
		}
		return nil
	})
	return answer, err
}

// NeedsFolder reports whether a personal site must keep the folder of an attempt that has ended.
func NeedsFolder(j *state.Job, epoch uint64, allSent bool) bool {
	if j.Deleted || uws.Phase(j.Phase) == uws.Archived {
		return false
	}
	return !allSent || j.ResultsEpoch != epoch
}

// checkHome refuses an archive of a home directory that the attempt has not sealed.
func (s *Service) checkHome(a Attempt, files *siteapi.AttemptFiles) error {
	if files == nil || files.Home == nil {
		return nil
	}
	h := files.Home
	return s.checkSealed(a, siteapi.ManifestFile{Path: siteapi.HomePath, SHA256: h.SHA256, Size: h.Size, Proof: h.Proof})
}
