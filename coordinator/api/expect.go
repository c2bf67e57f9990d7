package api

import (
	"net/http"

	"github.com/valyala/fasthttp"

	"consort/coordinator/api/request"
	"consort/shared/lazyregexp"
	"consort/shared/uws"
)

// uploadRoutes match the requests that can have large files. What their handlers do before they read the body can be
// repeated.
var uploadRoutes = lazyregexp.New(
	`^(POST /rest/[^/]+(/[^/]+/parameters)?|POST /sync/[^/]+|PUT /rest/[^/]+/[^/]+/parameters/[^/]+|` +
		`POST /api/v1/(definitions|jobs|jobs/[^/]+/repeat|imports/files)|PATCH /api/v1/jobs/[^/]+|` +
		`PUT /api/v1/sweeps/[^/]+/files(/[^/]+)?)$`)

// answerExpect answers "Expect: 100-continue" (RFC 9110, section 10.1.1). fasthttp would let the client send the body
// before a handler can refuse it. So an upload is tried first: its handler runs until it asks for the body.
// more matches further uploads, and may be nil.
func answerExpect(handle fasthttp.RequestHandler, more *lazyregexp.Regexp) func(*fasthttp.RequestCtx) int {
	return func(ctx *fasthttp.RequestCtx) int {
		path, _ := uws.PlainPath(string(ctx.URI().PathOriginal()))
		route := string(ctx.Method()) + " " + path
		isUpload := uploadRoutes.MatchString(route) || more != nil && more.MatchString(route)
		if ctx.Request.Header.ContentLength() <= 0 || !isUpload {
			return http.StatusContinue
		}
		ctx.SetUserValue(request.TrialKey{}, true)
		handle(ctx)
		if status := ctx.Response.StatusCode(); status != http.StatusContinue {
			return status
		}
		room := ctx.UserValue(request.RoomKey{})
		ctx.RemoveUserValue(request.RoomKey{}) // so that it is not closed
		ctx.ResetUserValues()
		if room != nil {
			ctx.SetUserValue(request.RoomKey{}, room)
		}
		ctx.Response.Reset()
		return http.StatusContinue
	}
}
