package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"consort/agent/client"
	"consort/shared/tlsconfig"
)

// maxClockOffset is the difference of the clocks above which dates in logs mislead, and certificates may seem expired.
const maxClockOffset = time.Minute

// checkServer checks the way to a coordinator: name service, proxy, HTTPS and clock.
func checkServer(ctx context.Context, server, caFile string) []Result {
	u, err := url.Parse(server)
	if err != nil || u.Host == "" {
		return []Result{problem("name service", fmt.Sprintf("%q is not the URL of a coordinator", server),
			"use a URL such as https://consort.example.org")}
	}
	via, err := client.ProxyFor(server)
	if err != nil {
		return []Result{problem("proxy", err.Error(), "correct HTTPS_PROXY, ALL_PROXY and NO_PROXY")}
	}

	var all []Result
	if via == nil {
		all = []Result{checkName(ctx, u.Hostname()), ok("proxy", "none for "+u.Hostname())}
	} else {
		all = []Result{checkName(ctx, via.Hostname()), checkProxy(ctx, via)}
	}
	for _, r := range all {
		if !r.OK {
			return all // the next checks would fail for the same reason
		}
	}
	return append(all, checkHTTPS(ctx, server, caFile)...)
}

func checkName(ctx context.Context, host string) Result {
	const check = "name service"
	ctx, cancel := context.WithTimeout(ctx, networkTimeout)
	defer cancel()
	addresses, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return problem(check, err.Error(), fmt.Sprintf("check /etc/resolv.conf with: getent hosts %s. If only a proxy can "+
			"reach the Internet from here, set HTTPS_PROXY", host))
	}
	return ok(check, host+" is "+strings.Join(addresses, ", "))
}

func checkProxy(ctx context.Context, via *url.URL) Result {
	port := via.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[via.Scheme]
	}
	if port == "" {
		port = "1080"
	}
	conn, err := (&net.Dialer{Timeout: networkTimeout}).DialContext(ctx, "tcp", net.JoinHostPort(via.Hostname(), port))
	if err != nil {
		return problem("proxy", fmt.Sprintf("%s cannot be reached: %v", via.Redacted(), err),
			"correct HTTPS_PROXY or ALL_PROXY, or add the coordinators to NO_PROXY")
	}
	conn.Close()
	return ok("proxy", via.Redacted())
}

func checkHTTPS(ctx context.Context, server, caFile string) []Result {
	const check = "HTTPS"
	conf, err := tlsconfig.Client(caFile)
	if err != nil {
		return []Result{problem(check, err.Error(), "correct the path of the PEM file with the coordinators' "+
			"certificate authority")}
	}
	ctx, cancel := context.WithTimeout(ctx, networkTimeout)
	defer cancel()
	offset, err := client.Probe(ctx, server, conf)
	if err != nil {
		return []Result{problem(check, err.Error(), adviseHTTPS(err, server))}
	}

	found := []Result{ok(check, server+" answers")}
	if strings.HasPrefix(server, "http://") {
		found[0].Detail += ", without encryption"
	}
	if offset.Abs() > maxClockOffset {
		return append(found, problem("clock", fmt.Sprintf("this machine's clock differs from the coordinators' "+
			"clock by %v", offset.Round(time.Second).Abs()), "synchronise the clock with NTP, for example "+
			"with chrony. Jobs still run meanwhile"))
	}
	return append(found, ok("clock", "agrees with the coordinators' clock"))
}

func adviseHTTPS(err error, server string) string {
	var unknown x509.UnknownAuthorityError
	var expired x509.CertificateInvalidError
	var notTLS tls.RecordHeaderError
	switch {
	case errors.As(err, &unknown):
		return "if the coordinators or a proxy use a private certificate authority, get its PEM file and set ca " +
			"in agent.toml (before the enrolment, use --ca FILE)"
	case errors.As(err, &expired) && expired.Reason == x509.Expired:
		return "check the clock of this machine with: date -u. If it is right, ask the operator to renew the certificate"
	case errors.As(err, &notTLS):
		return "the server does not use TLS: write http:// if this is intended"
	}
	return fmt.Sprintf("test the connection with: curl -v %s/healthz. Your firewall must allow this connection, "+
		"or you must set HTTPS_PROXY",
		server)
}
