package policy

import (
	"cmp"
	"fmt"

	"consort/shared/config"
)

// Unpack limits the inputs that the agent unpacks, for all rules.
type Unpack struct {
	MaxSize config.Size `toml:"max_size,omitempty"` // of all that one file contains; 0: defaultMaxUnpacked
}

const defaultMaxUnpacked = 20 * config.GiB

// MaxBytes returns the greatest size of all that one file contains.
func (u *Unpack) MaxBytes() int64 { return int64(cmp.Or(u.MaxSize, defaultMaxUnpacked)) }

// emptyLimits finds keys with an empty value, like Policy.emptyLimits.
func (u *Unpack) emptyLimits(where *config.Positions) []problem {
	if where.Has("unpack.max_size") && u.MaxSize == 0 {
		return []problem{{"unpack.max_size", fmt.Sprintf("the value is 0; remove the key to use the default, %v", defaultMaxUnpacked)}}
	}
	return nil
}
