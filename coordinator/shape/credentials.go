package shape

import (
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/siteapi"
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
			lines = append(lines, c.Name+"\t"+strings.Join(c.Sites, "\t"))
		}
	}
	with.credentials = joinLines(lines)
	return &with
}

// CredentialRefusal returns why a site gets no credential with this name and these sites, or nil.
func (s *Site) CredentialRefusal(name string, sites []string) *Reason {
	knowsThem := siteapi.FeatureLevels(definition.LevelSecondRelease)
	switch {
	case !slices.Contains(sites, s.Name):
		return &Reason{Rule: RuleCredential, what: name}
	case !slices.Contains(s.Poll.Capabilities.Features, knowsThem[len(knowsThem)-1]):
		return &Reason{Rule: RuleFeature, what: featureCredentials}
	case s.KeyExposed || s.Poll.Unprotected != "":
		return &Reason{Rule: RuleCredential}
	}
	return nil
}

// featureCredentials names what an agent of definition.LevelFirstRelease lacks.
const featureCredentials = "jobs that need a credential; it needs a newer consort-agent"

// checkCredentials returns why a site does not get one of the credentials of the jobs, or nil.
func (s *Shape) checkCredentials(site *Site) *Reason {
	for line := range eachLine(s.credentials) {
		name, sites, _ := strings.Cut(line, "\t")
		if r := site.CredentialRefusal(name, strings.Split(sites, "\t")); r != nil {
			return r
		}
	}
	return nil
}

// credentialText describes RuleCredential. Users are not told what is wrong with a site's protection.
func (r *Reason) credentialText() string {
	if r.what == "" {
		return "it is not set up to get credentials; its administrator can change that, see docs/sites/security.md"
	}
	return "it may not have the credential " + r.what + "; the job's owner chooses its sites on the account page, " +
		"or with: consort credential set " + r.what + " --site SITE"
}
