package credentials

import (
	"regexp"

	"consort/coordinator/command"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

var (
	// headerForm has no room for a token as the scheme, because the header is stored and shown without encryption.
	headerForm = lazyregexp.New(`^[A-Za-z][A-Za-z0-9_-]{0,39} *(: *[A-Za-z-]{0,12})?$`)
	// reservedHeader matches the headers that steer a download or a proxy, or that servers write to their logs.
	reservedHeader = lazyregexp.New(`(?i)^(host|cookie|range|connection|keep-alive|te|trailer|transfer-encoding|` +
		`upgrade|expect|referer|user-agent|via|forwarded|metadata|x-real-ip|accept|` +
		`(accept|content|if|proxy|metadata|x-forwarded|x-http-method|x-original|x-rewrite)-.*)$`)
)

// setHeader checks and sets the header in which a token is sent. The default stays empty.
func setHeader(c *command.Credential, header string) error {
	switch name, scheme := siteapi.TokenHeader(header); {
	case header == "":
	case c.Kind != siteapi.CredentialToken:
		return invalid("a header can be set only for the kind token")
	case !headerForm.MatchString(header):
		return invalidAt("header", `the header must be a name such as X-Api-Key, or a name and a scheme as in "Authorization: `+
			`Token"; do not include the token itself`)
	case reservedHeader.MatchString(name):
		return invalidAt("header", "a token cannot be sent in the header %s, which has another purpose; for a cookie, choose "+
			"the kind cookie", name)
	case scheme == "":
		c.Header = name
	case name != "Authorization" || scheme != "Bearer":
		c.Header = name + ": " + scheme
	}
	return nil
}

// withoutHeader removes the name and the scheme of a header that were copied together with a token.
func withoutHeader(secret, header string) string {
	name, scheme := siteapi.TokenHeader(header)
	copied := regexp.MustCompile(`(?i)^(` + regexp.QuoteMeta(name) + `:\s*)?(` + regexp.QuoteMeta(scheme) + `\s+)?`)
	return copied.ReplaceAllString(secret, "")
}
