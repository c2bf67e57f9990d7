package coordinator

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"

	"consort/coordinator/filestore"
	"consort/coordinator/filestore/local"
	"consort/coordinator/filestore/s3"
	"consort/coordinator/housekeeping"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/config"
)

// FilesConfig is [files] of coordinator.toml. It must be the same on all nodes.
type FilesConfig struct {
	Copies int        `toml:"copies"` // nodes that keep each file; default 3
	S3     *s3.Bucket `toml:"s3"`     // keeps the files in place of the nodes

	MaxUpload config.Size `toml:"max_upload"` // of one file that a user uploads; default 1 TiB
}

func (f *FilesConfig) maxUpload() int64 { return cmp.Or(int64(f.MaxUpload), jobs.DefaultUploadSize) }

// check checks the table in the file at path, and makes its paths absolute.
func (f *FilesConfig) check(path string) error {
	wrong := func(key, problem string) error {
		return locate(path, config.Errors{{File: path, Key: "files." + key, Problem: problem}})
	}
	switch {
	case f.MaxUpload > jobs.MaxUploadSize:
		return wrong("max_upload", "must be at most "+config.Size(jobs.MaxUploadSize).String())
	case f.Copies != 0 && f.S3 != nil:
		return wrong("copies", "has no effect with [files.s3]: the object store makes the copies")
	case f.Copies != 0 && f.Copies < local.SafeCopies:
		return wrong("copies", "must be at least 2, so that files survive the loss of a node")
	case f.S3 == nil:
		return nil
	}
	if key, problem := f.S3.Check(); key != "" {
		return wrong("s3."+key, problem)
	}
	return nil
}

func (s *Server) openFileStore(ctx context.Context) (err error) {
	records := filestore.Records{State: s.state, CatchUp: s.replica.WaitRead}
	grace, logger := cmp.Or(s.cfg.FileGrace, housekeeping.DefaultFileGrace), s.cfg.Logger.With("part", "files")
	var store filestore.Store
	if bucket := s.cfg.Files.S3; bucket != nil {
		store, err = s3.Open(ctx, s3.Config{
			Bucket: *bucket, Cluster: s.identity.Cluster, Owner: hex.EncodeToString(s.ca.Fingerprint()),
			Replica: s.replica, Port: s.port,
			Disk: s.files, Records: records, Hints: &s.fileHints, Grace: grace, WallClock: s.cfg.WallClock, Logger: logger,
		})
		if err != nil {
			return fmt.Errorf("files.s3: %w", err)
		}
	} else {
		store = local.New(local.Config{
			Node: s.identity.Node, Copies: cmp.Or(s.cfg.Files.Copies, local.DefaultCopies), Replica: s.replica, Port: s.port,
			Disk: s.files, Records: records, Hints: &s.fileHints, Grace: grace, WallClock: s.cfg.WallClock, Logger: logger,
		})
	}
	s.allFiles = filestore.New(store, s.files, records, logger)
	s.registry.MustRegister(s.allFiles.Metrics()...)
	return nil
}

// takeOwnEvents passes on the events about files and ended attempts, for which no request waits. It returns the others.
func (s *Server) takeOwnEvents(events []state.Event) []state.Event {
	others := make([]state.Event, 0, len(events))
	for _, e := range events {
		switch e.Kind {
		case state.FileEvent:
			s.fileHints.Add(e.File)
		case state.AttemptEvent:
			s.endedAttempts.Ended(e.Definition, e.Owner, e.Attempt)
		default:
			others = append(others, e)
		}
	}
	return others
}
