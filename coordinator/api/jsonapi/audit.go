package jsonapi

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/state"
	"consort/shared/userapi"
	"consort/shared/uws"
	"consort/shared/value"
)

// readAudit answers with a page of the audit log.
func (h *Handlers) readAudit(c *fiber.Ctx) error {
	v, err := readParameters(c, "user", "since", "cursor", "limit", "logins")
	if err != nil {
		return err
	}
	q := state.AuditQuery{User: v["user"], Cursor: v["cursor"], Limit: defaultLimit}
	if v["since"] != "" {
		since, err := uws.ParseTime(v["since"])
		if err != nil {
			return err
		}
		q.SinceUs = since.UnixMicro()
	}
	if v["limit"] != "" {
		if q.Limit, err = strconv.Atoi(v["limit"]); err != nil || q.Limit < 1 || q.Limit > maxLimit {
			return httperror.BadRequest(fmt.Sprintf("limit must be 1 to %d", maxLimit))
		}
	}
	if v["logins"] != "" {
		if q.Logins, err = value.ParseBoolean(v["logins"]); err != nil {
			return httperror.BadRequest("logins must be true or false")
		}
	}
	p := request.Principal(c)
	if q.Logins {
		q.User = cmp.Or(q.User, p.Owner())
	}

	page, err := h.Accounts.Audit(request.Context(c), p, q)
	if err != nil {
		return err
	}
	list := userapi.AuditList{Entries: []userapi.AuditEntry{}, Next: page.Next}
	for _, e := range page.Entries {
		list.Entries = append(list.Entries, userapi.AuditEntry{
			Time: state.Time(e.TimeUs), By: e.By, Action: e.Action, Kind: e.Kind, Name: e.Name, User: e.User,
			Details: e.Details, Client: e.Client,
		})
	}
	return c.JSON(list)
}
