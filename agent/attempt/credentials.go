package attempt

import (
	"context"
	"encoding/base64"
	"net/url"
	"strings"

	"consort/agent/client"
	"consort/shared/definition"
	"consort/shared/prov"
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

// minSecretPart is the length from which a part of a secret cannot be in a message by chance.
const minSecretPart = 6

// withoutSecret removes a credential, which may be nil, from a text. A server can repeat it in the URL of a redirect.
func withoutSecret(text string, c *siteapi.Credential) string {
	if c == nil {
		return text
	}
	parts := []string{c.Secret, c.SessionToken, base64.StdEncoding.EncodeToString([]byte(c.User + ":" + c.Secret))}
	if c.Kind == siteapi.CredentialCookie {
		for cookie := range strings.SplitSeq(c.Secret, ";") {
			_, value, _ := strings.Cut(cookie, "=")
			parts = append(parts, strings.Trim(value, `" `))
		}
	}
	return without(text, parts)
}

// withoutKeys removes the keys that an address has from a text. A server can repeat them in the path of a redirect.
func withoutKeys(text, address string) string {
	_, query, _ := strings.Cut(address, "?")
	var keys []string
	for _, pair := range strings.FieldsFunc(query, func(r rune) bool { return r == '&' || r == ';' }) {
		if _, value, _ := strings.Cut(pair, "="); prov.PublicURL("?"+pair) != "?"+pair {
			plain, _ := url.PathUnescape(value)
			keys = append(keys, value, plain)
		}
	}
	return without(text, keys)
}

func without(text string, parts []string) string {
	for _, part := range parts {
		if len(part) >= minSecretPart {
			text = strings.NewReplacer(part, "…", url.QueryEscape(part), "…", url.PathEscape(part), "…").Replace(text)
		}
	}
	return text
}

// redactedError is an error whose message does not have a credential, nor the keys of an address.
type redactedError struct {
	error
	credential *siteapi.Credential
	address    string
}

func (e redactedError) Error() string {
	return withoutKeys(withoutSecret(e.error.Error(), e.credential), e.address)
}

func (e redactedError) Unwrap() error { return e.error }
