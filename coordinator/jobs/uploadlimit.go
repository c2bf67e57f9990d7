package jobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/config"
)

// Uploads stores the files of one request, up to what its user may still store. Without it, a refused request could
// fill the disk.
type Uploads struct {
	service *Service
	owner   string
	max     int64 // bytes of the user's files; 0: no limit
	left    int64 // -1: not read yet
	listed  int   // entries of the folders so far
	holding sync.Mutex
	holds   []func()
}

// Uploads returns where to store the files of one request of p. The caller must call Release.
func (s *Service) Uploads(p auth.Principal) *Uploads {
	return &Uploads{service: s, owner: p.Owner(), left: -1}
}

// Put stores a file. It fails with command.ErrOverLimit if the user may not store so much.
func (u *Uploads) Put(ctx context.Context, r io.Reader, limit int64) (content.File, error) {
	if err := u.reserve(0); err != nil {
		return content.File{}, err
	}
	stored, err := u.put(ctx, r, min(limit, u.left))
	if errors.Is(err, content.ErrTooLarge) && u.left < limit {
		return content.File{}, u.overLimit()
	}
	u.left -= stored.Size
	return stored, err
}

// reserve counts bytes towards the user's limit.
func (u *Uploads) reserve(size int64) error {
	if u.left < 0 {
		if err := u.service.cfg.State.View(u.readLeft); err != nil {
			return err
		}
	}
	if size > u.left {
		return u.overLimit()
	}
	u.left -= size
	return nil
}

func (u *Uploads) overLimit() error {
	return fmt.Errorf("%w: the files of your jobs would need more than %s; delete old jobs",
		command.ErrOverLimit, config.Size(u.max).Text())
}

// put stores and holds a file. Unlike the other methods, it may be called concurrently.
func (u *Uploads) put(ctx context.Context, r io.Reader, limit int64) (content.File, error) {
	stored, err := u.service.cfg.Files.Put(ctx, r, limit)
	if err == nil {
		u.holding.Lock()
		defer u.holding.Unlock()
		u.holds = append(u.holds, u.service.cfg.Files.Hold(stored.SHA256))
	}
	return stored, err
}

// Release ends the request. Until then its files are kept, although no job has them.
func (u *Uploads) Release() {
	for _, release := range u.holds {
		release()
	}
	u.holds = nil
}

func (u *Uploads) readLeft(v *state.View) error {
	used, err := v.Usage(u.owner)
	if err != nil {
		return err
	}
	u.left = math.MaxInt64
	if _, u.max = u.service.cfg.Accounts.Limits(u.owner); u.max > 0 {
		u.left = max(0, u.max-used.Bytes)
	}
	return nil
}
