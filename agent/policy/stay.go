package policy

import (
	"cmp"
	"time"

	"consort/shared/config"
)

// Stay is the room for results that stay in the work folder instead of being sent. Without it, all are sent.
type Stay struct {
	MaxSize config.Size     `toml:"max_size"`       // of all such results together
	Keep    config.Duration `toml:"keep,omitempty"` // how long each one stays; 0: defaultKeep
}

const defaultKeep = config.Duration(30 * 24 * time.Hour)

// Room returns the bytes of all results, and the seconds for which each stays.
func (s *Stay) Room() (bytes, seconds int64) {
	if s == nil {
		return 0, 0
	}
	return int64(s.MaxSize), int64(cmp.Or(s.Keep, defaultKeep).Std().Seconds())
}

func (s *Stay) emptyLimits(where *config.Positions) []problem {
	switch {
	case s == nil:
	case s.MaxSize <= 0:
		return []problem{{"stay", `max_size is missing or 0; set it to the available space, such as "20 TB", or ` +
			"remove the table"}}
	case where.Has("stay.keep") && s.Keep.Std() < time.Second:
		return []problem{{"stay.keep", "the value is less than a second; remove the key to use the default, 30 days"}}
	}
	return nil
}
