// Package sites is the API for agents at /sites/v1. Package siteapi has its messages. Each request has a token that the
// site's key signed, except the enrolment, which brings the key.
package sites

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/attempts"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/running"
	"consort/coordinator/sites"
	"consort/shared/failpoint"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

const (
	maxMessage = 1 << 20  // bytes of most messages
	maxSeal    = 64 << 20 // bytes of a request to seal: 100,000 files with long paths
	maxEnd     = 16 << 20 // bytes of a fail or close report, which is shortened instead of refused
	maxPoll    = 16 << 20 // bytes of a poll: a journal of 100,000 attempts
)

// largePollWait is the longest wait in seconds of a poll that is so large that other requests wait for its memory.
const largePollWait = 3

// Config has the services that the handlers use.
type Config struct {
	Sites    *sites.Service
	Attempts *attempts.Service
	Running  *running.Service
	// Definitions has the files that an administrator wants to see before allowing them.
	Definitions *definitions.Service
}

// Handlers answers the requests.
type Handlers struct {
	Config
	waiting sync.Map // *atomic.Int32 by personal site; see admitPersonal
}

// New returns the handlers.
func New(cfg Config) *Handlers { return &Handlers{Config: cfg} }

// AddRoutes adds the routes.
func (h *Handlers) AddRoutes(r fiber.Router) {
	r.Get(siteapi.SelfPath, h.getSelf)
	r.Get(siteapi.DefinitionPath+"/:name", h.getDefinition)
	r.Get(siteapi.DefinitionPath+"/:name/files/:sha256", h.getDefinitionFile)
	r.Post(siteapi.EnrolPath, h.enrol)
	r.Post(siteapi.PollPath, h.poll)
	r.Post(siteapi.ConfirmPath, h.confirm)
	r.Post(siteapi.FilesPath, h.answerQuestion)
	r.Post(siteapi.RunningPath, h.answerAboutJob)
	r.Post(siteapi.KeptPath, h.kept)
	r.Post(siteapi.StaysPath, h.stays)
	r.Post(siteapi.StayChangesPath, h.stays)
	a := r.Group("/sites/v1/attempts/:job/:epoch")
	a.Get("/content/:sha256", h.getContent)
	a.Post("/contents", h.getContents)
	a.Get("/secrets", h.getSecrets)
	a.Get("/credentials/:name", h.getCredential)
	a.Post("/credentials", h.getCredentialOfLink)
	a.Post("/report", h.report)
	a.Post("/progress", h.storeProgress)
	a.Post("/return", h.returnLease)
	a.Post("/offsets", h.getOffsets)
	a.Post("/seal", h.seal)
	a.Post("/manifest", h.manifest)
	a.Post("/commit", h.commit)
	a.Post("/fail", h.fail)
	a.Post("/close", h.close)
	a.Put("/logs/:stream", h.storeLog)
	a.Post("/logs/:stream/live", h.storeLiveLog)
}

// authenticate returns the site that sent the request.
func (h *Handlers) authenticate(c *fiber.Ctx) (string, error) {
	scheme, token, _ := strings.Cut(c.Get(fiber.HeaderAuthorization), " ")
	if !strings.EqualFold(scheme, "bearer") {
		return "", siteapi.ErrBadToken
	}
	site, err := h.Sites.Authenticate(request.Context(c), strings.TrimSpace(token))
	request.Meter(c).SetUser("site " + ids.SiteAccount(site))
	return site, err
}

// authenticateAttempt returns the attempt that the path names, with the site that sent the request.
func (h *Handlers) authenticateAttempt(c *fiber.Ctx) (attempts.Attempt, error) {
	site, err := h.authenticate(c)
	if err != nil {
		return attempts.Attempt{}, err
	}
	job, err := request.Param(c, "job")
	if err != nil {
		return attempts.Attempt{}, err
	}
	epoch, err := strconv.ParseUint(c.Params("epoch"), 10, 63)
	if err != nil || epoch == 0 || !ids.ValidJob(job) {
		return attempts.Attempt{}, httperror.NotFound("no such attempt")
	}
	return attempts.Attempt{Site: site, Job: job, Epoch: epoch}, nil
}

func (h *Handlers) enrol(c *fiber.Ctx) error {
	var r siteapi.EnrolRequest
	if err := request.JSON(c, maxMessage, &r); err != nil {
		return err
	}
	answer, err := h.Sites.Enrol(request.Context(c), r)
	if err != nil {
		return err
	}
	return c.JSON(answer)
}

func (h *Handlers) poll(c *fiber.Ctx) error {
	site, err := h.authenticate(c)
	if err != nil {
		return err
	}
	var r siteapi.PollRequest
	if err := readPoll(c, pollLimit(site), &r); err != nil {
		return err
	}
	if ids.IsPersonal(site) {
		leave, err := h.admitPersonal(site, &r)
		if err != nil {
			return err
		}
		defer leave()
	}
	if err := sites.CheckProtocol(r.Protocol); err != nil {
		return err
	}
	if r.Tags, err = h.Sites.OwnTags(r.Tags); err != nil {
		return err
	}
	if request.Meter(c).HasTurn() {
		r.Wait = min(r.Wait, largePollWait)
	}
	answer, err := h.Attempts.Poll(request.Context(c), site, r)
	if err != nil {
		return err
	}
	return c.JSON(answer)
}

func (h *Handlers) confirm(c *fiber.Ctx) error {
	site, err := h.authenticate(c)
	if err != nil {
		return err
	}
	var r siteapi.ConfirmRequest
	if err := request.JSON(c, pollLimit(site), &r); err != nil {
		return err
	}
	answer, err := h.Attempts.Confirm(request.Context(c), site, r)
	if err != nil {
		return err
	}
	return c.JSON(answer)
}

func (h *Handlers) stays(c *fiber.Ctx) error {
	site, err := h.authenticate(c)
	if err != nil {
		return err
	}
	if ids.IsPersonal(site) {
		return httperror.NotFound("results cannot be kept at a personal site")
	}
	var r siteapi.StaysRequest
	if err := readPoll(c, maxPoll, &r); err != nil {
		return err
	}
	answer, err := h.Attempts.Stays(request.Context(c), site, r)
	if err != nil {
		return err
	}
	return c.JSON(answer)
}

func (h *Handlers) answerAboutJob(c *fiber.Ctx) error {
	site, err := h.authenticate(c)
	if err != nil {
		return err
	}
	var answer siteapi.JobAnswer
	if err := readPoll(c, siteapi.MaxJobAnswer, &answer); err != nil {
		return err
	}
	if err := h.Running.Answer(request.Context(c), site, answer); err != nil {
		return err
	}
	return c.JSON(struct{}{})
}

// handleMessage reads a message about an attempt, calls do, and sends its answer.
func handleMessage[M, A any](
	h *Handlers, c *fiber.Ctx, limit int64, do func(context.Context, attempts.Attempt, M) (A, error),
) error {
	a, err := h.authenticateAttempt(c)
	if err != nil {
		return err
	}
	var m M
	if err := h.readMessage(c, a, limit, &m); err != nil {
		return err
	}
	answer, err := do(request.Context(c), a, m)
	if err != nil {
		return err
	}
	return c.JSON(answer)
}

func (h *Handlers) report(c *fiber.Ctx) error {
	return handleMessage(h, c, maxMessage, h.Attempts.Report)
}
func (h *Handlers) storeProgress(c *fiber.Ctx) error {
	return handleMessage(h, c, maxMessage, h.Attempts.StoreProgress)
}
func (h *Handlers) returnLease(c *fiber.Ctx) error {
	return handleMessage(h, c, maxMessage, h.Attempts.Return)
}
func (h *Handlers) getOffsets(c *fiber.Ctx) error {
	return handleMessage(h, c, maxMessage, h.Attempts.Offsets)
}
func (h *Handlers) seal(c *fiber.Ctx) error { return handleMessage(h, c, maxSeal, h.Attempts.Seal) }
func (h *Handlers) manifest(c *fiber.Ctx) error {
	return handleMessage(h, c, maxMessage, h.Attempts.StageManifest)
}
func (h *Handlers) fail(c *fiber.Ctx) error { return handleMessage(h, c, maxEnd, h.Attempts.Fail) }
func (h *Handlers) close(c *fiber.Ctx) error {
	return handleMessage(h, c, maxEnd, h.Attempts.Close)
}

func (h *Handlers) commit(c *fiber.Ctx) error {
	err := handleMessage(h, c, maxMessage, h.Attempts.Commit)
	failpoint.Here("coordinator-after-commit-before-answer")
	return err
}

func (h *Handlers) getSecrets(c *fiber.Ctx) error {
	a, err := h.authenticateAttempt(c)
	if err != nil {
		return err
	}
	answer, err := h.Attempts.Secrets(request.Context(c), a)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.JSON(answer)
}

func (h *Handlers) getCredentialOfLink(c *fiber.Ctx) error {
	c.Set(fiber.HeaderCacheControl, "no-store")
	return handleMessage(h, c, maxMessage, h.Attempts.CredentialOfLink)
}

func (h *Handlers) getCredential(c *fiber.Ctx) error {
	a, err := h.authenticateAttempt(c)
	if err != nil {
		return err
	}
	answer, err := h.Attempts.Credential(request.Context(c), a, strings.Clone(c.Params("name")))
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.JSON(answer)
}

func (h *Handlers) getContent(c *fiber.Ctx) error {
	a, err := h.authenticateAttempt(c)
	if err != nil {
		return err
	}
	sum := strings.Clone(c.Params("sha256"))
	if !ids.ValidSHA256(sum) {
		return httperror.NotFound("there is no file with this SHA-256")
	}
	f, err := h.Attempts.Content(request.Context(c), a, sum)
	if err != nil {
		return err
	}
	return response.SendFile(c, &jobs.File{
		Reader: f, Name: sum, ContentType: fiber.MIMEOctetStream, SHA256: sum, Size: f.Size(),
	})
}

func (h *Handlers) getContents(c *fiber.Ctx) error {
	a, err := h.authenticateAttempt(c)
	if err != nil {
		return err
	}
	var r siteapi.ContentsRequest
	if err := request.JSON(c, maxMessage, &r); err != nil {
		return err
	}
	write, err := h.Attempts.Contents(request.Context(c), a, r)
	if err != nil {
		return err
	}
	memory, err := response.ReserveSiteMemory(c, siteapi.SmallContent)
	if err != nil {
		return err
	}
	return memory.Stream(c, fiber.MIMEOctetStream, write)
}

func (h *Handlers) storeLog(c *fiber.Ctx) error {
	a, err := h.authenticateAttempt(c)
	if err != nil {
		return err
	}
	body, err := h.openBody(c, a, siteapi.MaxLog)
	if err != nil {
		return err
	}
	defer body.Close()
	stored, err := h.Attempts.StoreLog(request.Context(c), a, strings.Clone(c.Params("stream")), body)
	if err != nil {
		return err
	}
	return c.JSON(stored)
}

func (h *Handlers) storeLiveLog(c *fiber.Ctx) error {
	a, err := h.authenticateAttempt(c)
	if err != nil {
		return err
	}
	offset, err := strconv.ParseInt(c.Query("offset", "0"), 10, 64)
	if err != nil {
		return httperror.BadRequest("offset must be a whole number")
	}
	chunk, err := request.ReadBody(c, siteapi.MaxLiveChunk)
	if err != nil {
		return err
	}
	answer, err := h.Attempts.StoreLiveLog(request.Context(c), a, strings.Clone(c.Params("stream")), offset, chunk)
	if err != nil {
		return err
	}
	return c.Status(http.StatusOK).JSON(answer)
}
