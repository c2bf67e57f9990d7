package sites

import (
	"context"
	"encoding/json"

	"consort/coordinator/peer"
	"consort/coordinator/replica"
	"consort/coordinator/watch"
	"consort/shared/siteapi"
)

const (
	// maxCopiedPoll is the size in bytes above which other nodes get only the room of a site, and not its rules.
	maxCopiedPoll = 256 << 10
	// sitesAtOnce is how many sites fit into one answer.
	sitesAtOnce = peer.MaxMessage / maxCopiedPoll / 2
)

// presenceNews has the sites that changed.
type presenceNews struct {
	Sites map[string]json.RawMessage // siteCopy by name
	Next  watch.Cursor
}

type siteCopy struct {
	Poll        siteapi.PollRequest
	Free        siteapi.Capacity
	Former      []string
	Waiting     bool
	Seen        replica.Moment
	Unconfirmed replica.Moment `json:",omitzero"`
	Reported    replica.Moment `json:",omitzero"`
	Ignored     int            `json:",omitzero"`
	Outdated    string         `json:",omitzero"`
}

// Share lets other nodes copy the presence while this one leads. It returns a function that copies it from the leader at
// other times, until its context ends.
func (p *Presence) Share(r *replica.Replica) (follow func(context.Context)) {
	ask := replica.AtLeader(r, "sites/presence", p.newsSince)
	return func(ctx context.Context) {
		var cursor watch.Cursor
		r.WhileFollowing(ctx, func(ctx context.Context) error {
			news, err := ask(ctx, cursor)
			if err != nil {
				return err
			}
			cursor = news.Next
			return p.storeCopies(news.Sites)
		})
	}
}

func (p *Presence) newsSince(ctx context.Context, after watch.Cursor) (presenceNews, error) {
	names, next := p.changes.Since(ctx, after, sitesAtOnce)
	news := presenceNews{Sites: map[string]json.RawMessage{}, Next: next}
	for _, name := range names {
		c := p.copyOf(name)
		data, err := json.Marshal(c)
		if len(data) > maxCopiedPoll {
			c.Poll, c.Former = siteapi.PollRequest{Free: c.Poll.Free, Total: c.Poll.Total}, nil
			data, err = json.Marshal(c)
		}
		if err != nil {
			return news, err
		}
		news.Sites[name] = data
	}
	return news, nil
}

func (p *Presence) copyOf(name string) siteCopy {
	p.mu.Lock()
	defer p.mu.Unlock()
	st := p.sites[name]
	c := siteCopy{
		Poll: st.poll, Free: st.free, Former: st.former, Waiting: st.waiting > 0, Ignored: st.ignored,
		Seen: replica.Moment{Time: st.seen}, Unconfirmed: replica.Moment{Time: st.unconfirmed},
		Reported: replica.Moment{Time: st.reported}, Outdated: st.outdated,
	}
	c.Poll.Attempts = nil
	return c
}

func (p *Presence) storeCopies(copies map[string]json.RawMessage) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leading {
		return nil
	}
	for name, data := range copies {
		var c siteCopy
		if err := json.Unmarshal(data, &c); err != nil {
			return err
		}
		if c.Poll.Boot != "" && c.Outdated == "" { // a leader of an older release does not know the floor
			c.Outdated = p.drainIfOutdated(name, &c.Poll)
		}

		st := p.change(name)
		st.poll, st.free, st.former, st.waitsAtLeader = c.Poll, c.Free, c.Former, c.Waiting
		st.seen, st.unconfirmed, st.ignored = c.Seen.Time, c.Unconfirmed.Time, c.Ignored
		st.reported, st.outdated = c.Reported.Time, c.Outdated
	}
	return nil
}
