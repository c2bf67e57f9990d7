package api_test

import (
	"crypto/tls"
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// TestClientDisconnects checks that the context of expensive work ends when the client closes the connection.
func TestClientDisconnects(t *testing.T) {
	addr, s := start(t)
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	s.disconnect(t, conn)
}

// disconnect requests expensive work and closes the connection.
func (s *testRoutes) disconnect(t *testing.T, conn net.Conn) {
	t.Helper()
	defer conn.Close()
	if _, err := io.WriteString(conn, "GET /costly HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	<-s.wait
	conn.Close()
	select {
	case <-s.wait:
	case <-time.After(time.Minute):
		t.Fatal("the work has not ended")
	}
}

// TestTLS checks that links have the scheme https, and that a closed connection is noticed with TLS too.
func TestTLS(t *testing.T) {
	known := httptest.NewTLSServer(nil)
	defer known.Close()
	server, s := newServer(t)
	ln, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: known.TLS.Certificates})
	if err != nil {
		t.Fatal(err)
	}
	serve(t, server, ln)

	url := "https://" + ln.Addr().String()
	client := known.Client()
	defer client.CloseIdleConnections()
	resp, err := client.Get(url + "/who")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); err != nil || strings.TrimSpace(string(body)) != url {
		t.Errorf("%q %v, want %s", body, err, url)
	}

	conn, err := tls.Dial("tcp", ln.Addr().String(), &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	s.disconnect(t, conn)
}
