package coordinator

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/replica"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/coordinator/watch"
)

// machine is the state in the form that the replica needs.
type machine struct{ *state.Store }

var _ replica.EarlyResults = machine{}

func (m machine) ApplyBatch(entries []replica.Entry) ([]any, error) {
	return m.Store.ApplyBatch(stateEntries(entries))
}

func (m machine) ApplyAndShow(entries []replica.Entry, shown func([]any)) error {
	return m.Store.ApplyAndShow(stateEntries(entries), shown)
}

func stateEntries(entries []replica.Entry) []state.Entry {
	converted := make([]state.Entry, len(entries))
	for i, e := range entries {
		converted[i] = state.Entry(e)
	}
	return converted
}

func (m machine) Snapshot() (replica.Snapshot, error) { return m.Store.Snapshot() }

func (m machine) Restore(r io.Reader) error { return m.Store.Restore(r) }

// replicatedLog is the command.Log of this node: it encodes commands and results for the replica.
type replicatedLog struct {
	replica   *replica.Replica
	files     *filestore.Service
	level     func() uint32 // of the cluster
	wallClock func() time.Time
}

// Propose appends c to the log and returns the result of applying it. Below the hard limit of free disk space it
// accepts only commands that free space, because a full disk could damage the log or the state. The files that
// the command names are safe before it enters the log. A command of a higher feature level does not enter it, because
// nodes with an older program would stop.
func (l *replicatedLog) Propose(ctx context.Context, c *command.Command) (*command.Result, error) {
	if c.RefusalAt(l.level()) != nil {
		if err := l.WaitRead(ctx); err != nil { // the level may have just risen
			return nil, err
		}
		if refusal := c.RefusalAt(l.level()); refusal != nil {
			return refusal, nil
		}
	}
	if _, hard, err := l.files.LowSpace(); err != nil {
		return nil, fmt.Errorf("read the free disk space: %w", err)
	} else if hard && !freesSpace(c) && !changesNodes(c) {
		return nil, content.ErrDiskLow
	}
	return command.ProposeOnce(ctx, c, func() (*command.Result, error) { return l.append(ctx, c) })
}

func (l *replicatedLog) append(ctx context.Context, c *command.Command) (*command.Result, error) {
	data, err := command.Encode(c)
	if err != nil {
		return nil, err
	}
	if err := l.files.Prepare(ctx, c); err != nil {
		return nil, err
	}
	result, _, err := l.replica.Propose(ctx, data)
	if err != nil {
		return nil, err
	}
	return result.(*command.Result), nil
}

// freesSpace reports whether a command makes room on the disk, now or with the commands that follow from it.
func freesSpace(c *command.Command) bool {
	switch c.Body.(type) {
	case *command.Command_AbortJob, *command.Command_DeleteJobs, *command.Command_ArchiveJobs, *command.Command_Purge,
		*command.Command_ForgetContent, *command.Command_ExpireRequests, *command.Command_RemoveUpload,
		*command.Command_ExpireSessions, *command.Command_MarkNotified:
		return true
	}
	return false
}

// changesNodes reports whether a command is needed to start a node, or to replace it by one with a larger disk. After an
// upgrade, the start can need a higher feature level.
func changesNodes(c *command.Command) bool {
	return c.GetSaveNode() != nil || c.GetInviteNode() != nil || c.GetAdmitNode() != nil || c.GetRemoveNode() != nil ||
		c.GetRecordBackup() != nil || c.GetRaiseLevel() != nil
}

// WaitRead returns when this node has applied all changes that were acknowledged before the call.
func (l *replicatedLog) WaitRead(ctx context.Context) error {
	if at, ok := ctx.Value(caughtUpKey{}).(time.Time); ok && time.Since(at) < caughtUpFor {
		return nil
	}
	return l.replica.WaitRead(ctx)
}

type caughtUpKey struct{}

// caughtUpFor is how long a request needs no further proof. After it, an open page notices that its node is cut off.
const caughtUpFor = time.Minute

// beginRequest is WaitRead for a whole request. With the returned context WaitRead returns at once: every later state
// of this node was the current one at some time during the request, and Propose waits for the request's own changes.
func (l *replicatedLog) beginRequest(ctx context.Context) (context.Context, error) {
	return context.WithValue(ctx, caughtUpKey{}, time.Now()), l.replica.WaitRead(ctx)
}

// now returns the cluster's time on the leader, and the time of this machine on other nodes.
func (l *replicatedLog) now() time.Time {
	if t, leading := l.replica.Now(); leading {
		return t
	}
	return l.wallClock()
}

func encodeResult(r any) ([]byte, error) { return command.EncodeResult(r.(*command.Result)) }

func decodeResult(data []byte) (any, error) { return command.DecodeResult(data) }

// leaderStarted returns a function that makes the first command of a term.
func leaderStarted(node string) func(term uint64, now time.Time) []byte {
	return func(term uint64, now time.Time) []byte {
		data, err := command.Encode(&command.Command{
			TimeUs: now.UnixMicro(), Principal: command.PrincipalLeader,
			Body: &command.Command_LeaderStarted{LeaderStarted: &command.LeaderStarted{Node: node, Term: term}},
		})
		if err != nil { // impossible: the command is small and valid
			panic(err)
		}
		return data
	}
}

// publish gives the state's events to the scheduler and to the hub, which wakes those who wait. It also closes the
// connections of revoked sites.
func (s *Server) publish(events []state.Event) {
	events = s.takeOwnEvents(events)
	s.changes.Add(events)
	s.chains.Add(events)
	out := make([]watch.Event, len(events))
	for i, e := range events {
		out[i] = watch.Event{Job: e.Job, Site: e.Site, Draft: e.IsNewDraft(), Recalls: e.Recalls}
		if e.Kind == state.StayEvent {
			s.stayChanges.Add(e.Site, e.Job)
			out[i] = watch.Event{Site: state.StayTopic(e.Site)}
		}
		if e.Kind == state.JobEvent || e.Kind == state.SweepEvent {
			out[i].Owner = watch.Owner(e.Owner)
		}
		if sftp := s.sftpServer.Load(); e.Kind == state.SiteEvent && sftp != nil && sites.IsRevoked(s.state, e.Site) {
			sftp.Disconnect(e.Site)
		}
	}
	s.hub.Publish(out)

	changesRights := func(e state.Event) bool { return e.Kind == state.AccountEvent && e.Recalls }
	if slices.ContainsFunc(events, changesRights) { // an open stream must end when its reader has lost the right
		s.hub.WakeAll()
	}
}

// hasRequest reports whether a command of a user had an idempotency key.
func (s *Server) hasRequest(user, key string) bool {
	return s.state.View(func(v *state.View) error {
		_, err := v.Request(user, key)
		return err
	}) == nil
}
