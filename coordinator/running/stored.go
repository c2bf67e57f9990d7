package running

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"path"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/jobs"
	"consort/coordinator/sftpserver"
	"consort/shared/definition"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// This file has the bytes of snapshots. They stay among the unsealed uploads of the node that has received them.

// grant is what the leader knows about an upload. It is zero if the snapshot has expired.
type grant struct {
	Site, Job string
	MaxBytes  int64 // 0: the site may not write now
}

func (s *Service) grantAsLeader(_ context.Context, upload uint64) (grant, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetUnwanted()

	t := s.transfers[upload]
	if t == nil {
		return grant{}, nil
	}
	return grant{Site: t.request.Site, Job: t.request.Question.Attempt.Job, MaxBytes: t.maxBytes}, nil
}

func (s *Service) dropAsLeader(_ context.Context, upload uint64) (struct{}, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.transfers, upload)
	return struct{}{}, nil
}

// UploadLease implements sftpserver.Leases for snapshots.
func (s *Service) UploadLease(ctx context.Context, site, job string, upload uint64) (sftpserver.Lease, error) {
	g, err := s.grant(ctx, upload)
	if err != nil {
		return sftpserver.Lease{}, err
	}
	if g.Site != site || g.Job != job || g.MaxBytes == 0 {
		return sftpserver.Lease{}, sftpserver.ErrNoLease
	}
	select {
	case s.leased <- struct{}{}:
	default:
	}

	return sftpserver.Lease{Job: job, Epoch: upload, MaxFiles: 1, MaxBytes: g.MaxBytes, IsTemporary: true}, nil
}

// Run deletes expired snapshots from this node's disk, also those of an earlier process, until ctx ends. Downloads that
// have begun keep their files open.
func (s *Service) Run(ctx context.Context) {
	const discardEvery = 20 * time.Second
	for retry.Sleep(ctx, discardEvery) == nil {
		if s.discardExpired(ctx) {
			continue
		}
		select {
		case <-s.leased:
		case <-ctx.Done():
		}
	}
}

func (s *Service) discardExpired(ctx context.Context) (someAreLeft bool) {
	err := s.cfg.Uploads.DiscardExcept(ctx, func(_ string, upload uint64) bool {
		if upload < command.FirstSnapshotUpload {
			return true
		}
		g, err := s.grant(ctx, upload)
		isWanted := err != nil || g != grant{}
		someAreLeft = someAreLeft || isWanted
		return isWanted
	})
	if err != nil && ctx.Err() == nil {
		s.cfg.Logger.Warn("cannot delete expired snapshots of running jobs' files; will try again", "error", err)
	}
	return someAreLeft || err != nil
}

// Open opens a snapshot. The caller closes it.
func (s *Service) Open(ctx context.Context, snapshot Snapshot) (*jobs.File, error) {
	var source content.Source
	var err error
	if snapshot.Node == s.cfg.Node {
		source, err = s.cfg.Uploads.OpenUnsealed(snapshot.Job, snapshot.Upload, siteapi.SnapshotName)
	} else {
		source, err = s.openRelayed(ctx, snapshot)
	}
	if err != nil {
		_, _ = s.drop(ctx, snapshot.Upload) // otherwise the snapshot expires by itself
		return nil, refuse(ErrUnavailable, "the coordinator that has received the snapshot cannot deliver it; try again")
	}

	file := content.File{SHA256: snapshot.SHA256, Size: snapshot.Size}
	return &jobs.File{
		Reader: content.NewCheckingReader(source, file, func() {}), SHA256: file.SHA256, Size: file.Size,
		Name: path.Base(snapshot.Path), ContentType: definition.TypeByEnding(snapshot.Path),
	}, nil
}

// With relayProtocol, a node reads a snapshot of another node. It sends the Snapshot as JSON, and gets one byte if the
// file is open. Then it sends any number of spans as JSON, and gets their bytes.
const relayProtocol = "consort-snapshot/1"

const (
	connectTimeout = 3 * time.Second
	stallTimeout   = 90 * time.Second // longer than the pauses that a client may make
)

type span struct{ Offset, Length int64 }

// relayed is an open snapshot at another node. The checking reader calls it from one goroutine at a time.
type relayed struct {
	io.ReadWriter
	io.Closer
}

func (s *Service) openRelayed(ctx context.Context, snapshot Snapshot) (content.Source, error) {
	member, isMember := s.cfg.Replica.Member(snapshot.Node)
	if !isMember {
		return nil, content.ErrAway
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := s.cfg.Port.OpenStream(ctx, member.At(), relayProtocol)
	if err != nil {
		return nil, err
	}

	r := relayed{filestore.UnlessStalled(conn, stallTimeout), conn}
	if _, err := r.exchange(snapshot, make([]byte, 1)); err != nil {
		conn.Close()
		return nil, err
	}
	return r, nil
}

func (r relayed) ReadAt(p []byte, offset int64) (int, error) {
	return r.exchange(span{offset, int64(len(p))}, p)
}

func (r relayed) exchange(message any, answer []byte) (int, error) {
	if err := json.NewEncoder(r).Encode(message); err != nil {
		return 0, err
	}
	return io.ReadFull(r, answer)
}

func (s *Service) serveRelay(_ context.Context, caller string, conn net.Conn) {
	stream := filestore.UnlessStalled(conn, stallTimeout)
	messages := json.NewDecoder(stream)
	var snapshot Snapshot
	if _, isMember := s.cfg.Replica.Member(caller); !isMember || messages.Decode(&snapshot) != nil {
		return
	}
	file, err := s.cfg.Uploads.OpenUnsealed(snapshot.Job, snapshot.Upload, siteapi.SnapshotName)
	if err != nil {
		return
	}
	defer file.Close()

	_, err = stream.Write([]byte{1})
	var wanted span
	for err == nil && messages.Decode(&wanted) == nil {
		_, err = io.CopyN(stream, io.NewSectionReader(file, wanted.Offset, wanted.Length), wanted.Length)
	}
}
