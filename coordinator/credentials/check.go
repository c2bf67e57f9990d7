package credentials

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/golang-jwt/jwt/v5"

	"consort/coordinator/command"
	"consort/shared/failover"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// No message of this file quotes a secret, or a text into which a secret may have been pasted by mistake.

const maxPrefixes = 10

// invalidAt is invalid for a mistake in one field.
func invalidAt(field, format string, args ...any) error {
	return &command.FieldError{Field: field, Err: invalid(format, args...)}
}

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", command.ErrInvalid, fmt.Sprintf(format, args...))
}

// newCredential checks and normalizes all but the secret.
func newCredential(name string, r userapi.SaveCredential) (*command.Credential, error) {
	c := &command.Credential{Name: name, Kind: strings.ToLower(usertext.Trim(r.Kind)), RequesterPays: r.RequesterPays}
	switch {
	case !ids.ValidName(name):
		return nil, invalidAt("name", "the name of a credential must consist of up to 48 lower-case letters, digits and "+
			"hyphens, as in eso-2026")
	case len(r.Prefixes) == 0 || len(r.Prefixes) > maxPrefixes:
		return nil, invalidAt("prefixes", "a credential needs 1 to %d prefixes, such as https://archive.example.org/data/",
			maxPrefixes)
	case c.Kind == "" && siteapi.IsS3(usertext.Trim(r.Prefixes[0])):
		c.Kind = siteapi.CredentialS3
	case c.Kind == "":
		c.Kind = siteapi.CredentialToken
	case !slices.Contains(siteapi.CredentialKinds, c.Kind):
		return nil, invalid("unknown kind of credential; supported: %s", strings.Join(siteapi.CredentialKinds, ", "))
	}

	for i, text := range r.Prefixes {
		prefix, err := siteapi.ParsePrefix(usertext.Trim(text))
		switch {
		case err != nil:
			return nil, invalidAt("prefixes", "prefix %d: %v", i+1, err)
		case (prefix.Scheme == "s3") != (c.Kind == siteapi.CredentialS3):
			return nil, invalidAt("prefixes", "prefix %d: use the kind s3 for prefixes such as s3://BUCKET/, and the other "+
				"kinds for https:// prefixes", i+1)
		case failover.IsUnencrypted(prefix):
			return nil, invalidAt("prefixes", "prefix %d must begin with https://, because http is not encrypted", i+1)
		case !slices.Contains(c.Prefixes, prefix.String()):
			c.Prefixes = append(c.Prefixes, prefix.String())
		}
	}
	var err error
	if c.Sites, err = siteNames(r.Sites); err != nil {
		return nil, err
	}
	if err := setHeader(c, usertext.Trim(r.Header)); err != nil {
		return nil, err
	}
	return c, setServer(c, usertext.Trim(r.Endpoint), usertext.Trim(r.Region))
}

var regionName = lazyregexp.New(`^[A-Za-z0-9_-]{0,64}$`)

// setServer checks and sets the object store of a credential.
func setServer(c *command.Credential, endpoint, region string) error {
	switch {
	case c.Kind != siteapi.CredentialS3 && endpoint+region != "":
		return invalid("only keys for S3 have an endpoint and a region")
	case c.Kind != siteapi.CredentialS3 && c.RequesterPays:
		return invalid(`"requester pays" applies only to keys for S3`)
	case !regionName.MatchString(region):
		return invalidAt("region", "the region must be a name such as eu-west-1")
	}
	if c.Region = region; endpoint == "" {
		return nil
	}
	if !strings.Contains(endpoint, "://") {
		endpoint = "https://" + endpoint
	}
	u, err := siteapi.ParseURL(endpoint)
	if err != nil || u.Path != "/" || u.RawQuery != "" {
		return invalidAt("endpoint", "the endpoint must be a server's URL without a path, such as https://s3.example.org")
	}
	c.Endpoint = u.Scheme + "://" + u.Host
	return nil
}

// siteNames returns the sorted names. The state checks that the sites exist.
func siteNames(given []string) ([]string, error) {
	var names []string
	for _, name := range given {
		if name = usertext.Trim(name); !ids.ValidSite(name) {
			return nil, invalid("a site's name consists of lower-case letters, digits and hyphens; see consort site ls")
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		return nil, invalidAt("site", "choose at least one site that may use the credential; that site's administrators "+
			"could read it")
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func hasUser(kind string) bool {
	return kind == siteapi.CredentialPassword || kind == siteapi.CredentialS3
}

var (
	// headerName matches what people copy together with a token or a cookie.
	headerName = lazyregexp.New(`(?i)^((authorization:\s*)?bearer\s+|cookie:\s*)`)
	cookieList = lazyregexp.New(`^[^=;\s]+=`)
)

// cleanSecret checks the secret of a credential, and removes what was copied with it. A password stays as it is.
func cleanSecret(c *command.Credential, s userapi.CredentialSecret) (userapi.CredentialSecret, error) {
	s.User, s.SessionToken = usertext.Trim(s.User), usertext.Trim(s.SessionToken)
	if c.Header != "" {
		s.Secret = withoutHeader(usertext.Trim(s.Secret), c.Header)
	} else if c.Kind != siteapi.CredentialPassword {
		s.Secret = headerName.ReplaceAllString(usertext.Trim(s.Secret), "")
	}
	all := s.User + s.Secret + s.SessionToken
	isNoWord := func(r rune) bool { return r > '~' || r == ' ' && c.Kind != siteapi.CredentialCookie }

	problem := ""
	switch {
	case s.Secret == "":
		problem = "the secret is missing"
	case len(all) > userapi.MaxSecret:
		problem = fmt.Sprintf("the secret has more than %d bytes", userapi.MaxSecret)
	case strings.ContainsFunc(all, unicode.IsControl):
		problem = "the secret must be one line, without control characters"
	case c.Kind != siteapi.CredentialPassword && strings.ContainsFunc(all, isNoWord):
		problem = "the secret contains a space or a character that is not ASCII; copy it again"
		if c.Kind == siteapi.CredentialToken {
			problem += ". If a word precedes the token, give that word as part of the header, as in " +
				`"Authorization: Token"`
		}
	case hasUser(c.Kind) && s.User == "":
		problem = "a password needs a user name, and keys for S3 need the access key as the user"
	case !hasUser(c.Kind) && s.User != "":
		problem = "a " + c.Kind + " has no user name; for a name with a password, choose the kind password"
	case c.Kind == siteapi.CredentialPassword && strings.Contains(s.User, ":"):
		problem = "HTTP allows no colon in the user name"
	case c.Kind == siteapi.CredentialCookie && !cookieList.MatchString(s.Secret):
		problem = "a cookie must have its name, as in NAME=VALUE"
	case c.Kind != siteapi.CredentialS3 && s.SessionToken != "":
		problem = "only keys for S3 have a session token"
	case s.SessionToken != "" && hasUnencryptedEndpoint(c): // the secret key itself is never sent
		problem = "a session token needs an endpoint with https://, because http is not encrypted"
	default:
		return s, nil
	}
	return s, invalidAt("secret", "%s", problem)
}

func hasUnencryptedEndpoint(c *command.Credential) bool {
	u, err := url.Parse(c.Endpoint)
	return err != nil || failover.IsUnencrypted(u)
}

// expiryOfToken returns when a JSON Web Token ends, and zero for any other secret.
func expiryOfToken(secret string) time.Time {
	claims := jwt.MapClaims{}
	if _, _, err := jwt.NewParser().ParseUnverified(secret, claims); err != nil {
		return time.Time{}
	}
	end, err := claims.GetExpirationTime()
	if err != nil || end == nil || end.Year() > 9999 {
		return time.Time{}
	}
	return end.Time
}
