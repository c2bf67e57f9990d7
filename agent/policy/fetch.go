package policy

import (
	"cmp"
	"fmt"

	"consort/shared/config"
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
func (f *Fetch) allows(text string) error {
	u, err := siteapi.ParseURL(text)
	if err != nil {
		return &Refusal{Clause: "fetch.urls", Why: err.Error()}
	}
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
