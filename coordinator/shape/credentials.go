package shape

import (
	"slices"
	"strings"

	"consort/coordinator/command"
)

// WithCredentials returns the needs of a job whose owner has these credentials: only sites that may get them can run it,
// and they say where its s3:// inputs are. It does not change n, and must not be applied to its own result.
func (n *Needs) WithCredentials(all []*command.Credential) *Needs {
	if !n.HasURLs() {
		return n
	}
	with := *n
	with.urls = make([]string, len(n.urls))
	var lines []string
	for i, address := range n.urls {
		var c *command.Credential
		if c, with.urls[i] = command.CredentialFor(all, address); c != nil {
			lines = append(lines, credentialLine(c))
		}
	}
	for _, c := range all {
		if slices.Contains(n.linked, c.Name) {
			lines = append(lines, credentialLine(c))
		}
	}
	with.credentials = joinLines(lines)
	return &with
}

// credentialLine has all of a credential that decides which sites get it.
func credentialLine(c *command.Credential) string {
	return c.GetName() + "\t" + strings.Join(c.GetSites(), "\t")
}

// CredentialRefusal returns why a site does not get a credential, or nil. No site gets a credential that is nil.
func (s *Site) CredentialRefusal(c *command.Credential) *Reason {
	return s.refusalOfLine(credentialLine(c))
}

func (s *Site) refusalOfLine(line string) *Reason {
	fields := strings.Split(line, "\t")
	name, sites := fields[0], fields[1:]
	switch {
	case !slices.Contains(sites, s.Name):
		return &Reason{Rule: RuleCredential, what: name}
	case s.KeyExposed || s.Poll.Unprotected != "":
		return &Reason{Rule: RuleCredential}
	}
	return nil
}

// checkCredentials returns why a site does not get one of the credentials of the jobs, or nil.
func (s *Shape) checkCredentials(site *Site) *Reason {
	for line := range eachLine(s.credentials) {
		if r := site.refusalOfLine(line); r != nil {
			return r
		}
	}
	return nil
}

// credentialText describes RuleCredential. Users are not told what is wrong with a site's protection.
func (r *Reason) credentialText() string {
	if r.what == "" {
		return "it is not set up to receive credentials; its administrator can change that, see docs/sites/security.md"
	}
	return "it is not allowed to use the credential " + r.what + "; the job's owner can allow the site on the " +
		"account page, or with: consort credential set " + r.what + " --site SITE"
}
