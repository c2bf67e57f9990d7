package rest

import (
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/coordinator/sweeps"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const (
	maxSweepBody = 64 << 20 // bytes of a request with rows or files
	maxRowsLimit = 1000
)

func (h *Handlers) addSweepRoutes(r fiber.Router) {
	r.Get("/sweeps", h.listSweeps)
	r.Post("/sweeps", h.submitSweep)
	r.Get("/sweeps/:name", h.getSweep)
	r.Delete("/sweeps/:name", onSweep(func(c *fiber.Ctx, p auth.Principal, name string) error {
		return sendSaved(c, false, h.Sweeps.Delete(request.Context(c), p, name))
	}))
	r.Get("/sweeps/:name/rows", h.listRows)
	r.Get("/sweeps/:name/table", h.getSweepTable)
	r.Get("/sweeps/:name/results", h.getSweepResults)
	r.Post("/sweeps/:name/missing", onSweep(h.findMissingFiles))
	r.Put("/sweeps/:name/files/:sha256", onSweep(h.putSweepFile))
	r.Post("/sweeps/:name/retry", onSweep(h.retrySweep))
	r.Post("/sweeps/:name/abort", onSweep(func(c *fiber.Ctx, p auth.Principal, name string) error {
		return sendSaved(c, false, h.Sweeps.Abort(request.Context(c), p, name))
	}))
	r.Put("/sweeps/:name/destruction", onSweep(h.keepSweep))
	r.Patch("/sweeps/:name/sharing", onSweep(h.shareSweep))
}

// onSweep returns a handler that gets the caller and the name of the sweep.
func onSweep(handle func(c *fiber.Ctx, p auth.Principal, name string) error) fiber.Handler {
	return func(c *fiber.Ctx) error {
		name, err := request.Param(c, "name")
		if err != nil {
			return err
		}
		return handle(c, request.Principal(c), name)
	}
}

// openSweep opens the sweep of the request's path.
func (h *Handlers) openSweep(c *fiber.Ctx) (*sweeps.Sheet, error) {
	name, err := request.Param(c, "name")
	if err != nil {
		return nil, err
	}
	return h.Sweeps.Open(request.Context(c), request.Principal(c), name)
}

// queryPage returns the parameters cursor and limit of a list whose cursors are numbers.
func queryPage(c *fiber.Ctx, usual, most int64) (cursor int64, limit int, err error) {
	if cursor, err = queryNumber(c, "cursor", math.MaxInt64); err != nil {
		return 0, 0, err
	}
	n, err := queryNumber(c, "limit", most)
	if n == 0 {
		n = usual
	}
	return cursor, int(n), err
}

func (h *Handlers) listSweeps(c *fiber.Ctx) error {
	before, limit, err := queryPage(c, defaultLimit, maxLimit)
	if err != nil {
		return err
	}
	found, err := h.Sweeps.List(request.Context(c), request.Principal(c), before, limit+1)
	if err != nil {
		return err
	}

	list := userapi.SweepList{Sweeps: []userapi.Sweep{}}
	if len(found) > limit {
		found, list.Next = found[:limit], strconv.FormatInt(found[limit-1].CreatedUs, 10)
	}
	for _, r := range found {
		list.Sweeps = append(list.Sweeps, sweeps.Summary(r))
	}
	return c.JSON(list)
}

func (h *Handlers) submitSweep(c *fiber.Ctx) error {
	p := request.Principal(c)
	if err := h.Sweeps.AllowSubmit(p); err != nil { // before a large body is read
		return err
	}
	var r userapi.SubmitSweep
	if err := request.JSON(c, maxSweepBody, &r); err != nil {
		return err
	}
	var err error
	if r.Key, err = request.IdempotencyKey(c); err != nil {
		return err
	}
	change, err := h.Sweeps.Submit(request.Context(c), p, r)
	if err != nil {
		return err
	}
	if !r.DryRun && change.New == change.Sweep.Counts.Rows {
		c.Location(request.Base(c) + request.EscapePath("api", "v1", "sweeps", r.Name))
		c.Status(http.StatusCreated)
	}
	return c.JSON(change)
}

func (h *Handlers) getSweep(c *fiber.Ctx) error {
	version, err := queryNumber(c, "version", math.MaxInt64)
	if err != nil {
		return err
	}
	wait, err := queryNumber(c, "wait", math.MaxInt32)
	if err != nil {
		return err
	}
	sheet, err := h.openSweep(c)
	if err == nil && wait > 0 {
		ctx, stop := request.ClientContext(c)
		defer stop()
		timeout := time.Duration(wait) * time.Second
		sheet, err = h.Sweeps.Wait(ctx, request.Principal(c), sheet.Record.Id, uint64(version), timeout)
	}
	if err != nil {
		return err
	}

	view, err := h.Sweeps.View(request.Principal(c), sheet)
	if err != nil {
		return err
	}
	if view.Reason == "" && view.Counts.Running == 0 {
		view.Reason = h.whyQueued(c, sheet)
	}
	return c.JSON(view)
}

// whyQueued returns what the first queued job of a sweep waits for.
func (h *Handlers) whyQueued(c *fiber.Ctx, sheet *sweeps.Sheet) string {
	if sheet.Record.Counts.GetQueued() == 0 {
		return ""
	}
	for i := range sheet.Len() {
		if r := sheet.Row(i); r.Job != "" && r.Phase == uws.Queued {
			if j, err := h.Jobs.Head(request.Context(c), request.Principal(c), "", r.Job); err == nil {
				return h.Scheduler.Explain(j)
			}
			break
		}
	}
	return ""
}

// selectRows returns the rows of a sweep for which the conditions in the query parameter where are true.
func selectRows(c *fiber.Ctx, sheet *sweeps.Sheet) ([]int, error) {
	pairs, err := request.Query(c)
	if err != nil {
		return nil, err
	}
	var where []string
	for name, value := range pairs.All() {
		if name == "where" {
			where = append(where, value)
		}
	}
	return sheet.Select(where)
}

func (h *Handlers) listRows(c *fiber.Ctx) error {
	from, limit, err := queryPage(c, maxRowsLimit/10, maxRowsLimit)
	if err != nil {
		return err
	}
	sheet, err := h.openSweep(c)
	if err != nil {
		return err
	}
	rows, err := selectRows(c, sheet)
	if err != nil {
		return err
	}

	list, columns := userapi.SweepRows{Rows: []userapi.SweepRow{}}, sheet.Columns()
	for _, i := range rows {
		if int64(i) < from {
			continue
		}
		if len(list.Rows) == limit {
			list.Next = strconv.Itoa(i)
			break
		}
		view := sheet.RowView(i, columns)
		j := &jobs.Job{Job: &state.Job{Id: view.Job, Definition: sheet.Record.Definition}, Definition: sheet.Definition}
		for _, o := range sheet.Row(i).Results {
			view.Results = append(view.Results, resultView(c, j, o))
		}
		list.Rows = append(list.Rows, view)
	}
	return c.JSON(list)
}

func (h *Handlers) findMissingFiles(c *fiber.Ctx, p auth.Principal, name string) error {
	var r userapi.SweepFiles
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	var files []content.File
	for _, f := range r.Files {
		files = append(files, content.File{SHA256: f.SHA256, Size: f.Size})
	}
	missing, err := h.Sweeps.Missing(request.Context(c), p, name, files)
	if err != nil {
		return err
	}

	answer := userapi.SweepFiles{Files: []userapi.SweepFile{}}
	for _, f := range missing {
		answer.Files = append(answer.Files, userapi.SweepFile{SHA256: f.SHA256, Size: f.Size})
	}
	return c.JSON(answer)
}

func (h *Handlers) putSweepFile(c *fiber.Ctx, p auth.Principal, name string) error {
	if err := h.Sweeps.Hold(request.Context(c), p, name, nil); err != nil { // before the file is read
		return err
	}
	body, err := request.Body(c, jobs.MaxUploadSize)
	if err != nil {
		return err
	}
	uploads := h.Jobs.Uploads(p)
	defer uploads.Release()
	stored, err := uploads.Put(request.Context(c), body, jobs.MaxUploadSize)
	if err != nil {
		return err
	}
	if stored.SHA256 != c.Params("sha256") {
		return httperror.BadRequest("the file has the SHA-256 " + stored.SHA256 + "; did it change while it was sent?")
	}
	return sendSaved(c, false, h.Sweeps.Hold(request.Context(c), p, name, []content.File{stored}))
}

func (h *Handlers) retrySweep(c *fiber.Ctx, p auth.Principal, name string) error {
	var r userapi.RetrySweep
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	var err error
	if r.Key, err = request.IdempotencyKey(c); err != nil {
		return err
	}
	change, err := h.Sweeps.Retry(request.Context(c), p, name, r)
	if err != nil {
		return err
	}
	return c.JSON(change)
}

func (h *Handlers) keepSweep(c *fiber.Ctx, p auth.Principal, name string) error {
	var r userapi.KeepSweep
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	return sendSaved(c, false, h.Sweeps.Keep(request.Context(c), p, name, r.Until))
}

func (h *Handlers) shareSweep(c *fiber.Ctx, p auth.Principal, name string) error {
	var r userapi.ChangeSharing
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	return sendSaved(c, false, h.Sweeps.Share(request.Context(c), p, name, jobs.ShareChange(r)))
}
