package uploads

import (
	"context"
	"errors"

	"consort/coordinator/auth"
	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/state"
)

// CheckRoom fails like filestore.Service.CheckUpload unless there is room for a file of p, and for those that follow.
func (s *Service) CheckRoom(ctx context.Context, p auth.Principal, size, following int64) error {
	return withFollowing(s.cfg.State, p.Owner(), following, func(following int64) error {
		return s.cfg.Files.CheckUpload(ctx, size+following)
	})
}

// reserve reserves room for the rest of an upload, and for the files that follow.
func (r *receiver) reserve(ctx context.Context, t *transfer, record *state.Upload, o order) error {
	err := withFollowing(r.cfg.State, record.Owner, o.Following, func(following int64) error {
		return t.room.Reserve(ctx, record.Size+following, o.Offset)
	})
	if errors.Is(err, filestore.ErrElsewhere) && len(r.cfg.Replica.Others()) > 0 {
		return relayedError{err.Error(), ErrAway} // clients then wait a while, and begin again at another node
	}
	return err
}

// withFollowing calls try with the size of the files that follow an upload. A client does not know which of them have
// arrived earlier. So if they do not fit, the user's complete uploads are taken to be among them.
func withFollowing(st *state.Store, owner string, following int64, try func(following int64) error) error {
	const maxListed = 1000
	err := try(following)
	if following == 0 || !errors.Is(err, content.ErrDiskLow) {
		return err
	}

	var uploads []*state.Upload
	if err := st.View(func(v *state.View) (err error) {
		uploads, err = v.UploadsOf(owner, "", maxListed)
		return err
	}); err != nil {
		return err
	}
	missing := following
	for _, u := range uploads {
		if u.IsFinished() && u.Size <= missing {
			missing -= u.Size
		}
	}
	if missing == following {
		return err
	}
	return try(missing)
}
