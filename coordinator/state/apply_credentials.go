package state

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// Limits of credentials. They are a part of their user's record.
const (
	maxCredentials    = 30
	maxCredentialSize = 4 << 10 // bytes, without the secret
)

// Credential returns the user's credential with a name, or nil.
func (u *User) Credential(name string) *command.Credential {
	for _, c := range u.GetCredentials() {
		if c.Name == name {
			return c
		}
	}
	return nil
}

// IsKeyExposed reports whether the site has had a job while its jobs could get its present key. Whoever has that key
// can claim that the site is protected, so only a new key ends this.
func (s *Site) IsKeyExposed() bool {
	return len(s.ExposedKey) > 0 && bytes.Equal(s.ExposedKey, s.PublicKey)
}

func (t *tx) saveCredential(c *command.SaveCredential) *command.Result {
	u, next := new(User), proto.CloneOf(c.Credential)
	if !ValidUser(c.User) || !t.get(keyUser(c.User), u) || u.RemovedUs > 0 {
		return refuse(command.Result_NOT_FOUND, "there is no user %.150q", c.User)
	}
	if refusal := t.checkCredential(u, next); refusal != nil {
		return refusal
	}
	old := u.Credential(next.Name)
	stored := old.GetSecret().GetSha256()
	if c.IfSha256 != "" && stored != c.IfSha256 && stored != next.Secret.Sha256 {
		return refuse(command.Result_CHANGED, "the credential %s was changed or removed meanwhile; check it, and "+
			"try again", next.Name)
	}

	next.StoredUs = old.GetStoredUs()
	if stored != next.Secret.Sha256 {
		next.StoredUs = t.now
		t.addReference(userHolder(u.Name), next.Secret.Sha256, next.Secret.Size)
		t.releaseCredentials(u.Name, old)
	}
	u.Credentials = append(withoutCredential(u, next.Name), next)
	slices.SortFunc(u.Credentials, func(a, b *command.Credential) int { return cmp.Compare(a.Name, b.Name) })

	action := "change"
	if old == nil {
		action = "create"
	}
	details := "sites: " + strings.Join(next.Sites, ", ")
	if len(next.Portals) > 0 {
		details += "; portals: " + strings.Join(next.Portals, ", ")
	}
	t.audit(&AuditEntry{Action: action, Kind: "credential", Name: next.Name, User: u.Name, Details: details})
	return t.storeAccount(keyUser(u.Name), u)
}

func (t *tx) checkCredential(u *User, c *command.Credential) *command.Result {
	switch {
	case !ids.ValidName(c.GetName()) || !c.GetSecret().GetSecret():
		return refuse(command.Result_INVALID, "a credential needs a name and a secret")
	case proto.Size(c) > maxCredentialSize:
		return refuse(command.Result_TOO_LARGE, "the prefixes and sites of a credential can have at most %d bytes "+
			"together",
			maxCredentialSize)
	case u.Credential(c.Name) == nil && len(u.Credentials) >= maxCredentials:
		return refuse(command.Result_TOO_LARGE, "a user can have at most %d credentials; remove one first", maxCredentials)
	}
	for _, name := range c.Sites {
		if t.site(name) == nil || ids.IsSiteOfOther(name, u.Name) {
			return refuse(command.Result_INVALID, "there is no site %.64q; see consort site ls", name)
		}
	}
	for _, other := range u.Credentials {
		for _, prefix := range c.Prefixes {
			isSame := func(p string) bool { return strings.TrimSuffix(p, "/") == strings.TrimSuffix(prefix, "/") }
			if other.Name != c.Name && slices.ContainsFunc(other.Prefixes, isSame) {
				return refuse(command.Result_INVALID, "your credential %s already covers %s; renew or remove that "+
					"credential instead of adding a second one",
					other.Name, prefix)
			}
		}
	}
	return checkSecrets([]*command.Parameter{c.Secret})
}

func (t *tx) deleteCredential(c *command.DeleteCredential) *command.Result {
	u := new(User)
	if !ValidUser(c.User) || !t.get(keyUser(c.User), u) {
		return refuse(command.Result_NOT_FOUND, "there is no user %.150q", c.User)
	}
	old := u.Credential(c.Name)
	if old == nil {
		return new(command.Result) // repeated
	}
	t.releaseCredentials(u.Name, old)
	u.Credentials = withoutCredential(u, c.Name)
	t.audit(&AuditEntry{Action: "delete", Kind: "credential", Name: c.Name, User: u.Name})
	return t.storeAccount(keyUser(u.Name), u)
}

func withoutCredential(u *User, name string) []*command.Credential {
	return slices.DeleteFunc(u.Credentials, func(c *command.Credential) bool { return c.Name == name })
}

// releaseCredentials ends the references to the files of credentials, which may be nil.
func (t *tx) releaseCredentials(user string, credentials ...*command.Credential) {
	for _, c := range credentials {
		if c != nil {
			t.removeReference(userHolder(user), c.Secret.Sha256)
		}
	}
}
