package policy

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/url"
	"time"

	"consort/shared/config"
	"consort/shared/lazyregexp"
	"consort/shared/prov"
	"consort/shared/siteapi"
)

// Fetch says which inputs the agent may fetch by their URLs, for all rules.
type Fetch struct {
	URLs    []string    `toml:"urls,omitempty"`     // patterns for siteapi.CheckURLPattern; none: nothing is fetched
	MaxSize config.Size `toml:"max_size,omitempty"` // of one file; 0: DefaultMaxFetch
}

// DefaultMaxFetch is the greatest size of a fetched file if the policy does not set one.
const DefaultMaxFetch = 10 * config.GiB

// allows returns nil if a URL may be fetched, or a *Refusal.
func (f *Fetch) allows(u *url.URL) error {
	if !siteapi.URLAllowed(f.URLs, u) {
		return &Refusal{Clause: "fetch.urls",
			Why: fmt.Sprintf("%s does not match any allowed URL", prov.PublicURL(u.String()))}
	}
	return nil
}

// MaxBytes returns the greatest size of a fetched file.
func (f *Fetch) MaxBytes() int64 { return int64(cmp.Or(f.MaxSize, DefaultMaxFetch)) }

// emptyLimits finds keys with an empty value, like Policy.emptyLimits.
func (f *Fetch) emptyLimits(where *config.Positions) []problem {
	var found []problem
	if where.Has("fetch.urls") && len(f.URLs) == 0 {
		found = append(found, problem{"fetch.urls", "the list is empty; to allow no downloads, remove the key"})
	}
	if where.Has("fetch.max_size") && f.MaxSize == 0 {
		found = append(found, problem{"fetch.max_size", fmt.Sprintf("the value is 0; remove the key to use the "+
			"default, %v", DefaultMaxFetch)})
	}
	return found
}

func (f *Fetch) problems() []problem {
	if len(f.URLs) > siteapi.MaxURLPatterns {
		return []problem{{"fetch.urls",
			fmt.Sprintf("there are %d patterns; the limit is %d", len(f.URLs), siteapi.MaxURLPatterns)}}
	}
	var all []problem
	for i, pattern := range f.URLs {
		if err := siteapi.CheckURLPattern(pattern); err != nil {
			all = append(all,
				problem{fmt.Sprintf("fetch.urls[%d]", i), fmt.Sprintf("%.100q is not a valid pattern: %v", pattern, err)})
		}
	}
	return all
}

// Cache is a folder in which codes keep what they download, such as the tables of astropy.
type Cache struct {
	Path     string `toml:"path,omitempty"`      // absolute, and the same on the compute nodes; empty: there is none
	ReadOnly bool   `toml:"read_only,omitempty"` // all jobs read Path; false: each owner has a folder in it
}

var notInFolderName = lazyregexp.New(`[^A-Za-z0-9]+`)

// ownerFolder returns the name of an owner's folder in the cache. The hash keeps apart owners whose names differ only
// in case or in characters that are left out.
func ownerFolder(owner string) string {
	sum := sha256.Sum256([]byte(owner))
	return fmt.Sprintf("%.32s_%x", notInFolderName.ReplaceAllString(owner, "_"), sum[:12])
}

func (c Cache) problems() []problem {
	if c == (Cache{}) {
		return nil
	}
	return mountProblems("cache.path", c.Path)
}

// Energy has the factors for the estimate of energy and emissions. There are no defaults.
type Energy struct {
	WattsPerCore float64  `toml:"watts_per_core"`          // with its share of the memory
	WattsPerGPU  float64  `toml:"watts_per_gpu,omitempty"` // missing: the energy of jobs with GPUs is unknown
	PUE          float64  `toml:"pue"`                     // power usage effectiveness
	GramsPerKWh  *float64 `toml:"grams_co2e_per_kwh"`      // of the electricity; it may be 0
}

// Factors returns the factors of a valid policy for a poll, or nil if it has none.
func (e *Energy) Factors() *siteapi.Energy {
	if e == nil {
		return nil
	}
	return &siteapi.Energy{WattsPerCore: e.WattsPerCore, WattsPerGPU: e.WattsPerGPU, PUE: e.PUE, GramsPerKWh: *e.GramsPerKWh}
}

func (e *Energy) problems() []problem {
	switch {
	case e == nil:
		return nil
	case e.GramsPerKWh == nil:
		return []problem{{"energy", "grams_co2e_per_kwh is missing"}}
	}
	if key, text := e.Factors().Problem(); key != "" {
		return []problem{{"energy." + key, text}}
	}
	return nil
}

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
