// Package s3 is the file store in a bucket of an object store. A file is safe when the object store has accepted it. The
// disk of a node has only new files, for some minutes, and those of definitions.
//
//	<cluster id>/owner                      see checkOwner
//	<cluster id>/sha256/ab/<64 hex digits>  stored files
//	<cluster id>/checksums/<64 hex digits>  content.Checksums of the large ones
package s3

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/peer"
	"consort/coordinator/replica"
)

// askTimeout limits requests that move no file, and the wait for the first byte of a file.
const askTimeout = 10 * time.Second

// Config is the configuration of a Store. All fields are required.
type Config struct {
	Bucket  Bucket
	Cluster string // its id
	// Owner is the same on all nodes, and different after a restore: the fingerprint of the cluster's authority.
	Owner   string
	Disk    *content.Store
	Records filestore.Records
	Hints   *filestore.Hints
	Replica *replica.Replica
	Port    *peer.Port
	// Grace is how long an object without a record is kept.
	Grace     time.Duration
	WallClock func() time.Time
	Logger    *slog.Logger
}

// Store is a filestore.Store.
type Store struct {
	cfg       Config
	client    *minio.Client
	transport *http.Transport
	opened    time.Time

	owned       atomic.Bool               // checkOwner has succeeded
	silentSince atomic.Pointer[time.Time] // when a request last ran out of time
	uploads     singleflight.Group        // by SHA-256
	largeSlots  *semaphore.Weighted       // for uploads that need a large buffer
	uploaded    content.Marks             // by this node, within diskTime
	damaged     sync.Map                  // version by SHA-256, of objects that were found damaged
}

// Open returns a Store. It fails if the server refuses the settings, but not if it is away: jobs can still be read.
func Open(ctx context.Context, cfg Config) (_ *Store, err error) {
	s := &Store{cfg: cfg, opened: cfg.WallClock(), largeSlots: semaphore.NewWeighted(parallelUploads)}
	if s.client, s.transport, err = cfg.Bucket.connect(); err != nil {
		return nil, err
	}
	defer s.transport.CloseIdleConnections()
	err = s.checkOwner(ctx)
	if status := minio.ToErrorResponse(err).StatusCode; errors.Is(err, errForeign) || status >= 300 && status <= 404 {
		return nil, fmt.Errorf("bucket %s at %s: %w", cfg.Bucket.Name, cfg.Bucket.URL, err)
	}
	if err != nil {
		cfg.Logger.Error("the object store does not answer; requests with files fail until it does", "error", err)
	}
	cfg.Port.Handle(callOnDisk, cfg.Replica.FromMembers(peer.JSONHandler(s.handleOnDisk)))
	return s, nil
}

var errForeign = errors.New("the bucket is used by another copy of this cluster, from before or after a restore " +
	"or recovery")

// checkOwner fails if a copy of this cluster uses the bucket. Each would remove the files that only the other one knows.
func (s *Store) checkOwner(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	key := s.cfg.Cluster + "/owner"
	owner, err := s.readAll(ctx, key, 1<<10)
	if isMissing(err) {
		err = s.put(ctx, key, strings.NewReader(s.cfg.Owner), int64(len(s.cfg.Owner)))
	} else if err == nil && string(owner) != s.cfg.Owner {
		err = fmt.Errorf("%w; if the nodes of that copy are permanently shut down, delete the object %s", errForeign, key)
	}
	s.owned.Store(err == nil)
	return err
}

func (s *Store) String() string { return "s3, bucket " + s.cfg.Bucket.Name }

// Problem reports that the last check of the bucket has failed.
func (s *Store) Problem() string {
	if s.owned.Load() {
		return ""
	}
	return "cannot use the object store; the node's log has the reason"
}

// Release has nothing to do: no safe file depends on a node.
func (s *Store) Release(context.Context, string) error { return nil }

func (s *Store) prefix() string                 { return s.cfg.Cluster + "/sha256/" }
func (s *Store) key(sum string) string          { return s.prefix() + sum[:2] + "/" + sum }
func (s *Store) checksumsKey(sum string) string { return s.cfg.Cluster + "/checksums/" + sum }

func isMissing(err error) bool { return minio.ToErrorResponse(err).Code == minio.NoSuchKey }

// version differs after an object was written again. Only lists have fractions of a second.
func version(o minio.ObjectInfo) string { return fmt.Sprint(o.LastModified.Unix(), " ", o.ETag) }

// Copies implements filestore.Store.
func (s *Store) Copies() filestore.Copies { return filestore.NoCopies{} }
