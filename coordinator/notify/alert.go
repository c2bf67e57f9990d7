package notify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/state"
	"consort/shared/userapi"
)

// Alert reports to a user how the problems have changed that need the user's attention. All lists have the worst first.
type Alert struct {
	ID   string              `json:"-"`
	New  []userapi.Attention `json:"new"`  // begun, or more urgent, since the last alert
	Over []userapi.Attention `json:"over"` // ended since the last alert
	Open []userapi.Attention `json:"open"` // all that have not ended
}

// AlertEvent is the body of the webhook with an Alert.
type AlertEvent struct {
	Type      string    `json:"type"` // attention.changed
	Timestamp time.Time `json:"timestamp"`
	Data      *Alert    `json:"data"`
}

// SendAlert sends an alert in the way that the user has chosen. The caller tries again after an error.
func (s *Service) SendAlert(ctx context.Context, user *state.User, a *Alert) error {
	if problem := s.Problem(user.Name, user.Alerts); problem != "" {
		return errors.New("the setting for alerts " + problem)
	}
	if user.Alerts == state.NotifyWebhook {
		return newWebhooks(s).post(ctx, user, a.ID, AlertEvent{"attention.changed", s.cfg.Now().UTC(), a})
	}
	subject, body := a.text(s.cfg.PagesURL())
	return s.sendMail(ctx, user.Email, letter{a.ID, subject, body})
}

func (a *Alert) text(pages string) (subject, body string) {
	if len(a.New) > 0 {
		subject = "Consort: " + a.New[0].Title + andMore(len(a.New)-1)
	} else {
		subject = "Consort: resolved: " + a.Over[0].Title + andMore(len(a.Over)-1)
	}

	var text strings.Builder
	list := func(heading string, lines []userapi.Attention, details bool) {
		if len(lines) == 0 {
			return
		}
		fmt.Fprintf(&text, "%s\n\n", heading)
		for _, line := range lines[:min(len(lines), maxListed)] {
			fmt.Fprintf(&text, "- %s\n", line.Title)
			if details {
				fmt.Fprintf(&text, "  %s\n  Do this %s: %s\n  %s%s\n", line.Effect, line.Urgency, line.Action, pages, line.Link)
			}
		}
		if len(lines) > maxListed {
			fmt.Fprintf(&text, "- and %d more\n", len(lines)-maxListed)
		}
		text.WriteString("\n")
	}
	isNew := make(map[userapi.Attention]bool, len(a.New))
	for _, line := range a.New {
		isNew[line] = true
	}
	list("This needs your attention:", a.New, true)
	list("Resolved:", a.Over, false)
	list("Still open:", slices.DeleteFunc(slices.Clone(a.Open), func(l userapi.Attention) bool { return isNew[l] }), false)
	fmt.Fprintf(&text, "The current state: %s/admin\nTo stop these emails: consort user set-alerts none\n", pages)
	return subject, text.String()
}

func andMore(n int) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(", and %d more", n)
}
