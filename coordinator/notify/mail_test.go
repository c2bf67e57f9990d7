package notify

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator/state"
	"consort/shared/testenv"
)

// certificate and key are PEM files of the mail servers in the tests.
var certificate, key string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "consort-notify-")
	if err == nil {
		certificate, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
		err = makeCertificate()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Setenv("SSL_CERT_FILE", certificate) // Go reads it once, at the first connection
	goleak.VerifyTestMain(testenv.MainInMemory(m), goleak.Cleanup(func(code int) {
		os.RemoveAll(dir)
		os.Exit(code)
	}))
}

func makeCertificate() error {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true,
	}
	public, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		return err
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return err
	}
	err = os.WriteFile(certificate, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}), 0o600)
	if err != nil {
		return err
	}
	return os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded}), 0o600)
}

// TestEncryption sends mails to servers that need a login over TLS.
func TestEncryption(t *testing.T) {
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, encryption := range []string{TLSStart, TLSFull} {
		t.Run(encryption, func(t *testing.T) {
			server := testenv.NewMailServer(t, 0, encryption, certificate, key)
			m := &Mail{
				Server: fmt.Sprint("127.0.0.1:", server.Port), From: "Émile <consort@example.org>", User: "consort",
				PasswordFile: password, TLS: encryption,
			}
			if key, problem := m.Check(); key != "" {
				t.Fatal(key, problem)
			}
			sender := &mails{New(Config{
				Mail: m, PagesURL: func() string { return "https://c" }, Logger: slog.New(slog.DiscardHandler),
			})}
			d := newDigest(&state.Job{Id: "j1", Definition: "fold", Phase: "COMPLETED", Label: "étoile " + strings.Repeat("x", 60)})
			if err := sender.sendMail(t.Context(), "ada@example.org", d.letter("https://c")); err != nil {
				t.Fatal(err)
			}
			got := <-server.Mails
			if !strings.Contains(got.Headers["Subject"], "étoile") || got.Headers["Message-ID"] != "<"+d.id()+"@example.org>" {
				t.Errorf("mail %+v", got)
			}
		})
	}

	server := testenv.NewMailServer(t, 0)
	m := &Mail{Server: fmt.Sprint("127.0.0.1:", server.Port), From: "consort@example.org"}
	sender := &mails{New(Config{Mail: m, PagesURL: func() string { return "" }})}
	err := sender.sendMail(t.Context(), "ada@example.org", letter{})
	if err == nil || !strings.Contains(err.Error(), "STARTTLS") {
		t.Errorf("without encryption: %v", err)
	}
}

func TestCheckMail(t *testing.T) {
	good := Mail{Server: "mail.example.org:587", From: "Consort <consort@example.org>"}
	for _, test := range []struct {
		want   string
		change func(*Mail)
	}{
		{"", func(*Mail) {}},
		{"server", func(m *Mail) { m.Server = "mail.example.org" }},
		{"server", func(m *Mail) { m.Server = "mail.example.org:x" }},
		{"from", func(m *Mail) { m.From = "consort" }},
		{"user", func(m *Mail) { m.User = "consort" }},
		{"tls", func(m *Mail) { m.TLS = "ssl" }},
		{"tls", func(m *Mail) { m.TLS, m.User, m.PasswordFile = TLSNone, "consort", "p" }},
		{"password_file", func(m *Mail) { m.User, m.PasswordFile = "consort", "/does/not/exist" }},
	} {
		m := good
		test.change(&m)
		if key, problem := m.Check(); key != test.want || (key == "") != (problem == "") {
			t.Errorf("%+v: %q %q, want %q", m, key, problem, test.want)
		}
	}
}
