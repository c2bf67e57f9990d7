package notify

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"syscall"

	"consort/shared/config"
)

// notPublic are networks that are no destinations on the Internet, beyond those that netip.Addr knows
// (IANA special-purpose address registries).
var notPublic = networks(
	"0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/24", "192.0.2.0/24", "192.88.99.0/24", "198.18.0.0/15", "198.51.100.0/24",
	"203.0.113.0/24", "240.0.0.0/4",
	"2001::/23", "2001:db8::/32", "2002::/16", "3fff::/20", // the first and third can contain an IPv4 address
)

// global has all public addresses of IPv6. Addresses that translate to IPv4, such as 64:ff9b::/96, are outside.
var global = netip.MustParsePrefix("2000::/3")

func networks(texts ...string) config.Networks {
	all := make(config.Networks, len(texts))
	for i, text := range texts {
		all[i] = config.Network{Prefix: netip.MustParsePrefix(text)}
	}
	return all
}

// isPublic reports whether an address can be that of a server on the Internet.
func isPublic(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !notPublic.Contains(ip) && (ip.Is4() || global.Contains(ip))
}

// isLocalHost reports whether a host in a URL is this machine.
func isLocalHost(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// client returns a client for webhooks. It follows no redirects and uses no proxy, because both could lead to addresses
// that are not allowed.
func (w *Webhooks) client() *http.Client {
	dialer := &net.Dialer{Timeout: webhookTimeout, Control: func(_, address string, _ syscall.RawConn) error {
		return w.checkAddress(address)
	}}
	return &http.Client{
		Timeout:       webhookTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext: dialer.DialContext, DisableKeepAlives: true, MaxResponseHeaderBytes: 16 << 10,
			TLSHandshakeTimeout: webhookTimeout,
		},
	}
}

// checkAddress refuses connections into networks that only this machine reaches. It is called after the name is resolved,
// so a name server cannot answer the check and the connection differently.
func (w *Webhooks) checkAddress(address string) error {
	target, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	ip := target.Addr().Unmap().WithZone("")
	if w.Allowed.Contains(ip) || w.Local && ip.IsLoopback() {
		return nil
	}
	if !isPublic(ip) {
		return fmt.Errorf("%s is not a public address; an operator can allow its network", ip)
	}
	return refuseOwn(ip)
}

// refuseOwn refuses the addresses of this machine.
func refuseOwn(ip netip.Addr) error {
	own, err := net.InterfaceAddrs()
	if err != nil {
		return fmt.Errorf("read the addresses of this machine: %w", err)
	}
	for _, a := range own {
		prefix, err := netip.ParsePrefix(a.String())
		if err == nil && prefix.Addr().Unmap() == ip {
			return fmt.Errorf("%s is an address of the coordinator itself, which webhooks may not call", ip)
		}
	}
	return nil
}
