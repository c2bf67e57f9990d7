package attempt

import (
	"context"
	"encoding/base64"
	"strings"

	"consort/agent/client"
	"consort/shared/definition"
	"consort/shared/redact"
	"consort/shared/siteapi"
)

// credentialOf requests the credential for an input. It is nil if the input has none. It must not be written anywhere.
func (a *Attempt) credentialOf(ctx context.Context, in *input) (*siteapi.Credential, error) {
	if in.Credential == "" {
		return nil, nil
	}
	c, err := a.rt.Client.Credential(ctx, a.Ref(), in.Credential)
	switch {
	case client.IsFinal(err) && !client.IsStale(err):
		return nil, failf(definition.ClassTransfer,
			"the coordinators refused to send the credential %s to site %s: %v", in.Credential, a.rt.Site, err)
	case err != nil:
		return nil, err
	case c.Problem != "":
		return nil, failf(definition.ClassCredential, "input %s: %s", in.Name, c.Problem)
	}
	return c, nil
}

// credentialFailure returns the Failure of an input whose server has not accepted the credential. The advice is first,
// because the end of a long message is cut.
func credentialFailure(in *input, problem string) error {
	return failf(definition.ClassCredential, "the credential %s may have expired, or lack a right. Renew it on your "+
		"account page, or with consort credential renew %[1]s. Input %s: %s", in.Credential, in.Name, problem)
}

// secretsOf returns the parts of a credential, which may be nil, that a server can repeat.
func secretsOf(c *siteapi.Credential) *redact.Secrets {
	secrets := new(redact.Secrets)
	if c == nil {
		return secrets
	}
	secrets.Add(c.Secret, c.SessionToken, base64.StdEncoding.EncodeToString([]byte(c.User+":"+c.Secret)))
	if c.Kind == siteapi.CredentialCookie {
		for cookie := range strings.SplitSeq(c.Secret, ";") {
			_, value, _ := strings.Cut(cookie, "=")
			secrets.Add(strings.Trim(value, `" `))
		}
	}
	return secrets
}

// redactedError is an error whose message lacks secrets.
type redactedError struct {
	error
	secrets *redact.Secrets
}

func (e redactedError) Error() string { return e.secrets.Remove(e.error.Error()) }

func (e redactedError) Unwrap() error { return e.error }
