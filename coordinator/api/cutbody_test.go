package api_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// halfCloser is a connection that can end its requests and still read the answer.
type halfCloser interface {
	net.Conn
	CloseWrite() error
}

// TestCutBody: a body counts only if it has arrived whole before the client closes the connection.
func TestCutBody(t *testing.T) {
	form := "a=" + strings.Repeat("1", 20_000)
	withLength := fmt.Sprintf("Content-Length: %d\r\n\r\n", len(form))
	firstChunk := fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n", len(form), form)
	requests := []struct {
		name, text string
		want       int
	}{
		{"whole", withLength + form, http.StatusOK},
		{"without the last byte", withLength + form[:len(form)-1], http.StatusBadRequest},
		{"whole chunks", firstChunk + "0\r\n\r\n", http.StatusOK},
		{"after a chunk", firstChunk, http.StatusBadRequest},
		{"within a chunk", firstChunk + "5\r\n12", http.StatusBadRequest},
	}

	for protocol, dial := range startBothProtocols(t) {
		for _, r := range requests {
			conn, err := dial()
			if err != nil {
				t.Fatal(err)
			}
			if got, err := statusAfterClose(conn, formHeader+r.text); got != r.want {
				t.Errorf("%s, %s: status %d, %v; want %d", protocol, r.name, got, err, r.want)
			}
		}
	}
}

// startBothProtocols starts a server with TLS and one without, and returns how to connect to each.
func startBothProtocols(t *testing.T) map[string]func() (net.Conn, error) {
	t.Helper()
	plain, _ := start(t)

	certified := httptest.NewTLSServer(nil) // for its certificate
	certified.Close()
	ln, err := tls.Listen("tcp", "127.0.0.1:0", certified.TLS)
	if err != nil {
		t.Fatal(err)
	}
	server, _ := newServer(t)
	serve(t, server, ln)
	trust := certified.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	trust.MaxVersion = tls.VersionTLS12 // it can report the last data and the close in one call

	return map[string]func() (net.Conn, error){
		"http":  func() (net.Conn, error) { return net.Dial("tcp", plain) },
		"https": func() (net.Conn, error) { return tls.Dial("tcp", ln.Addr().String(), trust) },
	}
}

func statusAfterClose(conn net.Conn, request string) (int, error) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.WriteString(conn, request); err != nil {
		return 0, err
	}
	if err := conn.(halfCloser).CloseWrite(); err != nil {
		return 0, err
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, resp.Body.Close()
}
