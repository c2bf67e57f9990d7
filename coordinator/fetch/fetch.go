// Package fetch lets every node read every file. A file is stored on the node that received it. Another node fetches it
// when it is first read there, and keeps the copy. Where files are is not stored: all members are asked.
package fetch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"consort/coordinator/content"
	"consort/coordinator/peer"
	"consort/coordinator/replica"
	"consort/shared/ids"
)

const (
	askTimeout = 3 * time.Second
	// silentFor is how long a node is not asked again after it let the time pass. One poll can need many files.
	silentFor = 5 * time.Second
	// copyWait is how long a reader waits for a copy. The copying continues after that.
	copyWait = 40 * time.Second
)

// Store is the content store of this node, with the files of the others. Its reads fail with content.ErrAway if no node
// that answers has the file, and one does not answer.
type Store struct {
	*content.Store
	replica *replica.Replica
	port    *peer.Port
	copies  singleflight.Group // by SHA-256
	silent  sync.Map           // time.Time by node: when a question to it timed out
}

// New returns a Store, and serves the local files to the other members.
func New(local *content.Store, r *replica.Replica, port *peer.Port) *Store {
	s := &Store{Store: local, replica: r, port: port}
	port.Handle(callSize, r.FromMembers(peer.JSONHandler(s.handleSize)))
	port.HandleStreams(fileProtocol, s.forMembers(s.sendFile))
	port.HandleStreams(listProtocol, s.forMembers(s.sendList))
	return s
}

// Stat returns the size of a file.
func (s *Store) Stat(sum string) (content.File, error) {
	file, err := s.Store.Stat(sum)
	if !content.IsUnreadable(err) {
		return file, err
	}
	found := s.find(sum, err)
	return found.file, found.err
}

// Open opens a file. If it is missing or damaged here, it is fetched first.
func (s *Store) Open(sum string) (*os.File, error) {
	f, err := s.Store.Open(sum)
	if !content.IsUnreadable(err) {
		return f, err
	}
	if err := s.fetch(sum, err); err != nil {
		return nil, err
	}
	return s.Store.Open(sum)
}

// Verify fails unless a file is intact here, or can be fetched.
func (s *Store) Verify(ctx context.Context, sum string) error {
	err := s.Store.Verify(ctx, sum)
	if content.IsUnreadable(err) {
		return s.fetch(sum, err)
	}
	return err
}

// location is the answer of a node about a file.
type location struct {
	node replica.Member
	file content.File
	err  error
}

// find returns the first node that has a file. If all answer that they do not, the error is missing.
func (s *Store) find(sum string, missing error) location {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	others := s.replica.Others()
	answers := make(chan location, len(others))
	for _, m := range others {
		go func() {
			size, err := s.askSize(ctx, m, sum)
			answers <- location{m, content.File{SHA256: sum, Size: size}, err}
		}()
	}
	for range others {
		switch a := <-answers; {
		case a.err == nil:
			return a
		case !errors.Is(a.err, errNotHere):
			missing = fmt.Errorf("%w, which does not answer at the moment", content.ErrAway)
		}
	}
	return location{err: missing}
}

func (s *Store) askSize(ctx context.Context, m replica.Member, sum string) (int64, error) {
	if since, ok := s.silent.Load(m.ID); ok && time.Since(since.(time.Time)) < silentFor {
		return 0, peer.ErrUnreachable
	}
	size, err := peer.CallJSON[int64](ctx, s.port, m.At(), callSize, sum)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		s.silent.Store(m.ID, time.Now())
	}
	return size, err
}

func (s *Store) fetch(sum string, missing error) error {
	done := s.copies.DoChan(sum, func() (any, error) {
		found := s.find(sum, missing)
		if found.err != nil {
			return nil, found.err
		}
		return nil, s.copyFrom(context.Background(), found.node, found.file) // it ends when the port closes
	})
	select {
	case result := <-done:
		return result.Err
	case <-time.After(copyWait):
		return fmt.Errorf("%w, and is being copied to this one", content.ErrAway)
	}
}

func (s *Store) copyFrom(ctx context.Context, m replica.Member, file content.File) error {
	c, err := s.port.OpenStream(ctx, m.At(), fileProtocol)
	if err == nil {
		defer c.Close()
		_, err = io.WriteString(c, file.SHA256)
	}
	if err == nil {
		err = s.PutCopy(ctx, unlessStalled{c}, file)
	}
	if err != nil {
		return fmt.Errorf("%w, and could not be copied: %v", content.ErrAway, err) // the cause must not look final
	}
	return nil
}

// CopyAll fetches the files of a node that this one lacks, and returns how many there were.
func (s *Store) CopyAll(ctx context.Context, m replica.Member) (int, error) {
	lacking, err := s.lacking(ctx, m)
	if err != nil {
		return 0, fmt.Errorf("list the files: %w", err)
	}
	for _, file := range lacking {
		if failure := s.copyFrom(ctx, m, file); failure != nil {
			err = fmt.Errorf("%s: %w", file.SHA256, failure) // the others are still saved
		}
	}
	return len(lacking), err
}

func (s *Store) lacking(ctx context.Context, m replica.Member) (files []content.File, err error) {
	c, err := s.port.OpenStream(ctx, m.At(), listProtocol)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for list := json.NewDecoder(unlessStalled{c}); ; {
		var file content.File
		if err := list.Decode(&file); err != nil || !ids.ValidSHA256(file.SHA256) {
			return files, err
		}
		if _, err := s.Store.Stat(file.SHA256); err != nil {
			files = append(files, file)
		}
	}
}
