package sftpserver

import (
	"crypto/ed25519"
	"log/slog"
	"net"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
)

// leavingChannel is closed between its first request and the reply.
type leavingChannel struct{ ssh.NewChannel }

func (c leavingChannel) Accept() (ssh.Channel, <-chan *ssh.Request, error) {
	ch, requests, err := c.NewChannel.Accept()
	if err != nil {
		return nil, nil, err
	}
	first := make(chan *ssh.Request, 1)
	first <- <-requests
	close(first)
	return ch, first, ch.Close()
}

// TestClientLeavesBeforeTheReply: a session that never ended would keep the coordinator from stopping.
func TestClientLeavesBeforeTheReply(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	key, _ := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	go func() {
		client, err := ssh.Dial("tcp", listener.Addr().String(),
			&ssh.ClientConfig{HostKeyCallback: ssh.FixedHostKey(key.PublicKey())})
		if err != nil {
			return
		}
		if s, err := client.NewSession(); err == nil {
			_ = s.RequestSubsystem("sftp")
		}
		_ = client.Wait()
	}()

	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	config := &ssh.ServerConfig{NoClientAuth: true}
	config.AddHostKey(key)
	_, channels, _, err := ssh.NewServerConn(conn, config)
	if err != nil {
		t.Fatal(err)
	}

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		(&session{ctx: t.Context(), log: slog.New(slog.DiscardHandler)}).serve(leavingChannel{<-channels})
	}()
	select {
	case <-ended:
	case <-time.After(time.Minute):
		t.Error("the session still waits for its start, want it ended")
	}
}
