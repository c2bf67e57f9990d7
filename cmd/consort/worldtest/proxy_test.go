package worldtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/shared/testenv"
	"consort/shared/tlsconfig"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// hiddenHost is the name of the coordinator. Only the proxy can resolve it, so a direct connection is impossible.
const hiddenHost = "coordinator.test"

// TestProxy runs a site that can reach the coordinator only through tinyproxy. The coordinator has a certificate of a
// private authority, and the first of the configured addresses does not work.
func TestProxy(t *testing.T) {
	s := &standalone{
		world: newWorld(t), programs: programs(t), http: testenv.ReserveAddress(t), sftp: testenv.ReserveAddress(t),
	}
	s.token = aliceToken
	ca := s.useTLS(t)
	s.startCoordinator(t, "")
	server := "https://" + hiddenHost + s.url[strings.LastIndex(s.url, ":"):]

	proxy, log := startProxy(t, s.dir)
	program := s.programs.Agent
	command := func(args ...string) []string {
		return append([]string{"env", "HTTPS_PROXY=" + proxy, "https_proxy=", "NO_PROXY=", "no_proxy=", program}, args...)
	}

	config := filepath.Join(s.agentDir(), "agent.toml")
	enrol := command("enroll", "--batch", "local", "--server", server, "--ca", ca, "--dir", s.agentDir(), "--token-file", "-")
	cmd := exec.CommandContext(t.Context(), enrol[0], enrol[1:]...)
	cmd.Stdin = strings.NewReader(s.inviteSite(t))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("enroll: %v\n%s", err, out)
	}
	s.checkDoctor(t, command("doctor", "--config", config))

	text, err := os.ReadFile(config)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, config, strings.Replace(string(text), "servers = [", "servers = ['https://gone.test', ", 1))
	writePolicy(t, filepath.Join(s.agentDir(), "policy.toml"), allowAll())
	agent := launch(t, "", command("run", "--config", config)...)

	u := s.userIn(t)
	job := u.run("probe")
	u.wait(job, uws.Completed)
	if results := u.readResults(job); len(results) == 0 {
		t.Error("no results arrived")
	}
	agent.stop()

	connections, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	_, sftpPort, _ := net.SplitHostPort(s.sftp)
	for _, want := range []string{strings.TrimPrefix(server, "https://"), hiddenHost + ":" + sftpPort, "gone.test:443"} {
		if !strings.Contains(string(connections), "CONNECT "+want) {
			t.Errorf("the proxy saw no connection to %s:\n%s", want, connections)
		}
	}
}

// useTLS makes the coordinator serve HTTPS, and returns the PEM file of its authority.
func (s *standalone) useTLS(t *testing.T) (ca string) {
	t.Helper()
	_, port, err := net.SplitHostPort(s.sftp)
	if err != nil {
		t.Fatal(err)
	}
	ca, key := filepath.Join(s.dir, "tls.crt"), filepath.Join(s.dir, "tls.key")
	writeCertificate(t, ca, key)
	s.config = fmt.Sprintf("tls_cert = %q\ntls_key = %q\npublic_sftp = \"%s:%s\"\n", ca, key, hiddenHost, port)

	trust, err := tlsconfig.Client(ca)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{TLSClientConfig: trust}
	t.Cleanup(transport.CloseIdleConnections)
	s.world.http = &http.Client{Transport: transport}
	return ca
}

// writeCertificate writes a certificate that is its own authority.
func writeCertificate(t *testing.T, certFile, keyFile string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{hiddenHost}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true, Subject: pkix.Name{CommonName: hiddenHost}, // curl needs a name
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, certFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})))
	writeFile(t, keyFile, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})))
	if _, err := tls.LoadX509KeyPair(certFile, keyFile); err != nil {
		t.Fatal(err)
	}
}

// startProxy starts tinyproxy, for which hiddenHost is this machine. It returns the proxy's URL and log file.
func startProxy(t *testing.T, dir string) (address, log string) {
	t.Helper()
	paths := testenv.Need(t, "tinyproxy", "bwrap")
	host, port, err := net.SplitHostPort(testenv.ReserveAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	config, names := filepath.Join(dir, "tinyproxy.conf"), filepath.Join(dir, "hosts")
	log = filepath.Join(dir, "tinyproxy.log")
	writeFile(t, config, fmt.Sprintf("Listen %s\nPort %s\nMaxClients 100\nLogLevel Connect\nLogFile \"%s\"\n",
		host, port, log))
	writeFile(t, names, "127.0.0.1 localhost "+hiddenHost+"\n")

	launch(t, "", paths[1], "--dev-bind", "/", "/", "--ro-bind", names, "/etc/hosts", "--die-with-parent",
		paths[0], "-d", "-c", config)
	address = net.JoinHostPort(host, port)
	eventually(t, "tinyproxy listens", func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return "http://" + address, log
}

// inviteSite invites the site and returns the one-time token.
func (s *standalone) inviteSite(t *testing.T) string {
	t.Helper()
	invitation, err := s.operator(t).AddSite(t.Context(), userapi.AddSite{Name: "observatory"})
	if err != nil {
		t.Fatalf("add the site: %v", err)
	}
	return invitation.Token + "\n"
}

// checkDoctor checks that "consort-agent doctor" finds no problem of the network.
func (s *standalone) checkDoctor(t *testing.T, argv []string) {
	t.Helper()
	out, _ := exec.CommandContext(t.Context(), argv[0], argv[1:]...).Output() // the sandbox may have problems
	for _, check := range []string{"proxy", "HTTPS", "site key", "SFTP", "trial job"} {
		if !strings.Contains(string(out), "ok       "+check) {
			t.Errorf("doctor, %s:\n%s", check, out)
		}
	}
}
