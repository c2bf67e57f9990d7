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
	"consort/shared/definition"
)

// Sizes of one uploaded file, in bytes.
const (
	DefaultUploadSize = 1 << 40
	MaxUploadSize     = 5 << 40 // the most that an operator can allow; object stores take no more
)

// Uploads stores the files of one request, up to what its user may still store. Without it, a refused request could
// fill the disk.
type Uploads struct {
	service   *Service
	principal auth.Principal
	owner     string
	used      *state.Usage // before the request; nil: not read yet
	max       int64        // bytes of the user's files; 0: no limit
	left      int64
	largest   int64                 // of the inputs that count already, and so can be sent again
	counted   map[content.File]bool // in this request
	listed    int                   // entries of the folders so far
	holding   sync.Mutex
	holds     []func()

	onlyInput *definition.Input // see CheckTotal
	announced int64
}

// Uploads returns where to store the files of one request of p. The caller must call Release.
func (s *Service) Uploads(p auth.Principal) *Uploads {
	return &Uploads{service: s, principal: p, owner: p.Owner(), counted: map[content.File]bool{}}
}

// MaxSize returns the greatest size of a file, in bytes.
func (u *Uploads) MaxSize() int64 { return u.service.cfg.MaxUploadSize }

// Put stores a file. It fails with command.ErrOverLimit if the user may not store so much.
func (u *Uploads) Put(ctx context.Context, r io.Reader, limit int64) (content.File, error) {
	room, err := u.room()
	if err == nil {
		err = u.checkAnnounced(room)
	}
	if err != nil {
		return content.File{}, err
	}
	stored, err := u.put(ctx, r, min(limit, room))
	if errors.Is(err, content.ErrTooLarge) && room < limit {
		return content.File{}, u.overLimit()
	}
	if err != nil {
		return content.File{}, err
	}
	return stored, u.count(stored)
}

// room returns how large the next file or folder can be. Only its hash shows whether it counts already.
func (u *Uploads) room() (int64, error) {
	if u.used == nil {
		if err := u.service.cfg.State.View(u.readLeft); err != nil {
			return 0, err
		}
	}
	return max(u.left, u.largest), nil
}

// count counts a file or folder towards the user's limit, unless it counts already. Without a SHA-256, it is not
// counted if the user has an input of that size.
func (u *Uploads) count(f content.File) error {
	if _, err := u.room(); err != nil || u.max == 0 || u.counted[f] {
		return err
	}
	return u.service.cfg.State.View(func(v *state.View) error {
		if owned, err := v.OwnsInput(u.owner, f.Size, f.SHA256); err != nil || owned {
			return err
		}
		if f.Size > u.left {
			return u.needs(f.Size)
		}
		u.left, u.largest, u.counted[f] = u.left-f.Size, max(u.largest, f.Size), true
		return nil
	})
}

// needs returns the error for a known number of further bytes.
func (u *Uploads) needs(bytes int64) error {
	total := max(u.used.Bytes, u.max-u.left) + bytes
	return fmt.Errorf("%w: %s", command.ErrOverLimit, u.used.OverLimitText(total, u.max))
}

func (u *Uploads) overLimit() error {
	return fmt.Errorf("%w: the files of your jobs would exceed your storage limit of %s; delete old jobs",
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
	u.used, u.left = used, math.MaxInt64
	if _, u.max = u.service.cfg.Accounts.Limits(u.owner); u.max > 0 {
		u.left = max(0, u.max-used.Bytes)
		u.largest, err = v.LargestInput(u.owner)
	}
	return err
}
