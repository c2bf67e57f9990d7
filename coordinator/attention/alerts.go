package attention

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/auth"
	"consort/coordinator/cluster"
	"consort/coordinator/command"
	"consort/coordinator/notify"
	"consort/shared/retry"
	"consort/shared/userapi"
)

const (
	lookEvery = 15 * time.Second
	// A line is sent when it has lasted for lastsFor, and is over when it has been gone for goneFor. So a problem that
	// comes and goes gives one message.
	lastsFor = time.Minute
	goneFor  = 5 * time.Minute
	// messageGap is the shortest time between two messages to a user, and between two tries.
	messageGap = 5 * time.Minute
	sendAtOnce = 8
)

// SetAlerts sets how p hears of the lines that it may see: by mail, webhook, or none.
func (s *Service) SetAlerts(ctx context.Context, p auth.Principal, alerts string) error {
	if err := s.cfg.Guard.Allow(p, auth.SetWebhook, auth.User(p.Owner())); err != nil {
		return err
	}
	if p.Owner() == "" {
		return auth.ErrUnauthenticated
	}
	if alerts == "" {
		return fmt.Errorf("%w: the field alerts is missing; use mail, webhook or none", command.ErrInvalid)
	}
	if alerts = userapi.ParseNotify(alerts); alerts != "" {
		if err := s.cfg.Guard.Allow(p, auth.ReadAttention, auth.Cluster); err != nil {
			return err
		}
	}
	if problem := s.cfg.Notices.Problem(p.Owner(), alerts); problem != "" {
		return fmt.Errorf("%w: the setting for alerts %s", command.ErrInvalid, problem)
	}
	_, err := command.Do(ctx, s.cfg.Log, p.Command(&command.SetAlerts{User: p.Owner(), Alerts: alerts}))
	return err
}

// Run logs the lines and sends them until ctx ends. Only the leader calls it.
func (s *Service) Run(ctx context.Context) {
	s.cfg.Attempts.counting.Store(true)
	defer s.cfg.Attempts.counting.Store(false)
	open, users := problems{}, map[string]*recipient{}
	for {
		lines := s.lines(ctx)
		if ctx.Err() != nil {
			return
		}
		begun, over := open.update(lines, time.Now())
		for _, line := range begun {
			if line.Kind != cluster.KindNode { // each node logs these itself
				s.cfg.Logger.Warn("needs attention: "+line.Title, "effect", line.Effect, "action", line.Action)
			}
		}
		for _, line := range over {
			s.cfg.Logger.Info("this problem is over: " + line.Title)
		}
		users = s.alert(ctx, users, open.lasting())
		if retry.Sleep(ctx, lookEvery) != nil {
			return
		}
	}
}

// key identifies a line.
type key struct{ kind, site, node, code, group string }

func keyOf(line *userapi.Attention) key {
	return key{line.Kind, line.Site, line.Node, line.Code, line.Group}
}

// problems has the lines that are not over.
type problems map[key]*problem

type problem struct {
	line        userapi.Attention // as it was seen last
	first, last time.Time
}

// update takes the current lines. It returns those that have begun or become urgent, and those that are over.
func (all problems) update(lines []userapi.Attention, now time.Time) (begun, over []userapi.Attention) {
	for _, line := range lines {
		p := all[keyOf(&line)]
		if p == nil {
			p = &problem{first: now}
			all[keyOf(&line)] = p
		}
		if p.last.Equal(now) { // a worse line has the same key
			continue
		}
		if isNews(&line, p.line.Urgency) {
			begun = append(begun, line)
		}
		p.line, p.last = line, now
	}
	for k, p := range all {
		if now.Sub(p.last) >= goneFor {
			over = append(over, p.line)
			delete(all, k)
		}
	}
	return begun, sorted(over)
}

// isNews reports whether a line is new, or more urgent than before. before is "" for an unknown line.
func isNews(line *userapi.Attention, before string) bool {
	return before == "" || before != userapi.Now && line.Urgency == userapi.Now
}

// lasting returns the lines that are worth a message, the worst first.
func (all problems) lasting() (lines []userapi.Attention) {
	for _, p := range all {
		if p.last.Sub(p.first) >= lastsFor {
			lines = append(lines, p.line)
		}
	}
	return sorted(lines)
}

// recipient is what a user has been told.
type recipient struct {
	alerts string // mail, webhook
	told   map[key]userapi.Attention
	next   time.Time // of the next message
}

// news returns the message with the current lines for the recipient, or nil if it knows them.
func (r *recipient) news(lines []userapi.Attention) *notify.Alert {
	alert := &notify.Alert{ID: rand.Text(), Open: lines, New: []userapi.Attention{}}
	over := maps.Clone(r.told)
	for _, line := range lines {
		if isNews(&line, r.told[keyOf(&line)].Urgency) {
			alert.New = append(alert.New, line)
		}
		delete(over, keyOf(&line))
	}
	if alert.Over = sorted(slices.Collect(maps.Values(over))); len(alert.New)+len(alert.Over) == 0 {
		return nil
	}
	return alert
}

// markTold remembers that the recipient knows the lines, each with the greatest urgency that it had.
func (r *recipient) markTold(lines []userapi.Attention) {
	told := map[key]userapi.Attention{}
	for _, line := range lines {
		if r.told[keyOf(&line)].Urgency == userapi.Now {
			line.Urgency = userapi.Now
		}
		told[keyOf(&line)] = line
	}
	r.told = told
}

// alert sends the users who asked for it what they do not know yet. It returns these users.
func (s *Service) alert(ctx context.Context, before map[string]*recipient, lines []userapi.Attention) map[string]*recipient {
	users := map[string]*recipient{}
	var sending errgroup.Group
	sending.SetLimit(sendAtOnce)
	for _, user := range s.cfg.State.Accounts().UsersWithAlerts() {
		p := auth.OwnerOf(user.Name)
		if s.cfg.Guard.Allow(p, auth.ReadAttention, auth.Cluster) != nil {
			continue
		}
		r := before[user.Name]
		if r == nil || r.alerts != user.Alerts {
			r = &recipient{alerts: user.Alerts}
		}
		if users[user.Name] = r; time.Now().Before(r.next) {
			continue
		}
		// The end of a line is no news for a user who may not see it any more.
		maps.DeleteFunc(r.told, func(_ key, l userapi.Attention) bool { return len(s.visible(p, []userapi.Attention{l})) == 0 })
		alert := r.news(s.visible(p, lines))
		if alert == nil {
			continue
		}
		r.next = time.Now().Add(messageGap)
		sending.Go(func() error {
			if err := s.cfg.Notices.SendAlert(ctx, user, alert); err == nil {
				r.markTold(alert.Open)
			} else if ctx.Err() == nil {
				s.cfg.Logger.Warn("cannot send an alert; trying again later", "user", user.Name, "error", err)
			}
			return nil
		})
	}
	_ = sending.Wait() // errors are logged
	return users
}
