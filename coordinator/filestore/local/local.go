// Package local is the file store on the disks of the coordinators. A file is safe when two nodes have checked it on their
// disks. Its owners, the nodes that should have it, follow from its SHA-256 and the voters.
//
// Bytes move in one way only: a node fetches what it needs (fetch.go). It does so when another node asks it to keep new
// files (safe.go), and when it finds that it lacks some (repair.go). Package housekeeping removes unused files on each
// node.
package local

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/peer"
	"consort/coordinator/replica"
)

const (
	// SafeCopies is the number of copies that make a file safe.
	SafeCopies = 2
	// DefaultCopies is the default of Config.Copies.
	DefaultCopies = 3
)

// Config is the configuration of a Store. All fields are required.
type Config struct {
	Node    string // id of this node
	Copies  int    // owners of each file
	Disk    *content.Store
	Records filestore.Records
	Hints   *filestore.Hints
	Replica *replica.Replica
	Port    *peer.Port
	// Grace is how long a node keeps a new file that it does not own, and the time between two passes over all files.
	Grace     time.Duration
	WallClock func() time.Time
	Logger    *slog.Logger
}

// Store is a filestore.Store.
type Store struct {
	cfg     Config
	silence silence
	held    heldRooms
	release atomic.Pointer[release] // nil unless a Release is unfinished

	// Fetches continue when their callers give up, so that a large file arrives although requests have time limits.
	life     context.Context
	endLife  context.CancelFunc
	fetching sync.WaitGroup
	mu       sync.Mutex
	fetches  map[string]*fetch // in progress, by SHA-256
}

// New returns a Store, which answers the other members.
func New(cfg Config) *Store {
	s := &Store{cfg: cfg, fetches: map[string]*fetch{}}
	s.held.byKey = map[string]*heldRoom{}
	s.life, s.endLife = context.WithCancel(context.Background())
	cfg.Port.Handle(callSizes, cfg.Replica.FromMembers(peer.JSONHandler(s.handleSizes)))
	cfg.Port.Handle(callKeep, cfg.Replica.FromMembers(peer.JSONHandler(s.keeper(content.Ordinary))))
	cfg.Port.Handle(callKeepEssential, cfg.Replica.FromMembers(peer.JSONHandler(s.keeper(content.Essential))))
	cfg.Port.Handle(callRoom, cfg.Replica.FromMembers(peer.JSONHandler(s.handleRoom)))
	cfg.Port.HandleStreams(filesProtocol, s.handleDownload)
	return s
}

func (s *Store) String() string { return fmt.Sprintf("local, copies = %d", s.cfg.Copies) }

// Problem is empty: the status of the cluster has full disks and absent nodes already.
func (s *Store) Problem() string { return "" }

func sumsOf(files []content.File) []string {
	sums := make([]string, len(files))
	for i, f := range files {
		sums[i] = f.SHA256
	}
	return sums
}

// batchBytes limits the files that are fetched together, so that a small one does not wait for a large one.
const batchBytes = 64 << 20

// batches divides files into those that are fetched together.
func batches(files []content.File) (all [][]content.File) {
	var bytes int64
	for _, f := range files {
		if len(all) == 0 || len(all[len(all)-1]) == filestore.PageSize || bytes+f.Size > batchBytes {
			all, bytes = append(all, nil), 0
		}
		all[len(all)-1] = append(all[len(all)-1], f)
		bytes += f.Size
	}
	return all
}
