package attempts

import (
	"context"

	"consort/coordinator/replica"
	"consort/coordinator/watch"
	"consort/shared/siteapi"
)

// liveChunk is a part of a growing log on its way to the leader.
type liveChunk struct {
	Attempt
	Name   string
	Offset int64
	Data   []byte
}

// grownLogs names the jobs whose logs have grown.
type grownLogs struct {
	Jobs []string
	Next watch.Cursor
}

// Share makes all nodes use the logs of the leader. It must be called first. It returns a function that wakes the
// readers on this node while another one leads, until its context ends.
func (l *LiveLogs) Share(r *replica.Replica) (follow func(context.Context)) {
	l.readAtLeader = replica.AtLeader(r, "logs/read", func(_ context.Context, q LiveRead) (Tail, error) {
		return l.read(q), nil
	})
	l.addAtLeader = replica.AtLeader(r, "logs/add", func(_ context.Context, c liveChunk) (siteapi.LiveLogAnswer, error) {
		return l.add(stream{siteapi.AttemptRef{Job: c.Job, Epoch: c.Epoch}, c.Name}, c.Site, c.Offset, c.Data), nil
	})
	ask := replica.AtLeader(r, "logs/grown", func(ctx context.Context, after watch.Cursor) (g grownLogs, _ error) {
		g.Jobs, g.Next = l.grown.Since(ctx, after, 10_000)
		return g, nil
	})

	return func(ctx context.Context) {
		var cursor watch.Cursor
		r.WhileFollowing(ctx, func(ctx context.Context) error {
			grown, err := ask(ctx, cursor)
			if err == nil && grown.Next.Source != cursor.Source {
				l.hub.WakeAll() // the new leader must learn which logs have readers
			}
			for _, job := range grown.Jobs {
				l.hub.Publish([]watch.Event{{Job: job}})
			}
			cursor = grown.Next
			return err
		})
	}
}

// Read returns what is kept of a stream from an offset on, at most 1 MiB.
func (l *LiveLogs) Read(ctx context.Context, r LiveRead) (Tail, error) { return l.readAtLeader(ctx, r) }
