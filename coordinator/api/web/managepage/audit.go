package managepage

import (
	"net/url"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/state"
)

type auditPage struct {
	frame
	User, Next string
	IsUnknown  bool // the user
	Rows       []auditRow
}

type auditRow struct {
	Time time.Time
	*state.AuditEntry
}

func (h *Handlers) showAudit(c *fiber.Ctx) error {
	q := state.AuditQuery{User: strings.TrimSpace(c.Query("user")), Cursor: c.Query("cursor"), Limit: rowsOfPage}
	log, err := h.Accounts.Audit(request.Context(c), request.Principal(c), q)
	if err != nil {
		return err
	}
	content := auditPage{frame: h.frame(c, "audit"), User: q.User}
	content.IsUnknown = q.User != "" && len(log.Entries) == 0 && !h.Guard.HasAccount(state.Reader{Name: q.User})
	if log.Next != "" {
		content.Next = "?" + url.Values{"user": {q.User}, "cursor": {log.Next}}.Encode()
	}
	for _, e := range log.Entries {
		content.Rows = append(content.Rows, auditRow{state.Time(e.TimeUs), e})
	}
	return h.send(c, "audit", "Audit log", content)
}
