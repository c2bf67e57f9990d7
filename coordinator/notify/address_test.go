package notify

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"consort/coordinator/state"
)

func TestCheckAddress(t *testing.T) {
	w := Webhooks{Allowed: networks("10.1.0.0/16")}
	for _, address := range []string{
		"93.184.215.14:443", "[2606:4700::1111]:443", "10.1.2.3:443", "[::ffff:10.1.2.3]:443",
	} {
		if err := w.checkAddress(address); err != nil {
			t.Errorf("%s: %v", address, err)
		}
	}
	for _, address := range []string{
		"127.0.0.1:443", "10.2.0.1:443", "172.16.0.1:443", "192.168.1.1:443", "169.254.169.254:80", "0.0.0.0:80",
		"100.64.0.1:443", "224.0.0.1:443", "255.255.255.255:443", "198.18.0.1:443", "[::1]:443", "[::]:443", "[fe80::1%lo]:443",
		"[fd00::1]:443", "[ff02::1]:443", "[::ffff:127.0.0.1]:443", "[::ffff:169.254.169.254]:443", "[::7f00:1]:443",
		"[64:ff9b::7f00:1]:443", "[2002:7f00:1::]:443", "[2001::1]:443", "example.org:443", "",
	} {
		if w.checkAddress(address) == nil {
			t.Errorf("%q is allowed", address)
		}
	}

	own, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range own {
		ip := netip.MustParsePrefix(a.String()).Addr()
		if refuseOwn(ip.Unmap()) == nil {
			t.Errorf("the own address %s is allowed", ip)
		}
	}
}

// TestClientChecksAddresses checks that the client connects to no forbidden address, also by a name.
func TestClientChecksAddresses(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	for _, host := range []string{"127.0.0.1", "localhost"} {
		response, err := new(Webhooks).client().Get("https://" + net.JoinHostPort(host, port))
		if err == nil {
			response.Body.Close()
		}
		if err == nil || !strings.Contains(err.Error(), "not a public address") {
			t.Errorf("%s: %v", host, err)
		}
	}
}

// TestErrorsHideAddresses checks that the log gets only the host of a webhook.
func TestErrorsHideAddresses(t *testing.T) {
	w := newWebhooks(New(Config{PagesURL: func() string { return "" }}))
	user := &state.User{Name: "ada", WebhookUrl: "https://127.0.0.1:1/marked-path?key=marked-value"}
	err := w.post(t.Context(), user, "id", &Event{})
	if err == nil || !strings.Contains(err.Error(), "127.0.0.1: ") || strings.Contains(err.Error(), "marked") {
		t.Errorf("the error is: %v", err)
	}
}
