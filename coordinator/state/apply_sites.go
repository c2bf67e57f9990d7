package state

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"slices"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// site returns the record of a site, nil when there is none.
func (t *tx) site(name string) *Site {
	s := new(Site)
	if len(name) > ids.MaxName || !t.get(keySite(name), s) {
		return nil
	}
	return s
}

func (t *tx) saveSite(s *Site) {
	t.put(keySite(s.Name), s)
	t.events = append(t.events, Event{Kind: SiteEvent, Site: s.Name})
}

// addSite registers a site or gives it a new enrolment token. An enrolled site keeps its key until the token is used.
func (t *tx) addSite(c *command.AddSite) *command.Result {
	isValid := c.Owner == "" && ids.ValidName(c.Name) ||
		c.Owner != "" && ids.ValidSite(c.Name) && ids.IsSiteOf(c.Name, c.Owner)
	if !isValid || len(c.TokenSha256) != sha256.Size || len(c.Title) > maxText || c.LifeSeconds < 0 {
		return refuse(command.Result_INVALID, "the site's name, title or token is malformed")
	}
	s := t.site(c.Name)
	if s == nil {
		s = &Site{Name: c.Name, AddedUs: t.now, Owner: c.Owner}
	}
	if s.RemovedUs > 0 {
		return refuseRemoved("site", s.Name)
	}
	if bytes.Equal(s.TokenSha256, c.TokenSha256) || bytes.Equal(s.RedeemedSha256, c.TokenSha256) {
		return new(command.Result) // repeated
	}
	if t.has(keySiteToken(c.TokenSha256)) {
		return refuse(command.Result_EXISTS, "this token belongs to another site")
	}
	if s.Owner != "" {
		if refusal := t.giveSite(s); refusal != nil {
			return refusal
		}
	}
	if len(s.TokenSha256) > 0 {
		t.delete(keySiteToken(s.TokenSha256))
	}
	if c.Title != "" {
		s.Title = c.Title
	}
	s.TokenSha256, s.TokenExpiresUs = c.TokenSha256, addSeconds(t.now, c.LifeSeconds)
	t.putBytes(keySiteToken(c.TokenSha256), []byte(c.Name))
	t.saveSite(s)
	t.audit(&AuditEntry{Action: "invite", Kind: "site", Name: s.Name})
	return new(command.Result)
}

// enrolSite gives a public key to the site to which the token belongs. The refusal is the same for unknown, used and
// expired tokens.
func (t *tx) enrolSite(c *command.EnrolSite) *command.Result {
	if len(c.TokenSha256) != sha256.Size || len(c.PublicKey) != ed25519.PublicKeySize {
		return refuse(command.Result_INVALID, "the token or the public key is malformed")
	}
	const badToken = "the enrolment token is unknown, used or expired"
	name, ok := t.getBytes(keySiteToken(c.TokenSha256))
	if !ok {
		return refuse(command.Result_REFUSED, badToken)
	}
	s := t.site(string(name))
	if s == nil || c.Name != "" && c.Name != s.Name {
		return refuse(command.Result_REFUSED, "the enrolment token is not for site %.64q", c.Name)
	}
	if bytes.Equal(s.RedeemedSha256, c.TokenSha256) {
		if bytes.Equal(s.PublicKey, c.PublicKey) && s.RevokedUs == 0 {
			return &command.Result{Site: s.Name} // repeated
		}
		return refuse(command.Result_REFUSED, badToken)
	}
	if t.now >= s.TokenExpiresUs {
		return refuse(command.Result_REFUSED, badToken)
	}
	if refusal := t.checkSiteKey(s, c.PublicKey); refusal != nil {
		return refusal
	}

	if len(s.RedeemedSha256) > 0 {
		t.delete(keySiteToken(s.RedeemedSha256))
	}
	if len(s.PublicKey) > 0 && !bytes.Equal(s.PublicKey, c.PublicKey) {
		s.FormerKeys = append(s.FormerKeys, s.PublicKey)
	}
	s.PublicKey, s.RedeemedSha256, s.TokenSha256, s.TokenExpiresUs = c.PublicKey, c.TokenSha256, nil, 0
	s.EnrolledUs, s.RevokedUs = t.now, 0
	t.putBytes(keySiteKey(c.PublicKey), []byte(s.Name))
	t.saveSite(s)
	t.audit(&AuditEntry{By: command.PrincipalSite + s.Name, Action: "enrol", Kind: "site", Name: s.Name})
	return &command.Result{Site: s.Name}
}

// checkSiteKey refuses a key that another site has or had, and one that this site replaced or that was revoked.
func (t *tx) checkSiteKey(s *Site, public []byte) *command.Result {
	owner, ok := t.getBytes(keySiteKey(public))
	former := slices.ContainsFunc(s.FormerKeys, func(k []byte) bool { return bytes.Equal(k, public) })
	switch {
	case ok && string(owner) != s.Name:
		return refuse(command.Result_EXISTS, "this public key is another site's; make a new one")
	case former, s.RevokedUs != 0 && bytes.Equal(s.PublicKey, public):
		return refuse(command.Result_REFUSED, "this public key was replaced or revoked; make a new one")
	case len(s.FormerKeys) >= maxFormerKeys && !bytes.Equal(s.PublicKey, public):
		return refuse(command.Result_TOO_LARGE, "the site has had %d keys, which is the limit", maxFormerKeys)
	}
	return nil
}

// maxFormerKeys keeps a site's record small.
const maxFormerKeys = 1_000

// revokeSite ends the rights of a site and removes an unused token. Its open attempts stop when their leases expire.
func (t *tx) revokeSite(c *command.RevokeSite) *command.Result {
	s := t.site(c.Name)
	if s == nil {
		return refuse(command.Result_NOT_FOUND, "there is no site %.64q", c.Name)
	}
	isBarred := s.Barred || s.Owner != "" && t.principal != s.Owner
	if s.RevokedUs != 0 && (s.Owner == "" || len(s.TokenSha256) == 0 && isBarred == s.Barred) {
		return new(command.Result)
	}
	s.Barred = isBarred
	if len(s.TokenSha256) > 0 {
		t.delete(keySiteToken(s.TokenSha256))
	}
	s.TokenSha256, s.TokenExpiresUs, s.RevokedUs = nil, 0, t.now
	t.saveSite(s)
	t.audit(&AuditEntry{Action: "revoke", Kind: "site", Name: s.Name})
	return new(command.Result)
}
