package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/command"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// sendError answers with an error, in the format that the client can use: a page for browsers, JSON for agents, a problem
// document for /api/v1, text for all others. Fiber also calls it for malformed requests, which no middleware has seen.
func (s *Server) sendError(c *fiber.Ctx, err error) error {
	f := httperror.Classify(err)
	switch {
	case f.Status == http.StatusInternalServerError:
		s.cfg.Logger.ErrorContext(
			request.Context(c), "request failed", "error", err.Error(), "path", request.LoggedPath(c),
		)
	case f.Status == http.StatusRequestTimeout, f.Status == http.StatusRequestEntityTooLarge:
		c.Context().SetConnectionClose() // the rest of the body is not parsed
	}
	drainBeforeClose(c)
	if request.Principal(c).Guest && (f.Challenge || f.Status == http.StatusNotFound) && !page.WantsHTML(c) {
		f.Message += ". " + guestNotice
	}
	if errors.Is(err, command.ErrOverLimit) {
		if lapse := s.cfg.Guard.LapsedLimits(request.Principal(c)); lapse != nil {
			f.Message += ". Your limits were higher as a member of a group, but " + lapse.Error()
		}
	}
	if len(f.Message) > httperror.MaxMessage {
		f.Message = usertext.Clip(f.Message, httperror.MaxMessage) + "… (the rest of this message is left out)"
	}

	c.Response().ResetBody()
	c.Response().Header.Del(fiber.HeaderContentDisposition)
	c.Response().Header.Del(fiber.HeaderETag)
	c.Set(fiber.HeaderCacheControl, "no-store")
	c.Status(f.Status)
	if f.RetryAfter > 0 {
		c.Set(fiber.HeaderRetryAfter, strconv.Itoa(int(f.RetryAfter.Seconds())))
	}
	path := c.Path()
	switch isFormer := s.cfg.Former.URL != "" && s.cfg.Former.has(path); {
	case !page.WantsHTML(c):
	case isFormer && f.Challenge:
		return s.sendToOwnHost(c)
	case isFormer: // the links and the style sheet of a page would be missing at that host
	case f.Challenge:
		return page.SendLogin(c)
	case f.Code == userapi.CodeLapsed:
		return page.SendLapsed(c, f.Message)
	default:
		return page.SendError(c, f.Status, f.Message)
	}
	switch {
	case f.Challenge && (strings.HasPrefix(path, sitesPrefix) || s.isFromPortal(c)): // no window for a password
		c.Set(fiber.HeaderWWWAuthenticate, `Bearer realm="consort"`)
	case f.Challenge:
		response.Challenge(c)
	}

	switch {
	case strings.HasPrefix(path, sitesPrefix):
		if f.Code == userapi.CodeNoRoom { // agents repeat all busy calls without a time limit
			f.Code = siteapi.CodeBusy
		}
		return sendJSON(c, fiber.MIMEApplicationJSON, siteapi.Error{Code: f.Code, Message: f.Message})
	case strings.HasPrefix(path, "/api/v1/"), strings.Contains(c.Get(fiber.HeaderAccept), userapi.ProblemType):
		return sendJSON(c, userapi.ProblemType, userapi.Problem{
			Type: "about:blank", Title: cmp.Or(http.StatusText(f.Status), f.Code), Status: f.Status,
			Detail: f.Message, Code: f.Code, RequestID: request.ID(c), Errors: httperror.FieldProblems(err),
		})
	}
	if request.GetInfo(c).Entrance.Service {
		f.Message = errorLabel(f.Status, err) + ": " + f.Message
	}
	c.Set(fiber.HeaderContentType, fiber.MIMETextPlainCharsetUTF8)
	return c.SendString(strings.ToValidUTF8(f.Message, "\uFFFD") + "\n")
}

func sendJSON(c *fiber.Ctx, contentType string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode an error: %w", err)
	}
	c.Set(fiber.HeaderContentType, contentType)
	return c.Send(data)
}
