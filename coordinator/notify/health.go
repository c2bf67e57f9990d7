package notify

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"consort/coordinator/state"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// KindMail is the kind of the line about a mail server that takes no mails.
const KindMail = "mail"

// health has the outcomes of the messages that this node has sent.
type health struct {
	tries       *prometheus.CounterVec
	mailFailure atomic.Pointer[string] // why the mail server did not take the last mail; nil: it did
}

func newHealth() *health {
	h := &health{tries: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "consort_notices_total", Help: "Number of attempts to send a notification or an alert.",
	}, []string{"notify", "outcome"})}
	for _, notify := range []string{state.NotifyMail, state.NotifyWebhook} {
		h.tries.WithLabelValues(notify, "sent")
		h.tries.WithLabelValues(notify, "failed")
	}
	return h
}

// tried records the outcome of one message.
func (h *health) tried(notify string, err error) {
	outcome := "failed"
	switch {
	case errors.Is(err, context.Canceled):
		return
	case err == nil:
		if outcome = "sent"; notify == state.NotifyMail {
			h.mailFailure.Store(nil)
		}
	case errors.Is(err, errServer), errors.Is(explainRefusal(err), errPolicy):
		h.mailFailure.Store(new(usertext.Clip(strings.Join(strings.Fields(err.Error()), " "), maxError)))
	}
	h.tries.WithLabelValues(notify, outcome).Inc()
}

// HasMailServer reports whether a mail server is configured.
func (s *Service) HasMailServer() bool { return s.cfg.Mail != nil }

// Attention returns a line while this node cannot send mails. A webhook that fails is a problem of its user.
func (s *Service) Attention() []userapi.Attention {
	failure := s.health.mailFailure.Load()
	if failure == nil {
		return nil
	}
	return []userapi.Attention{{
		Kind: KindMail, Urgency: userapi.Soon, Link: "/help/operators/setup#send-emails",
		Title:  "emails cannot be sent",
		Effect: "Notifications are queued, and are dropped after a day. The last error: " + *failure,
		Action: "Check the mail server, and [mail] in coordinator.toml.",
	}}
}

// Metrics returns the metrics about notices.
func (s *Service) Metrics() []prometheus.Collector {
	all := []prometheus.Collector{s.health.tries}
	for _, notify := range []string{state.NotifyMail, state.NotifyWebhook} {
		all = append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "consort_notices_oldest_seconds", Help: "How long the oldest unsent notification has been waiting.",
			ConstLabels: prometheus.Labels{"notify": notify},
		}, func() (oldest float64) {
			waiting, _ := s.waiting(notify) // the sender logs the error
			for _, w := range waiting {
				oldest = max(oldest, s.cfg.Now().Sub(state.Time(w.FirstUs)).Seconds())
			}
			return oldest
		}))
	}
	return all
}
