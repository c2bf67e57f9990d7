// Package filestore keeps inputs, results and logs so that they survive the loss of a node, and lets every node read
// them. A file first arrives on the disk of one node (package content). A Store then makes it safe: package local copies
// it to other nodes, package s3 to an object store. Only after that may a command name it.
package filestore

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
)

// Store has the files of a cluster. TestConformance shows what all implementations promise.
//
// Its reads fail with content.ErrNotFound or content.ErrCorrupt only if no intact copy exists. If that is unknown at the
// moment, they fail with content.ErrAway.
type Store interface {
	// MakeSafe returns when files would survive the loss of any one node. They are on this node's disk, or were made safe
	// before. It fails with content.ErrNotSafe, or like a read.
	MakeSafe(ctx context.Context, files []content.File) error
	// Copies returns what keeps room for MakeSafe.
	Copies() Copies
	// Open opens a file. The caller closes it.
	Open(sum string) (*content.Reader, error)
	// Stat returns the size of a file.
	Stat(sum string) (content.File, error)
	// Inspect returns the condition of each file. They are sorted by their SHA-256.
	Inspect(ctx context.Context, files []content.File) []Condition
	// Release returns when no file depends on a node any more.
	Release(ctx context.Context, node string) error
	// Run brings files to where they belong, until ctx ends.
	Run(ctx context.Context)
	// Problem returns what keeps this node from using the store, or "".
	Problem() string
	// String describes the settings that must be the same on all nodes.
	String() string
}

// Condition says how safe a file is.
type Condition string

// The conditions of a file.
const (
	Complete Condition = "complete" // it has all wanted copies
	Safe     Condition = "safe"     // it survives the loss of any one node; more copies are wanted
	Moving   Condition = "moving"   // it is safe on the disks of the nodes, and not yet in the object store
	Unsafe   Condition = "unsafe"   // only one node that answers has it
	Away     Condition = "away"     // it cannot be read now
	Lost     Condition = "lost"     // no intact copy exists
)

// Service is the Store as the other services use it.
type Service struct {
	Store
	disk    *content.Store
	records Records
	log     *slog.Logger
	counter counter
}

// New returns a Service.
func New(store Store, disk *content.Store, records Records, log *slog.Logger) *Service {
	s := &Service{Store: store, disk: disk, records: records, log: log}
	s.counter.wanted, s.counter.next = make(chan struct{}, 1), make(chan struct{})
	return s
}

// Run does the work in the background until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var counting sync.WaitGroup
	counting.Go(func() { s.runCounts(ctx) })
	s.Store.Run(ctx)
	counting.Wait()
}

// Put is content.Store.Put, and returns when the file is safe.
func (s *Service) Put(ctx context.Context, r io.Reader, limit int64) (content.File, error) {
	file, err := s.disk.Put(ctx, r, limit)
	if err != nil {
		return file, err
	}
	if reserved, ok := ctx.Value(reservationKey{}).(*Reservation); ok {
		defer reserved.KeepAlive()()
	}
	return file, s.MakeSafe(ctx, []content.File{file})
}

// Prepare must succeed before a command is proposed. Its new files were safe when they arrived. But that may be long ago,
// and copies without a record are removed.
func (s *Service) Prepare(ctx context.Context, c *command.Command) error {
	var files []content.File
	for _, f := range c.StoredFiles() {
		if _, used := s.records.Used(f.GetSha256()); !used {
			files = append(files, content.File{SHA256: f.GetSha256(), Size: f.GetSize()})
		}
	}
	if len(files) == 0 {
		return nil
	}
	err := s.MakeSafe(ctx, files)
	if content.IsUnreadable(err) {
		return fmt.Errorf("%w: a file is not stored any more; upload it again (%v)", command.ErrIncomplete, err)
	}
	return err
}

// FetchDefinitions copies the files of all definitions to this node's disk. A node does that before it is ready, because
// it can do little without them. Run fetches those that cannot be read now.
func (s *Service) FetchDefinitions(ctx context.Context) error {
	var all []*state.Definition
	err := s.records.State.View(func(v *state.View) (err error) {
		all, err = v.AllDefinitionVersions()
		return err
	})
	for _, d := range all {
		for _, f := range d.Files {
			if err := CopyToDisk(ctx, s, s.disk, f.Sha256); err != nil && !content.IsUnreadable(err) {
				return err
			}
		}
	}
	return err
}

// CopyToDisk copies a file of a store to this node's disk, unless it is there.
func CopyToDisk(ctx context.Context, from Store, disk *content.Store, sum string) error {
	if _, err := disk.Stat(sum); err == nil {
		return nil
	}
	f, err := from.Open(sum)
	if err != nil {
		return err
	}
	defer f.Close()
	ctx, release, err := disk.WithRoom(ctx, content.Result, f.Size())
	if err != nil {
		return err
	}
	defer release()
	_, err = disk.Put(ctx, f, f.Size())
	return err
}

// Verify reads a whole file. It fails like Open.
func (s *Service) Verify(ctx context.Context, sum string) error {
	if err := s.disk.Verify(ctx, sum); !content.IsUnreadable(err) {
		return err
	}
	f, err := s.Open(sum)
	if err != nil {
		return err
	}
	defer f.Close()
	for err == nil && ctx.Err() == nil {
		_, err = io.CopyN(io.Discard, f, content.SmallFile)
	}
	if err == nil || err == io.EOF {
		return ctx.Err()
	}
	return err
}

// LowSpace is that of this node's disk.
func (s *Service) LowSpace() (soft, hard bool, err error) { return s.disk.LowSpace() }

// CheckRoom is that of this node's disk.
func (s *Service) CheckRoom(size int64) error { return s.disk.CheckRoom(size) }

// Hold is that of this node's disk.
func (s *Service) Hold(sum string) (release func()) { return s.disk.Hold(sum) }

// TempDir is that of this node's disk.
func (s *Service) TempDir() (string, error) { return s.disk.TempDir() }
