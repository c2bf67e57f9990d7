package notify

import (
	"errors"
	"net"
	"net/textproto"
	"strings"
	"sync"
	"testing"
)

// refusingServer answers RCPT of one connection with a text, and returns its address.
func refusingServer(t *testing.T, answer string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var server sync.WaitGroup
	t.Cleanup(func() { l.Close(); server.Wait() })
	server.Go(func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		c := textproto.NewConn(conn)
		for reply := "220 ready"; c.PrintfLine("%s", reply) == nil; {
			line, err := c.ReadLine()
			switch reply = "250 OK"; {
			case err != nil, line == "QUIT":
				return
			case strings.HasPrefix(line, "RCPT"):
				reply = answer
			}
		}
	})
	return l.Addr().String()
}

// TestRefusals has invented answers of mail servers.
func TestRefusals(t *testing.T) {
	for answer, want := range map[string]error{
		"550 5.1.1 <ada@example.org>: user unknown":    errUnknownAddress,
		"550-5.1.1 no such user\r\n550 5.1.1 check it": errUnknownAddress,
		"550 5.7.1 relay not permitted":                errPolicy,
		"554 5.7.1 relay access denied":                errPolicy,
		"553 5.1.8 the sender's domain is not found":   nil,
		"550 relay not permitted for 10.5.1.1":         nil,
		"450 4.1.1 try again":                          nil,
	} {
		m := &Mail{Server: refusingServer(t, answer), From: "consort@example.org", TLS: TLSNone}
		sender := &mails{New(Config{Mail: m, PagesURL: func() string { return "" }})}
		err := explainRefusal(sender.sendMail(t.Context(), "ada@example.org", letter{}))
		if err == nil || !strings.Contains(err.Error(), answer[4:19]) {
			t.Errorf("%q: got %v, want an error with the answer", answer, err)
		}
		for _, cause := range []error{errUnknownAddress, errPolicy} {
			if errors.Is(err, cause) != (cause == want) {
				t.Errorf("%q: got %v, want the cause %v", answer, err, want)
			}
		}
	}
}

func FuzzStatusIn(f *testing.F) {
	f.Add("550 5.7.1 relay not permitted")
	f.Fuzz(func(t *testing.T, answer string) {
		if got := statusIn(answer); got != "" && (!strings.HasPrefix(got, "5.") || !strings.Contains(answer, got)) {
			t.Errorf("statusIn(%q) = %q, want a permanent status from the answer", answer, got)
		}
	})
}
