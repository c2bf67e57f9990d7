package api

import (
	"bytes"
	"context"
	"io"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/shared/userapi"
)

// This file lets clients pass a proxy that refuses PATCH, or large requests.

// overrideMethod turns a POST to the JSON API into a PATCH if userapi.MethodHeader asks for that.
func overrideMethod(next fasthttp.RequestHandler) fasthttp.RequestHandler {
	return func(ctx *fasthttp.RequestCtx) {
		if ctx.IsPost() && bytes.EqualFold(ctx.Request.Header.Peek(userapi.MethodHeader), []byte(fiber.MethodPatch)) &&
			isBelow(string(ctx.URI().PathOriginal()), userapi.APIPrefix) {
			ctx.Request.Header.SetMethod(fiber.MethodPatch)
		}
		next(ctx)
	}
}

// RestOfBody consumes a complete upload of a user. As the first RouteGroup, it continues the body of each request that has
// userapi.RestHeader.
type RestOfBody func(ctx context.Context, p auth.Principal, id string, use func(io.Reader) error) error

// AddRoutes implements RouteGroup.
func (consume RestOfBody) AddRoutes(r fiber.Router) {
	r.Use(func(c *fiber.Ctx) error {
		id := c.Get(userapi.RestHeader)
		if id == "" || c.Context().UserValue(request.TrialKey{}) != nil { // a trial reads no body
			return c.Next()
		}
		if request.Length(c) == 0 {
			return httperror.BadRequest("a request with " + userapi.RestHeader + " needs a Content-Length of at least 1")
		}
		return consume(request.Context(c), request.Principal(c), id, func(rest io.Reader) error {
			request.ContinueBody(c, rest)
			return c.Next()
		})
	})
}
