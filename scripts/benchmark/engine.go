package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"runtime"
	"time"

	"consort/coordinator"
	"consort/coordinator/command"
	"consort/coordinator/peer"
	"consort/coordinator/pki"
	"consort/coordinator/replica"
	"consort/coordinator/state"
	"consort/shared/ids"
)

// engine is the lower part of a coordinator: Raft log, state machine and Badger, without HTTP, checks and files. It
// shows how many jobs a coordinator could create at best, and fills data directories quickly.
type engine struct {
	state   *state.Store
	port    *peer.Port
	replica *replica.Replica
}

// machineOf adapts a state.Store to the interface that the replica needs.
type machineOf struct{ *state.Store }

var _ replica.EarlyResults = machineOf{}

func (m machineOf) ApplyBatch(entries []replica.Entry) ([]any, error) {
	return m.Store.ApplyBatch(stateEntries(entries))
}

func (m machineOf) ApplyAndShow(entries []replica.Entry, shown func([]any)) error {
	return m.Store.ApplyAndShow(stateEntries(entries), shown)
}

func stateEntries(entries []replica.Entry) []state.Entry {
	converted := make([]state.Entry, len(entries))
	for i, e := range entries {
		converted[i] = state.Entry(e)
	}
	return converted
}

func (m machineOf) Snapshot() (replica.Snapshot, error) { return m.Store.Snapshot() }

func (m machineOf) Restore(r io.Reader) error { return m.Store.Restore(r) }

// openEngine opens or creates the data directory of a coordinator that is not running.
func openEngine(ctx context.Context, dir string) (*engine, error) {
	id, err := replica.ReadIdentity(dir)
	if errors.Is(err, fs.ErrNotExist) {
		id, err = replica.Identity{Cluster: pki.NewID(), Node: pki.NewID()}, nil
	}
	if err != nil {
		return nil, err
	}
	ca, err := pki.EnsureAuthority(filepath.Join(dir, "pki"), id.Cluster)
	if err != nil {
		return nil, err
	}
	return openEngineAs(ctx, dir, id, ca)
}

// openEngineAs opens a node. Unless it joins a cluster, it leads afterwards.
func openEngineAs(ctx context.Context, dir string, id replica.Identity, ca *pki.Authority) (e *engine, err error) {
	coordinator.SetThreads()
	e = &engine{}
	defer func() {
		if err != nil {
			err = errors.Join(err, e.close())
		}
	}()
	log := slog.New(slog.DiscardHandler)
	node, err := ca.EnsureNode(filepath.Join(dir, "pki"), id.Node)
	if err != nil {
		return e, err
	}
	if e.state, err = state.Open(state.Config{Dir: filepath.Join(dir, "state"), Logger: log}); err != nil {
		return e, err
	}
	e.port, err = peer.Listen(peer.Config{Listen: "127.0.0.1:0", TLS: node.PeerTLS(), PeerID: node.PeerID, Logger: log})
	if err != nil {
		return e, err
	}
	var bootstrap []replica.Member
	if !id.Joined {
		bootstrap = []replica.Member{{ID: id.Node, Address: e.port.Addr().String()}}
	}
	e.replica, err = replica.Open(replica.Config{
		Dir: filepath.Join(dir, "raft"), Identity: id, Machine: machineOf{e.state}, Peer: e.port,
		Bootstrap: bootstrap,
		LastTime:  e.state.LastTime, Stamp: command.Stamp, Logger: log, Timeout: time.Minute,
		LeaderStarted: func(term uint64, now time.Time) []byte {
			data, _ := command.Encode(&command.Command{TimeUs: now.UnixMicro(), Principal: "leader",
				Body: &command.Command_LeaderStarted{LeaderStarted: &command.LeaderStarted{Node: id.Node, Term: term}}})
			return data
		},
		EncodeResult: func(r any) ([]byte, error) { return command.EncodeResult(r.(*command.Result)) },
		DecodeResult: func(data []byte) (any, error) { return command.DecodeResult(data) },
	})
	if err != nil || id.Joined {
		return e, err
	}
	return e, e.waitLeader(ctx)
}

// waitLeader waits until the only node is the leader.
func (e *engine) waitLeader(ctx context.Context) error {
	leading := make(chan struct{}, 1)
	e.replica.OnLeadership(func(context.Context, uint64) error { leading <- struct{}{}; return nil }, func() {})
	select {
	case <-leading:
		return nil
	case <-e.replica.Failed():
		return e.replica.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (e *engine) close() error {
	defer runtime.SetDefaultGOMAXPROCS()
	var errs []error
	if e.replica != nil {
		errs = append(errs, e.replica.Shutdown(context.Background()))
	}
	if e.port != nil {
		errs = append(errs, e.port.Close())
	}
	if e.state != nil {
		errs = append(errs, e.state.Close())
	}
	return errors.Join(errs...)
}

// propose applies a command. It returns an error if the state refuses it.
func (e *engine) propose(ctx context.Context, c *command.Command) error {
	data, err := command.Encode(c)
	if err != nil {
		return err
	}
	out, _, err := e.replica.Propose(ctx, data)
	if err != nil {
		return err
	}
	if r := out.(*command.Result); r.Code != command.Result_OK {
		return fmt.Errorf("%s: %s", r.Code, r.Message)
	}
	return nil
}

// publish publishes a definition, so that jobs can be created.
func (e *engine) publish(ctx context.Context, name, version, digest string) error {
	definition := &command.PublishDefinition{
		Name: name, Version: version, Digest: digest,
		Files: []*command.BundleFile{{Path: "definition.toml", Sha256: digest, Size: 1}},
	}
	return e.propose(ctx, command.New("", definition))
}

// createProbe returns the command that creates a probe job.
func createProbe(version, digest string) *command.Command {
	return &command.Command{Body: &command.Command_CreateJob{CreateJob: &command.CreateJob{
		Id: ids.NewJob(time.Now()), Definition: "probe", Version: version, Digest: digest,
		Parameters:      []*command.Parameter{{Name: "text", Values: []string{"hello"}}},
		Resources:       &command.Resources{Nodes: 1, Tasks: 1, Cores: 1, MemoryBytes: 64 << 20, ScratchBytes: 100e6},
		RunLimitSeconds: 3600, MaxRunLimitSeconds: 3600, RetentionSeconds: 30 * 86400, Retry: &command.Retry{Lost: "hold"},
	}}}
}
