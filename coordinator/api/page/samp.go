package page

import (
	"time"

	"consort/coordinator/auth"
)

// SampHub is where the script of a page looks for a SAMP hub (SAMP 1.3, section 5.2.1).
const SampHub = "http://localhost:21012"

// LinkLife is how long a link to a result or a table works without a login. Programs such as TOPCAT get it by SAMP.
const LinkLife = 10 * time.Minute

// LinkUser returns the user for such a link. Other programs can read it, so it has only what decides about rights.
func LinkUser(p auth.Principal) auth.Principal {
	return auth.Principal{
		Name: p.Name, Anonymous: p.Anonymous, Unrestricted: p.Unrestricted, Guest: p.Guest, Token: p.Token, Link: p.Link,
	}
}
