package cli

import (
	"encoding/pem"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
)

func TestLoginRemembersAuthority(t *testing.T) {
	n := coordtest.New(t)
	plain, _ := url.Parse(n.URL)
	secure := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(plain))
	defer secure.Close()
	other := httptest.NewTLSServer(secure.Config.Handler) // with the same certificate
	defer other.Close()

	der := secure.Certificate().Raw
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("secret")}))

	h := home{t.TempDir()}
	file := filepath.Join(h.dir, "ca.crt")
	run := func(line string, status int, want string) {
		t.Helper()
		var messages strings.Builder
		out, got := h.run(t.Context(), coordtest.Alice+"\n", &messages, strings.Fields(line)...)
		if got != status || !strings.Contains(out+messages.String(), want) {
			t.Fatalf("%s: got status %d and %s%s, want %d and %q", line, got, out, &messages, status, want)
		}
	}
	write := func(content string) {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	addSite := "site add meudon --token " + coordtest.Operator
	login := "login --password --user alice " + secure.URL

	run(login, exitUnreachable, "consort login "+secure.URL+" --ca FILE")
	write(key)
	run(login+" --ca "+file, exitFailure, "contains no certificate")

	for _, content := range []string{
		certificate, string(der), key + certificate, strings.TrimSpace(key) + certificate,
		"\ufeff" + strings.ReplaceAll(certificate, "\n", "\r\n"),
	} {
		write(content)
		run(login+" --ca "+file, exitOK, "You are logged in")
		write("")
		run(addSite, exitOK, "echo '"+strings.TrimSpace(certificate)+"' >|ca.pem; } &&")
	}

	run(addSite+" --ca none", exitOK, "enroll --server")
	run("site ls --server "+other.URL, exitUnreachable, "--ca FILE")
	run(login, exitOK, "You are logged in")
	run("logout", exitOK, "You are logged out")
	run(addSite+" --server "+secure.URL, exitOK, "enroll --ca ca.pem") // a script with a token still trusts the server

	run("login "+secure.URL+" --ca none", exitOK, "No certificate authority is saved")
	run(login, exitUnreachable, "--ca FILE")
	write(certificate)
	run("login "+secure.URL+" --ca "+file+" --token "+coordtest.Operator, exitOK, "no login was started")
	run(login, exitOK, "You are logged in")
	run("login https://localhost"+secure.URL[len("https://127.0.0.1"):]+" --ca "+file, exitUnreachable, "not valid according to")
}
