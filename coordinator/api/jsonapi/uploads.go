package jsonapi

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/coordinator/uploads"
	"consort/shared/userapi"
)

// The routes of this file are a server of tus 1.0.0, https://tus.io/protocols/resumable-upload.

const tusExtensions = "creation,creation-with-upload,expiration,checksum,termination"

func (h *Handlers) uploadRoutes() []*route.Route {
	offset := route.Integer(userapi.UploadOffsetHeader, "bytes that have arrived")
	progress := []route.Parameter{offset, route.Text("Upload-Expires", "when the upload expires, unless it is "+
		"continued")}
	location := route.Text(fiber.HeaderLocation, "URL of the upload")
	return []*route.Route{
		route.New("OPTIONS /uploads", "describeUploads", tus(h.describeUploads), "Ask which tus features the "+
			"server supports").
			Answer(route.Answer{Status: http.StatusNoContent, Headers: []route.Parameter{
				route.Text("Tus-Extension", "the supported extensions"), route.Integer("Tus-Max-Size", "maximum size of a file "+
					"in bytes"),
			}}),
		route.New("POST /uploads", "beginUpload", tus(h.beginUpload), "Start a resumable upload").
			Note("Your storage limit and the free disk space are checked first. If you repeat the key of an " +
				"upload that still exists, the response is that upload; read it to learn its offset.").
			Header(route.Integer(userapi.UploadLengthHeader, "size of the file in bytes").Required()).
			Header(route.Text(userapi.UploadMetadataHeader, "filename, filetype and sha256, with their values in Base64")).
			Header(keyHeader).Header(followingHeader).
			Answer(route.Answer{Status: http.StatusCreated, JSON: userapi.ResumableUpload{}, Headers: []route.Parameter{location}}),
		route.New("GET /uploads", "listUploads", h.listUploads, "List your uploads that no job uses yet").
			With(byCursor, byLimit).Gives(userapi.UploadList{}),
		route.New("GET /uploads/:id", "getUpload", tus(h.getUpload), "Read an upload").
			Note("tus clients use HEAD.").
			With(route.Integer("wait", "seconds to wait, at most 20, while the upload is being stored; the "+
				"response comes as soon as it is complete")).
			Answer(route.Answer{Status: http.StatusOK, JSON: userapi.ResumableUpload{}, Headers: progress}),
		route.New("PATCH /uploads/:id", "continueUpload", tus(h.continueUpload), "Send the next bytes of an upload").
			Note("If the connection breaks, the bytes that have arrived are kept, unless the request has a checksum.").
			Header(offset.Required()).Header(followingHeader).
			Header(route.Text("Upload-Checksum", "sha256 or sha1, a space, and that hash of the body in Base64")).
			TakesFiles(route.PieceOfFile).Answer(route.Answer{Status: http.StatusNoContent, Headers: progress}),
		route.New("POST /uploads/:id", "overrideUploadMethod", tus(h.overrideUploadMethod),
			"Continue or delete an upload, for clients without PATCH or DELETE").
			Header(route.Text(userapi.MethodHeader, "PATCH or DELETE").Required()).GivesNothing(),
		route.New("DELETE /uploads/:id", "deleteUpload", tus(h.deleteUpload), "Delete an upload").
			Note("Jobs that use the file keep it.").GivesNothing(),
	}
}

// tus adds what all requests of the protocol have. A request without a version is accepted, so that curl is easy to use.
func tus(handle fiber.Handler) fiber.Handler {
	return func(c *fiber.Ctx) error {
		c.Set(userapi.TusHeader, userapi.TusVersion)
		c.Set("Tus-Version", userapi.TusVersion)
		c.Set(fiber.HeaderCacheControl, "no-store")
		if c.Get(userapi.TusHeader, userapi.TusVersion) != userapi.TusVersion && c.Method() != fiber.MethodOptions {
			return &httperror.Error{
				Status: http.StatusPreconditionFailed, Code: "invalid",
				Message: "unsupported version of tus; supported: " + userapi.TusVersion,
			}
		}
		return handle(c)
	}
}

func (h *Handlers) describeUploads(c *fiber.Ctx) error {
	c.Set("Tus-Extension", tusExtensions)
	c.Set("Tus-Checksum-Algorithm", uploads.Algorithms)
	c.Set("Tus-Max-Size", strconv.FormatInt(h.Uploads.MaxSize(), 10))
	return sendSaved(c, false, nil)
}

func byteCount(c *fiber.Ctx, header string) (int64, error) {
	n, err := strconv.ParseUint(c.Get(header), 10, 63)
	if err != nil {
		return 0, httperror.BadRequest("the header " + header + " must have a number of bytes")
	}
	return int64(n), nil
}

var followingHeader = route.Integer(userapi.UploadFollowingHeader, "size in bytes of the files that you will upload "+
	"after this one for the same job or sweep; the request is accepted only if they all fit on the disk")

func followingBytes(c *fiber.Ctx) (int64, error) {
	if c.Get(userapi.UploadFollowingHeader) == "" {
		return 0, nil
	}
	n, err := byteCount(c, userapi.UploadFollowingHeader)
	return min(n, maxPlannedSize), err
}

func hasPiece(c *fiber.Ctx) bool {
	return jobs.MediaType(c.Get(fiber.HeaderContentType)) == userapi.PieceType
}

func (h *Handlers) beginUpload(c *fiber.Ctx) error {
	if c.Get("Upload-Concat") != "" {
		return httperror.BadRequest("Upload-Concat is not supported; send the file as one upload, without parallel parts")
	}
	size, err := byteCount(c, userapi.UploadLengthHeader)
	if err != nil {
		return err
	}
	key, err := request.IdempotencyKey(c)
	if err != nil {
		return err
	}
	if request.Length(c) > 0 && !hasPiece(c) {
		return notAPiece()
	}
	following, err := followingBytes(c)
	if err != nil {
		return err
	}
	metadata := c.Get(userapi.UploadMetadataHeader)
	u, err := h.Uploads.Begin(request.Context(c), request.Principal(c), key, size, following, metadata)
	if err != nil {
		return err
	}
	c.Location(request.Base(c) + userapi.APIPrefix + request.EscapePath("uploads", u.Id))
	if hasPiece(c) {
		if u, err = h.appendPiece(c, u.Id, 0); err != nil {
			return err
		}
	}
	setProgress(c, u)
	return c.Status(http.StatusCreated).JSON(uploadView(u))
}

func notAPiece() error {
	return &httperror.Error{
		Status: http.StatusUnsupportedMediaType, Code: "unsupported-media-type",
		Message: "send the bytes of an upload as " + userapi.PieceType,
	}
}

func (h *Handlers) continueUpload(c *fiber.Ctx) error {
	if !hasPiece(c) {
		return notAPiece()
	}
	offset, err := byteCount(c, userapi.UploadOffsetHeader)
	if err != nil {
		return err
	}
	u, err := h.appendPiece(c, c.Params("id"), offset)
	if err == nil {
		setProgress(c, u)
	}
	return sendSaved(c, false, err)
}

func (h *Handlers) appendPiece(c *fiber.Ctx, id string, offset int64) (*uploads.Upload, error) {
	following, err := followingBytes(c)
	if err != nil {
		return nil, err
	}
	body, err := request.Body(c, 0)
	if err != nil {
		return nil, err
	}
	conn := c.Context().Conn()
	return h.Uploads.Append(request.Context(c), request.Principal(c), id, uploads.Piece{
		Offset: offset, Following: following, Body: body, Checksum: c.Get("Upload-Checksum"),
		Interrupt: func() { request.CloseNow(conn) },
	})
}

func (h *Handlers) getUpload(c *fiber.Ctx) error {
	_, wait, err := queryWait(c)
	if err != nil {
		return err
	}
	var u *uploads.Upload
	if ctx, p := request.Context(c), request.Principal(c); c.Method() == fiber.MethodHead {
		u, err = h.Uploads.Resume(ctx, p, c.Params("id"))
	} else {
		u, err = h.Uploads.Get(ctx, p, c.Params("id"), wait)
	}
	if err != nil {
		return err
	}
	setProgress(c, u)
	if u.Metadata != "" {
		c.Set(userapi.UploadMetadataHeader, u.Metadata)
	}
	return c.JSON(uploadView(u))
}

func (h *Handlers) deleteUpload(c *fiber.Ctx) error {
	if strings.HasPrefix(c.Params("id"), userapi.FolderPrefix) {
		return h.releaseSweepFiles(c, request.Principal(c), c.Params("id"))
	}
	return sendSaved(c, false, h.Uploads.Delete(request.Context(c), request.Principal(c), c.Params("id")))
}

// overrideUploadMethod gets no PATCH, which package api has made of the request already.
func (h *Handlers) overrideUploadMethod(c *fiber.Ctx) error {
	if strings.EqualFold(c.Get(userapi.MethodHeader), fiber.MethodDelete) {
		return h.deleteUpload(c)
	}
	return httperror.BadRequest("a POST to an upload needs " + userapi.MethodHeader + " with PATCH or DELETE")
}

func (h *Handlers) listUploads(c *fiber.Ctx) error {
	after, err := queryValue(c, "cursor")
	if err != nil {
		return err
	}
	asked, err := queryNumber(c, "limit", maxLimit)
	if err != nil {
		return err
	}
	limit := cmp.Or(int(asked), defaultLimit)
	found, err := h.Uploads.List(request.Context(c), request.Principal(c), after, limit+1)
	if err != nil {
		return err
	}
	list := userapi.UploadList{Uploads: []userapi.ResumableUpload{}}
	if len(found) > limit {
		found, list.Next = found[:limit], found[limit-1].Id
	}
	for _, u := range found {
		list.Uploads = append(list.Uploads, uploadView(u))
	}
	return c.JSON(list)
}

func setProgress(c *fiber.Ctx, u *uploads.Upload) {
	c.Set(userapi.UploadOffsetHeader, strconv.FormatInt(u.Offset, 10))
	c.Set(userapi.UploadLengthHeader, strconv.FormatInt(u.Size, 10))
	c.Set("Upload-Expires", state.Time(u.ExpiresUs).UTC().Format(http.TimeFormat))
}

func uploadView(u *uploads.Upload) userapi.ResumableUpload {
	view := userapi.ResumableUpload{
		ID: u.Id, State: userapi.UploadReceiving, FileName: u.Described.FileName, Size: u.Size, Offset: u.Offset,
		SHA256: u.Sha256, Problem: u.Problem, Created: state.Time(u.CreatedUs), Expires: state.Time(u.ExpiresUs),
	}
	if u.IsFinished() {
		view.State = userapi.UploadComplete
	} else if u.Offset == u.Size {
		view.State = userapi.UploadStoring
	}
	return view
}
