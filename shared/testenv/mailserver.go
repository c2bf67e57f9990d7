package testenv

import (
	"bufio"
	_ "embed"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"strconv"
	"testing"
)

//go:embed mailserver.py
var mailServer string

// Mail is a mail that a MailServer got.
type Mail struct {
	To      []string
	Headers map[string]string
	Names   []string // of all headers
	Body    string
}

// MailServer is a real SMTP server on this machine.
type MailServer struct {
	Port  int
	Mails <-chan Mail
	Stop  func()
}

// NewMailServer starts a MailServer. Port 0 takes any free port. For the other arguments see mailserver.py.
func NewMailServer(t testing.TB, port int, encryption ...string) *MailServer {
	t.Helper()
	python := needDebianPython(t, "aiosmtpd")

	if port == 0 {
		port = ReservePort(t, Loopback).Port
	}
	cmd := exec.Command(python, append([]string{"-c", mailServer, strconv.Itoa(port)}, encryption...)...)
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	mails, done := make(chan Mail, 1000), make(chan struct{})
	s := &MailServer{Port: port, Mails: mails, Stop: func() {
		_ = stdin.Close()
		<-done
	}}
	lines := bufio.NewReader(stdout)
	if err := readLine(lines, new(struct{})); err != nil {
		t.Errorf("the mail server did not start: %v", err)
	}
	go func() {
		defer close(done)
		for {
			var m Mail
			if err := readLine(lines, &m); err != nil {
				_ = cmd.Wait()
				return
			}
			mails <- m
		}
	}()
	t.Cleanup(s.Stop)
	return s
}

func readLine(lines *bufio.Reader, into any) error {
	line, err := lines.ReadBytes('\n')
	if err != nil {
		return io.ErrUnexpectedEOF
	}
	return json.Unmarshal(line, into)
}
