// Package uploads receives large files of users in pieces, so that a transfer continues after any interruption. The
// routes in package api/jsonapi speak the tus protocol for it. Package sftpserver receives the files of sites.
//
// The state has a record of each upload, for its owner's space. The bytes are on the disk of one node until all have
// arrived, and other nodes relay requests to that node. Then the file is made safe, and jobs can take it as an input.
//
// The library tusd is not used: it is a handler of net/http, and its locks and stores would have to be written anyway.
package uploads

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/peer"
	"consort/coordinator/replica"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/ids"
)

var (
	// ErrNotFound is returned for an upload that does not exist, has expired, or is another user's.
	ErrNotFound = errors.New("there is no such upload; it may have expired or been deleted")
	// ErrOffset is returned for bytes that do not follow those that have arrived.
	ErrOffset = errors.New("wrong offset")
	// ErrLocked is returned while another request sends bytes of the upload.
	ErrLocked = errors.New("another request is sending this upload at the moment")
	// ErrChecksum is returned for bytes that do not have the checksum that the client gave. They are dropped.
	ErrChecksum = errors.New("wrong checksum")
	// ErrAway is returned if the node with the bytes of an upload does not answer.
	ErrAway = errors.New("the coordinator that has the first part of this upload does not answer")
)

// MaxWait is how long a request waits for a file to become safe. It is less than the patience of usual proxies.
const MaxWait = 20 * time.Second

// Config is the configuration of a Service. All fields are required.
type Config struct {
	Node      string // id of this node
	Log       command.Log
	State     *state.Store
	Disk      *content.Store
	Files     *filestore.Service
	Guard     *auth.Guard
	Replica   *replica.Replica
	Port      *peer.Port
	MaxSize   int64  // bytes of one file
	Key       []byte // makes ids unguessable
	WallClock func() time.Time
	Logger    *slog.Logger
}

// Service is safe for concurrent use.
type Service struct {
	cfg  Config
	here *receiver
}

// New returns a Service, which answers the other nodes.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, here: newReceiver(cfg)}
	cfg.Port.HandleStreams(relayProtocol, s.serveRelay)
	return s
}

// Run makes files safe and removes the bytes of ended uploads, until ctx ends.
func (s *Service) Run(ctx context.Context) { s.here.run(ctx) }

// MaxSize returns the greatest size of a file, in bytes.
func (s *Service) MaxSize() int64 { return s.cfg.MaxSize }

// Upload is an upload with its progress.
type Upload struct {
	*state.Upload
	Described Metadata
	Progress
}

// Progress is what only the node with the bytes knows.
type Progress struct {
	Offset  int64  // bytes that are durable
	Problem string // why a complete file is not safe yet
}

func describe(record *state.Upload, progress Progress) *Upload {
	described, _ := ParseMetadata(record.Metadata) // Begin has checked it
	if record.IsFinished() {
		progress = Progress{Offset: record.Size}
	}
	return &Upload{record, described, progress}
}

// Begin checks the space of the user and of the disks, and creates an upload. With a key, it returns the upload that was
// created with that key, if it still exists. The result has no Progress. following is as in Piece.
//
// Room is reserved only when bytes arrive, so that an upload without any blocks nobody.
func (s *Service) Begin(
	ctx context.Context, p auth.Principal, key string, size, following int64, metadata string,
) (*Upload, error) {
	if err := s.checkNew(p, size, metadata); err != nil {
		return nil, err
	}
	key = cmp.Or(key, ids.NewKey())
	if err := s.cfg.Guard.CheckKey(p, key); err != nil {
		return nil, err
	}
	id := s.idFor(p, key)
	record, err := s.find(ctx, p, id)
	if errors.Is(err, ErrNotFound) {
		record, err = s.create(ctx, p, record, following,
			&command.BeginUpload{Id: id, Owner: p.Owner(), Node: s.cfg.Node, Size: size, Metadata: metadata})
	}
	if err != nil {
		return nil, err
	}
	if record.Size != size || record.Metadata != metadata {
		return nil, command.ErrKeyConflict
	}
	if size == 0 { // clients send no bytes, so nothing else would finish it
		return s.Append(ctx, p, id, Piece{Body: strings.NewReader("")})
	}
	return describe(record, Progress{}), nil
}

func (s *Service) checkNew(p auth.Principal, size int64, metadata string) error {
	if err := s.cfg.Guard.Allow(p, auth.CreateJob, auth.Cluster); err != nil {
		return err
	}
	if size > s.cfg.MaxSize {
		return fmt.Errorf("%w: the file has %d bytes; the limit is %s", command.ErrTooLarge, size, config.Size(s.cfg.MaxSize))
	}
	_, err := ParseMetadata(metadata)
	return err
}

// idFor gives a token that is limited to codes other ids, so that it does not find the user's other files by their keys.
func (s *Service) idFor(p auth.Principal, key string) string {
	mac := hmac.New(sha256.New, s.cfg.Key)
	fmt.Fprintf(mac, "%q%q%q", p.Owner(), s.cfg.Guard.Codes(p), key)
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// create creates an upload. useless is an older one with its id, or nil.
func (s *Service) create(
	ctx context.Context, p auth.Principal, useless *state.Upload, following int64, begin *command.BeginUpload,
) (*state.Upload, error) {
	if useless != nil {
		if err := s.remove(ctx, p, useless); err != nil {
			return nil, err
		}
	}
	if err := s.CheckRoom(ctx, p, begin.Size, following); err != nil {
		return nil, err
	}
	if _, err := command.Do(ctx, s.cfg.Log, p.Command(begin)); err != nil {
		return nil, err
	}
	return s.find(ctx, p, begin.Id)
}

// find returns an upload of p. With ErrNotFound it returns the record, too, if there is one whose file is gone.
func (s *Service) find(ctx context.Context, p auth.Principal, id string) (record *state.Upload, err error) {
	if err := s.cfg.Guard.Allow(p, auth.CreateJob, auth.Cluster); err != nil {
		return nil, err
	}
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return nil, err
	}
	isUsable := false
	err = s.cfg.State.View(func(v *state.View) (err error) {
		if record, err = v.Upload(id); err == nil {
			isUsable, _, err = v.UploadUse(record)
		}
		return err
	})
	if errors.Is(err, state.ErrNotFound) || err == nil && record.Owner != p.Owner() {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, err
	}
	if _, isMember := s.cfg.Replica.Member(record.Node); !isUsable || !isMember && !record.IsFinished() {
		return record, ErrNotFound
	}
	return record, nil
}

// Get returns an upload. If all bytes have arrived, it waits up to some time for the file to become safe.
func (s *Service) Get(ctx context.Context, p auth.Principal, id string, wait time.Duration) (*Upload, error) {
	return s.visit(ctx, p, id, order{Action: look, Wait: min(wait, MaxWait)}, nil)
}

// Resume is Get for a client that wants to continue. It first ends a request whose connection has gone silent.
func (s *Service) Resume(ctx context.Context, p auth.Principal, id string) (*Upload, error) {
	return s.visit(ctx, p, id, order{Action: resume}, nil)
}

// Piece is some bytes of an upload.
type Piece struct {
	Offset    int64
	Following int64 // bytes of the files that the client will send after this one, for the same job; they get room too
	Body      io.Reader
	Checksum  string // the header Upload-Checksum of tus; "": none
	Interrupt func() // makes a read of Body fail that waits; may be nil
}

// Append adds a piece. After the last one it waits up to MaxWait for the file to become safe.
func (s *Service) Append(ctx context.Context, p auth.Principal, id string, piece Piece) (*Upload, error) {
	if _, _, err := parseChecksum(piece.Checksum); err != nil {
		return nil, err
	}
	o := order{Action: add, Offset: piece.Offset, Following: piece.Following, Checksum: piece.Checksum, Wait: MaxWait}
	u, err := s.visit(ctx, p, id, o, &piece)
	if err == nil && u.ExpiresUs < s.cfg.WallClock().Add(state.ResumableLife-time.Hour).UnixMicro() {
		renew := &command.BeginUpload{Id: id, Owner: u.Owner, Node: u.Node, Size: u.Size, Metadata: u.Metadata}
		if _, err := command.Do(ctx, s.cfg.Log, p.Command(renew)); err != nil { // the next piece tries again
			s.cfg.Logger.Warn("cannot extend the expiry time of an upload", "error", err)
		}
	}
	return u, err
}

// visit carries out an order at the node that has the bytes of an upload.
func (s *Service) visit(ctx context.Context, p auth.Principal, id string, o order, piece *Piece) (*Upload, error) {
	record, err := s.find(ctx, p, id)
	switch {
	case err != nil:
		return nil, err
	case record.IsFinished() && piece != nil:
		return describe(record, Progress{}), checkNothingFollows(record.Size, piece)
	case record.IsFinished():
		return describe(record, Progress{}), nil
	}
	progress, err := s.carryOut(ctx, record, o, piece)
	if err == nil && progress.Offset == record.Size {
		record, err = s.find(ctx, p, id)
	}
	if err != nil {
		return nil, err
	}
	return describe(record, progress), nil
}

func (s *Service) carryOut(ctx context.Context, record *state.Upload, o order, piece *Piece) (Progress, error) {
	if o.ID, o.CreatedUs = record.Id, record.CreatedUs; record.Node != s.cfg.Node {
		return s.relay(ctx, record.Node, o, piece)
	}
	return s.here.carryOut(ctx, o, piece)
}

// List returns uploads of p that count for its space, without those that a job has taken. They have no Progress, unless
// they are finished or their node answers at once.
func (s *Service) List(ctx context.Context, p auth.Principal, after string, limit int) ([]*Upload, error) {
	if err := s.cfg.Guard.Allow(p, auth.CreateJob, auth.Cluster); err != nil || s.cfg.Guard.IsGuest(p) {
		return nil, err
	}
	if s.cfg.Guard.Codes(p) != nil {
		return nil, fmt.Errorf("%w: a token that is limited to codes cannot list uploads", auth.ErrForbidden)
	}
	var records []*state.Upload
	err := s.cfg.State.View(func(v *state.View) (err error) {
		records, err = v.UploadsOf(p.Owner(), after, limit)
		return err
	})

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	list := make([]*Upload, len(records))
	for i, record := range records {
		if list[i] = describe(record, Progress{}); !record.IsFinished() {
			var away error
			if list[i].Progress, away = s.carryOut(ctx, record, order{Action: look}, nil); away != nil {
				list[i].Problem = ErrAway.Error()
			}
		}
	}
	return list, err
}

// Delete removes an upload, also while its node is away. Jobs keep their file.
func (s *Service) Delete(ctx context.Context, p auth.Principal, id string) error {
	record, err := s.find(ctx, p, id)
	if record == nil {
		return err
	}
	return s.remove(ctx, p, record)
}

func (s *Service) remove(ctx context.Context, p auth.Principal, record *state.Upload) error {
	_, err := command.Do(ctx, s.cfg.Log, p.Command(&command.RemoveUpload{Id: record.Id, CreatedUs: record.CreatedUs}))
	if err == nil && !record.IsFinished() {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		_, _ = s.carryOut(ctx, record, order{Action: discard}, nil) // or the node finds the bytes later by itself
	}
	return err
}

// Finished returns an upload that a job can take. It fails with command.ErrInvalid if bytes are missing, and with
// content.ErrNotSafe if the file is still being copied.
func (s *Service) Finished(ctx context.Context, p auth.Principal, id string) (*Upload, error) {
	u, err := s.Get(ctx, p, id, MaxWait)
	switch {
	case err != nil:
		return nil, err
	case u.Offset < u.Size:
		return nil, fmt.Errorf("%w: the upload %s has only %d of its %d bytes", command.ErrInvalid, id, u.Offset, u.Size)
	case !u.IsFinished():
		return nil, fmt.Errorf("%w: the upload %s has arrived, and is still being copied", content.ErrNotSafe, id)
	}
	return u, nil
}
