package doctor

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"consort/agent"
	"consort/agent/client"
	"consort/agent/staging"
	"consort/shared/siteapi"
	"consort/shared/tlsconfig"
)

// maxClockOffset is the difference of the clocks above which dates in logs mislead, and certificates may seem expired.
const maxClockOffset = time.Minute

// checkServer checks the way to a coordinator: name service, proxy, HTTPS and clock.
func checkServer(ctx context.Context, server, caFile string) []Result {
	u, err := url.Parse(server)
	if err != nil || u.Host == "" {
		return []Result{problem("name service", fmt.Sprintf("%q is not an address of a coordinator", server),
			"write one like https://consort.example.org")}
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
		return []Result{problem(check, err.Error(), "correct the path of the PEM file with the coordinators' authority")}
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
		return append(found, problem("clock", fmt.Sprintf("the clock of this machine differs from that of the "+
			"coordinators by %v", offset.Round(time.Second).Abs()), "run NTP, for example chrony. Jobs run all the same"))
	}
	return append(found, ok("clock", "as that of the coordinators"))
}

func adviseHTTPS(err error, server string) string {
	var unknown x509.UnknownAuthorityError
	var expired x509.CertificateInvalidError
	var notTLS tls.RecordHeaderError
	switch {
	case errors.As(err, &unknown):
		return `if the coordinators or a proxy use a private authority, get its PEM file, and set ca in agent.toml ` +
			`(before the enrolment: --ca FILE)`
	case errors.As(err, &expired) && expired.Reason == x509.Expired:
		return "check the clock of this machine with: date -u. If it is right, ask the operator to renew the certificate"
	case errors.As(err, &notTLS):
		return "the server does not use TLS: write http:// if this is intended"
	}
	return fmt.Sprintf("check the way with: curl -v %s/healthz. A firewall must allow this connection, or set HTTPS_PROXY",
		server)
}

// checkIdentity checks that the coordinators accept the site's key, over HTTPS and SFTP.
func checkIdentity(ctx context.Context, site agent.Config) []Result {
	key, err := site.LoadKey()
	if err != nil {
		return []Result{problem("site key", err.Error(), "run chmod 600 on it, or restore it from a copy")}
	}
	all := []Result{checkKey(ctx, site, key)}
	pinned, err := site.PinnedSFTP()
	if err != nil {
		return append(all, problem("SFTP", err.Error(), "let the agent's account read this file"))
	}
	for _, server := range pinned {
		all = append(all, checkSFTP(ctx, site.Site, server, key))
	}
	return all
}

func checkKey(ctx context.Context, site agent.Config, key ed25519.PrivateKey) Result {
	const check = "site key"
	conf, err := tlsconfig.Client(site.CAFile)
	if err != nil {
		return problem(check, err.Error(), "correct ca in agent.toml")
	}
	c, err := client.New(client.Config{
		Servers: site.Servers, Site: site.Site, ClusterID: site.Cluster, Key: key, Version: site.Version, TLS: conf,
	})
	if err != nil {
		return problem(check, err.Error(), "correct agent.toml")
	}
	defer c.Close()

	for range site.Servers { // each failed call selects the next server
		if _, err = c.Self(ctx); err == nil {
			return ok(check, "the coordinators accept it")
		}
	}
	if client.IsNotTrusted(err) {
		return problem(check, err.Error(), "ask the operator. To enrol again, move agent.toml and agent.key away")
	}
	return problem(check, err.Error(), "solve the problems of the network above first")
}

func checkSFTP(ctx context.Context, site string, server siteapi.SFTP, key ed25519.PrivateKey) Result {
	const check = "SFTP"
	signer, err := ssh.NewSignerFromSigner(key)
	if err != nil {
		return problem(check, err.Error(), "enrol the site again")
	}
	hostKey, _, _, _, err := ssh.ParseAuthorizedKey([]byte(server.HostKey))
	if err != nil {
		return problem(check, "sftp.host_key: "+err.Error(), "correct agent.toml")
	}
	uploader, err := staging.NewUploader(staging.Config{
		Addr: server.Address, Site: site, Signer: signer, HostKey: hostKey, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return problem(check, err.Error(), "correct agent.toml")
	}

	ctx, cancel := context.WithTimeout(ctx, networkTimeout)
	defer cancel()
	err = uploader.Check(ctx)
	switch {
	case errors.Is(err, staging.ErrHostKey):
		return problem(check, server.Address+": "+err.Error(),
			"results are not sent to a wrong server. Ask the operator for the host key, and correct sftp.host_key in agent.toml")
	case err != nil:
		return problem(check, server.Address+": "+err.Error(), "the firewall must allow connections to "+server.Address+
			", directly or by CONNECT of the proxy")
	}
	return ok(check, server.Address+" has the expected host key and accepts the site's key")
}
