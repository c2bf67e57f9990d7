package staging

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"consort/agent/transfer"
	"consort/shared/siteapi"
)

// guardedTransport sends the requests of a download to the server or to the site's proxy. Each request has its own
// connection, so that the checked address is the one that is used.
type guardedTransport struct {
	rules Rules
	tls   *tls.Config
	jar   http.CookieJar // of one request with its redirects
}

// RoundTrip refuses connections to private addresses. A proxy resolves host names itself, so only the proxy can check
// their addresses.
func (r *guardedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	via, err := transfer.Proxies()(req.URL)
	if err != nil {
		return nil, fmt.Errorf("choose a proxy: %w", err)
	}

	host, named := req.URL.Hostname(), siteapi.HostListed(r.rules.URLs, req.URL)

	t := &http.Transport{
		TLSClientConfig:        r.tls,
		TLSHandshakeTimeout:    15 * time.Second,
		DisableKeepAlives:      true,
		DisableCompression:     true,
		MaxResponseHeaderBytes: 256 << 10,
		DialContext:            dialGuarded(host, named),
	}

	if via != nil {
		if ip, err := netip.ParseAddr(host); err == nil && !mayConnect(host, named, ip) {
			return nil, privateAddressError(ip)
		}
		t.Proxy = http.ProxyURL(via)
		t.DialContext = (&net.Dialer{Timeout: dialTimeout}).DialContext
	}
	return r.rules.send(t, r.jar, req)
}

const dialTimeout = 20 * time.Second

// dialGuarded returns a dial function that checks the address after the host name is resolved, before anything is
// sent.
func dialGuarded(host string, named bool) func(ctx context.Context, network, addr string) (net.Conn, error) {
	d := &net.Dialer{Timeout: dialTimeout, Control: func(_, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return err
		}
		if !mayConnect(host, named, to.Addr()) {
			return privateAddressError(to.Addr())
		}
		return nil
	}}
	return d.DialContext
}

func privateAddressError(ip netip.Addr) error {
	return fmt.Errorf("%w: %s is not a public address", ErrNotAllowed, ip.Unmap())
}

// mayConnect reports whether a host may be connected to at an address. Public addresses are allowed. Private ones are
// allowed only if the policy names the host as it is, such as 127.0.0.1 or localhost.
func mayConnect(host string, named bool, ip netip.Addr) bool {
	ip = ip.Unmap()
	return isPublic(ip) || named && (host == ip.String() || host == "localhost" && ip.IsLoopback())
}

// nat64Prefix is the prefix of IPv6 addresses that end in an IPv4 address (RFC 6052, section 2.1).
var nat64Prefix = netip.MustParsePrefix("64:ff9b::/96")

// reservedPrefixes are addresses that are not globally reachable, or that hide an IPv4 address (IANA's registries of
// special-purpose addresses, RFC 6890), in addition to those that package netip detects.
var reservedPrefixes = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("192.0.0.0/24"),
	netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("198.18.0.0/15"),
	netip.MustParsePrefix("198.51.100.0/24"),
	netip.MustParsePrefix("203.0.113.0/24"), netip.MustParsePrefix("240.0.0.0/4"), netip.MustParsePrefix("::/96"),
	netip.MustParsePrefix("64:ff9b:1::/48"), netip.MustParsePrefix("2001::/23"), netip.MustParsePrefix("2001:db8::/32"),
	netip.MustParsePrefix("2002::/16"), netip.MustParsePrefix("fec0::/10"),
}

// isPublic reports whether an address belongs to the public internet.
func isPublic(ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	if nat64Prefix.Contains(ip) {
		b := ip.As16()
		return isPublic(netip.AddrFrom4([4]byte(b[12:])))
	}
	return ip.IsGlobalUnicast() && !ip.IsPrivate() &&
		!slices.ContainsFunc(reservedPrefixes, func(p netip.Prefix) bool { return p.Contains(ip) })
}
