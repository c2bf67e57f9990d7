package notify

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/userapi"
)

const (
	webhookTimeout = 10 * time.Second
	// webhookTurn is how long one owner gets webhooks before it is the turn of others.
	webhookTurn = 10 * time.Second
	// webhooksRead is how many notices of an owner are read at once.
	webhooksRead = 100
)

// Webhooks is where webhooks may be sent.
type Webhooks struct {
	// Allowed are networks to which webhooks may be sent although they are not public.
	Allowed config.Networks
	// Local allows webhooks to this machine, also without TLS (consort dev).
	Local bool
}

// Event is the body of a webhook, in the form that Standard Webhooks recommends.
type Event struct {
	Type      string    `json:"type"`      // job. or sweep., and completed, error, aborted, held or archived
	Timestamp time.Time `json:"timestamp"` // when the job was done
	Data      EventJob  `json:"data"`
}

// EventJob is the job or the sweep of an Event.
type EventJob struct {
	ID         string    `json:"id"`
	URL        string    `json:"url"` // of its page
	Phase      string    `json:"phase"`
	Definition string    `json:"definition"`
	Version    string    `json:"definitionVersion"`
	Label      string    `json:"label,omitempty"`
	Created    time.Time `json:"created"`
	Started    time.Time `json:"started,omitzero"`
	Ended      time.Time `json:"ended,omitzero"`

	// Only a sweep has these.
	Name   string               `json:"name,omitempty"`
	Counts *userapi.SweepCounts `json:"counts,omitempty"`
}

// SetWebhook sets where p gets notices, and returns the secret that signs them. It cannot be read later. Without an
// address, p gets no webhooks any more.
func (s *Service) SetWebhook(ctx context.Context, p auth.Principal, address string) (secret string, err error) {
	if err := s.cfg.Guard.Allow(p, auth.SetWebhook, auth.User(p.Owner())); err != nil {
		return "", err
	}
	if p.Owner() == "" {
		return "", auth.ErrUnauthenticated
	}
	body := &command.SetWebhook{User: p.Owner(), Url: address}
	if address != "" {
		if err := s.cfg.Webhooks.checkURL(address); err != nil {
			return "", fmt.Errorf("%w: the URL of a webhook %w", command.ErrInvalid, err)
		}
		body.Salt = make([]byte, 16)
		rand.Read(body.Salt) // never fails
		secret = "whsec_" + base64.StdEncoding.EncodeToString(s.webhookKey(body.User, body.Salt))
	}
	_, err = command.Do(ctx, s.cfg.Log, p.Command(body))
	if err != nil {
		return "", err
	}
	return secret, nil
}

// checkURL returns what is wrong with the address of a webhook.
func (w *Webhooks) checkURL(address string) error {
	u, err := url.Parse(address)
	switch {
	case err != nil || u.Hostname() == "" || len(address) > 1000:
		return errors.New("must be a URL such as https://example.org/consort")
	case u.User != nil:
		return errors.New("must not contain a password; the signature shows who sends the webhook")
	case u.Scheme == "https", w.Local && u.Scheme == "http" && isLocalHost(u.Hostname()):
		return nil
	}
	return errors.New("must begin with https://")
}

// webhookKey derives the key that signs the webhooks of a user.
func (s *Service) webhookKey(user string, salt []byte) []byte {
	hash := hmac.New(sha256.New, s.cfg.Key)
	fmt.Fprintf(hash, "%d %s ", len(user), user)
	hash.Write(salt)
	return hash.Sum(nil)
}

// webhooks delivers the notices of webhooks.
type webhooks struct {
	*Service
	client *http.Client
}

func newWebhooks(s *Service) *webhooks { return &webhooks{s, s.cfg.Webhooks.client()} }

func (w *webhooks) waiting() ([]state.WaitingNotices, error) {
	return w.Service.waiting(state.NotifyWebhook)
}

func (w *webhooks) giveUp(ctx context.Context, owner string, before time.Time) error {
	return w.removeOld(ctx, state.NotifyWebhook, owner, before)
}

func (w *webhooks) send(ctx context.Context, owner string) error {
	notices, events, err := w.read(owner)
	if err != nil {
		return err
	}
	if !w.canReceive(owner, state.NotifyWebhook) {
		return w.remove(ctx, state.NotifyWebhook, owner, notices)
	}

	begin := time.Now()
	for i, n := range notices {
		if events[i] != nil {
			id := n.Job + "-" + strconv.FormatInt(n.SinceUs, 36)
			if err := w.post(ctx, w.cfg.Accounts.User(owner), id, events[i]); err != nil {
				return err
			}
		}
		if err := w.remove(ctx, state.NotifyWebhook, owner, notices[i:i+1]); err != nil {
			return err
		}
		if time.Since(begin) > webhookTurn || w.stopping.Load() {
			return nil
		}
	}
	return nil
}

// read reads the next notices of an owner with their events. Deleted jobs and sweeps have nil.
func (w *webhooks) read(owner string) (notices []*command.Notice, events []*Event, err error) {
	err = w.cfg.State.View(func(v *state.View) (err error) {
		if notices, err = v.Notices(state.NotifyWebhook, owner, webhooksRead); err != nil {
			return err
		}
		for _, n := range notices {
			switch j, s, err := readSubject(v, n); {
			case err != nil:
				return err
			case j != nil:
				events = append(events, event(n, j, w.cfg.PagesURL()))
			case s != nil:
				events = append(events, sweepEvent(n, s, w.cfg.PagesURL()))
			default:
				events = append(events, nil)
			}
		}
		return nil
	})
	return notices, events, err
}

// post sends one webhook. Only an answer of 200 to 299 is a success; its body is not read.
func (w *webhooks) post(ctx context.Context, user *state.User, id string, event any) (err error) {
	defer func() { w.health.tried(state.NotifyWebhook, err) }()
	body, err := json.Marshal(event)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, user.WebhookUrl, bytes.NewReader(body))
	if err != nil {
		return err
	}
	now := strconv.FormatInt(time.Now().Unix(), 10)
	request.Header = http.Header{
		"Content-Type":      {"application/json"},
		"User-Agent":        {"consort"},
		"Webhook-Id":        {id},
		"Webhook-Timestamp": {now},
		"Webhook-Signature": {sign(w.webhookKey(user.Name, user.WebhookSalt), id, now, body)},
	}
	response, err := w.client.Do(request)
	if err != nil {
		return hideAddress(err, request.URL.Hostname())
	}
	_ = response.Body.Close()
	if response.StatusCode < 200 || response.StatusCode > 299 {
		return fmt.Errorf("the webhook of %s answered %d", user.Name, response.StatusCode)
	}
	return nil
}

// hideAddress returns the error of a request with the host only. The rest of the address can contain a secret, which must
// not get into the log.
func hideAddress(err error, host string) error {
	var withAddress *url.Error
	if errors.As(err, &withAddress) {
		err = withAddress.Err
	}
	return fmt.Errorf("send a webhook to %s: %w", host, err)
}

// sign returns the signature of a webhook, as Standard Webhooks describes it.
func sign(key []byte, id, timestamp string, body []byte) string {
	hash := hmac.New(sha256.New, key)
	fmt.Fprintf(hash, "%s.%s.%s", id, timestamp, body)
	return "v1," + base64.StdEncoding.EncodeToString(hash.Sum(nil))
}

func event(n *command.Notice, j *state.Job, pages string) *Event {
	return &Event{
		Type: "job." + strings.ToLower(j.Phase), Timestamp: state.Time(n.SinceUs),
		Data: EventJob{
			ID: j.Id, URL: jobURL(pages, j), Phase: j.Phase, Definition: j.Definition, Version: j.DefinitionVersion,
			Label: j.Label, Created: state.Time(j.CreatedUs), Started: state.Time(j.StartedUs),
			Ended: state.Time(j.EndedUs),
		},
	}
}
