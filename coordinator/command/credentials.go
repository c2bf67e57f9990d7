package command

import (
	"slices"
	"time"

	"consort/shared/siteapi"
)

// CredentialFor returns the credential with the longest prefix of an input's URL, or nil, and the URL that a site
// fetches.
func CredentialFor(all []*Credential, address string) (found *Credential, fetchURL string) {
	if len(all) > 0 {
		u, err := siteapi.ParseInputURL(address)
		longest := 0
		for _, c := range all {
			for _, prefix := range c.Prefixes {
				if err == nil && len(prefix) > longest && siteapi.HasPrefix(u, prefix) {
					found, longest = c, len(prefix)
				}
			}
		}
	}
	return found, siteapi.FetchURL(address, found.GetEndpoint(), found.GetRegion())
}

// HasExpired reports whether the credential is known to have ended at a time.
func (c *Credential) HasExpired(now time.Time) bool {
	return c.ExpiresUs > 0 && c.ExpiresUs <= now.UnixMicro()
}

// RefusedPortal returns the first of the portals of a job that may not use the credential, or "".
func (c *Credential) RefusedPortal(portals []string) string {
	for _, origin := range portals {
		if !slices.Contains(c.GetPortals(), origin) {
			return origin
		}
	}
	return ""
}
