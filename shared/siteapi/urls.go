package siteapi

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/idna"

	"consort/shared/lazyregexp"
)

// MaxURLLength is the maximum length of the URL of an input, in bytes.
const MaxURLLength = 2000

// MaxURLPatterns is the maximum number of URL patterns in the policy of a site.
const MaxURLPatterns = 1000

// AnyHost as the host of a URL pattern matches every host.
const AnyHost = "*"

// ErrURL is returned for a URL that inputs cannot be downloaded from. Messages never quote the URL, which may contain
// secrets.
var ErrURL = errors.New("not a URL that can be fetched")

// ParseURL parses the http or https URL of an input and normalizes it: host in lower case, no default port, no
// fragment.
//
// It refuses URLs that some programs would resolve to another address than Go does. It also refuses URLs with a user
// name or password, because URLs become part of the provenance.
func ParseURL(text string) (*url.URL, error) {
	if err := checkLength(text); err != nil {
		return nil, err
	}
	u, err := url.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%w: it is malformed", ErrURL) // err quotes the URL
	}
	u.Fragment, u.RawFragment = "", ""

	switch {
	case u.Scheme != "http" && u.Scheme != "https":
		return nil, fmt.Errorf("%w: it must begin with https:// or http://", ErrURL)
	case u.User != nil:
		return nil, fmt.Errorf("%w: it must not contain a user name or a password, because the URL is recorded", ErrURL)
	case u.Opaque != "":
		return nil, fmt.Errorf("%w: it has no host", ErrURL)
	}

	if u.Host, err = canonicalHost(u); err != nil {
		return nil, err
	}
	if u.Path == "" {
		u.Path = "/"
	}
	if strings.Contains(u.Path, `\`) || slices.ContainsFunc(strings.Split(u.Path, "/"), isDots) {
		return nil, fmt.Errorf(`%w: its path must not contain "\", "." or ".."`, ErrURL)
	}
	return u, checkLength(u.String()) // again: escaping makes it longer
}

func checkLength(text string) error {
	if len(text) > MaxURLLength {
		return fmt.Errorf("%w: it has %d bytes; the limit is %d", ErrURL, len(text), MaxURLLength)
	}
	return nil
}

// isDots reports whether a segment of a path is "." or "..". Some servers also ignore parameters after it, as in
// "..;a=b".
func isDots(segment string) bool {
	name, _, _ := strings.Cut(segment, ";")
	return name == "." || name == ".."
}

// canonicalHost returns host and port of u in normal form, without the scheme's default port.
func canonicalHost(u *url.URL) (string, error) {
	host, err := canonicalName(u.Hostname())
	if err != nil {
		return "", err
	}
	if port := u.Port(); port != "" && port != defaultPorts[u.Scheme] {
		return net.JoinHostPort(host, port), nil
	}
	if strings.Contains(host, ":") {
		return "[" + host + "]", nil
	}
	return host, nil
}

// canonicalName returns a host name or IP address in normal form.
func canonicalName(host string) (string, error) {
	if strings.IndexFunc(host, func(r rune) bool { return r >= 0x80 }) >= 0 {
		if ascii, err := idna.Lookup.ToASCII(host); err == nil {
			host = ascii
		}
	}
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	if ip, err := netip.ParseAddr(host); err == nil && ip.Zone() == "" {
		return ip.Unmap().String(), nil
	}
	hasEmptyLabel := slices.Contains(strings.Split(host, "."), "")
	hasOtherCharacters := strings.Trim(host, "abcdefghijklmnopqrstuvwxyz0123456789-._") != ""
	if hasEmptyLabel || hasOtherCharacters || endsInNumber(host) {
		return "", fmt.Errorf("%w: its host is neither a valid name nor an IP address", ErrURL)
	}
	return host, nil
}

// endsInNumber reports whether some programs read host as an IPv4 address in a short form, such as 127.1 or 0x7f000001
// (URL Standard, section 3.5, "ends in a number").
func endsInNumber(host string) bool {
	last := host[strings.LastIndexByte(host, '.')+1:]
	digits, hex := strings.CutPrefix(last, "0x")
	if hex {
		return strings.Trim(digits, "0123456789abcdef") == ""
	}
	return last != "" && strings.Trim(last, "0123456789") == ""
}

// CheckURLPattern returns an error if pattern is not a valid URL pattern. Patterns are in the policy of a site and list
// the URLs from which it downloads inputs.
//
// A pattern is a URL without a query. Its host may be AnyHost, or "*.example.org" for all names that end so. Its port
// may be a range, such as 8000-8099. If its path ends in "/", it matches everything below that path, otherwise only
// that path. It matches any query.
func CheckURLPattern(pattern string) error {
	_, err := ParseURLPattern(pattern)
	return err
}

// URLPattern is a valid URL pattern; see CheckURLPattern.
type URLPattern struct {
	// Host has the port, if it is not the default of the scheme. It is AnyHost if several hosts or ports can match.
	Scheme, Host string

	name  string // of the host; AnyHost; or ".example.org" for all names that end so
	ports [2]int // the first and the last
	path  string
}

// patternParts splits a pattern into scheme, wildcard, host, range of ports and path.
var patternParts = lazyregexp.New(`(?s)^([^/]*://)(\*\.?)?([^/]*?)(?::(\d{1,5})-(\d{1,5}))?(/.*)?$`)

const maxPort = 65535

// ParseURLPattern parses a pattern that is used more than once.
func ParseURLPattern(pattern string) (URLPattern, error) {
	m := patternParts.FindStringSubmatch(pattern)
	if m == nil {
		m = []string{3: pattern, 6: ""} // ParseURL says what is wrong
	}
	wildcard, host, hasRange := m[2], m[3], m[4] != ""
	if wildcard == AnyHost {
		if host != "" && host[0] != ':' {
			return URLPattern{}, fmt.Errorf(`%w: "*" must be the whole host, or be followed by a dot and a domain`, ErrURL)
		}
		host = "any.invalid" + host
	}
	u, err := ParseURL(m[1] + host + m[6])
	if err != nil {
		return URLPattern{}, err
	}
	if u.RawQuery != "" || u.ForceQuery || strings.ContainsAny(pattern, "#") {
		return URLPattern{}, fmt.Errorf("%w: a pattern must not have a query or a fragment", ErrURL)
	}

	p := URLPattern{Scheme: u.Scheme, Host: u.Host, name: u.Hostname(), ports: [2]int{portOf(u), portOf(u)}, path: u.Path}
	if wildcard != "" || hasRange {
		p.Host = AnyHost
	}
	switch _, notAddress := netip.ParseAddr(p.name); {
	case wildcard == AnyHost && m[3] == "":
		p.name, p.ports = AnyHost, [2]int{0, maxPort}
	case wildcard == AnyHost:
		p.name = AnyHost
	case wildcard != "" && (notAddress == nil || !strings.Contains(p.name, ".")):
		return URLPattern{}, fmt.Errorf(`%w: "*." must be followed by a domain such as example.org`, ErrURL)
	case wildcard != "":
		p.name = "." + p.name
	}
	if hasRange {
		p.ports[0], _ = strconv.Atoi(m[4])
		p.ports[1], _ = strconv.Atoi(m[5])
		if p.ports[0] < 1 || p.ports[0] > p.ports[1] || p.ports[1] > maxPort || u.Port() != "" {
			return URLPattern{}, fmt.Errorf("%w: a port range must be ascending and within 1-%d", ErrURL, maxPort)
		}
	}
	return p, nil
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}

func portOf(u *url.URL) int {
	port, _ := strconv.Atoi(cmp.Or(u.Port(), defaultPorts[u.Scheme])) // too many digits give a number that is no port
	return port
}

// Matches reports whether the pattern matches u, which must come from ParseURL.
func (p URLPattern) Matches(u *url.URL) bool {
	name, port := u.Hostname(), portOf(u)
	hasName := p.name == AnyHost || p.name == name || strings.HasPrefix(p.name, ".") && strings.HasSuffix(name, p.name)
	if p.Scheme != u.Scheme || !hasName || port < p.ports[0] || port > p.ports[1] {
		return false
	}
	if strings.HasSuffix(p.path, "/") {
		return strings.HasPrefix(u.Path, p.path)
	}
	return u.Path == p.path
}

// ParseDataURL parses the URL of a data folder: a pattern that names its host and ends in "/".
func ParseDataURL(text string) (URLPattern, error) {
	p, err := ParseURLPattern(text)
	if err == nil && (p.Host == AnyHost || !strings.HasSuffix(p.path, "/")) {
		err = errors.New(`the URL of a data directory must name its host, end in "/", and have no port range`)
	}
	return p, err
}

// FileName returns the relative path that u has in the data folder with the URL p, which is "." for the folder itself.
// The slash after the name of a directory is optional. A URL with a query has no path, because the server may answer it
// with something else than the file. u must come from ParseURL.
func (p URLPattern) FileName(u *url.URL) (name string, ok bool) {
	asFolder := *u
	asFolder.Path = strings.TrimSuffix(u.Path, "/") + "/"
	if !p.Matches(&asFolder) || u.RawQuery != "" || strings.Contains(strings.ToLower(u.RawPath), "%2f") {
		return "", false
	}
	if asFolder.Path == p.path {
		return ".", true
	}
	name = strings.TrimSuffix(asFolder.Path[len(p.path):], "/")
	return name, fs.ValidPath(name) && !strings.Contains(name, "\x00")
}

// URLAllowed reports whether a pattern matches u, which must come from ParseURL. Invalid patterns match nothing.
func URLAllowed(patterns []string, u *url.URL) bool {
	return slices.ContainsFunc(patterns, func(text string) bool {
		p, err := ParseURLPattern(text)
		return err == nil && p.Matches(u)
	})
}

// HostListed reports whether a pattern matches u and names its host, without a wildcard.
func HostListed(patterns []string, u *url.URL) bool {
	return slices.ContainsFunc(patterns, func(text string) bool {
		p, err := ParseURLPattern(text)
		return err == nil && p.name == u.Hostname() && p.Matches(u)
	})
}
