package fetch

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/peer"
)

const (
	callSize     = "files/size"
	fileProtocol = "consort-file/1"      // the caller sends a SHA-256 as text, and gets the bytes
	listProtocol = "consort-file-list/1" // the caller gets each content.File as JSON, and an empty one at the end
	stallTimeout = time.Minute
)

var errNotHere = peer.NewError("no-file", "this node does not have the file")

func (s *Store) handleSize(_ context.Context, _ string, sum string) (int64, error) {
	file, err := s.Store.Stat(sum)
	if content.IsUnreadable(err) {
		err = errNotHere
	}
	return file.Size, err
}

// forMembers returns a handler that only members can use. After an error, they see that the answer is incomplete.
func (s *Store) forMembers(send func(net.Conn) error) peer.StreamHandler {
	return func(_ context.Context, caller string, c net.Conn) {
		if _, isMember := s.replica.Member(caller); isMember {
			_ = send(unlessStalled{c})
		}
	}
}

func (s *Store) sendFile(c net.Conn) error {
	var sum [64]byte
	if _, err := io.ReadFull(c, sum[:]); err != nil {
		return err
	}
	f, err := s.Store.Open(string(sum[:]))
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(c, f)
	return err
}

func (s *Store) sendList(c net.Conn) error {
	list := json.NewEncoder(c)
	err := s.Walk(func(file content.File, _ time.Time) error {
		if _, err := s.Store.Stat(file.SHA256); content.IsUnreadable(err) {
			return nil
		}
		return list.Encode(file)
	})
	if err != nil {
		return err
	}
	return list.Encode(content.File{})
}

// unlessStalled is a connection without a time limit, as long as bytes move.
type unlessStalled struct{ net.Conn }

func (c unlessStalled) Read(p []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(stallTimeout)) // Read reports a closed connection
	return c.Conn.Read(p)
}

func (c unlessStalled) Write(p []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(stallTimeout))
	return c.Conn.Write(p)
}
