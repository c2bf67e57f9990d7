package jsonapi

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/coordinator/sweeps"
	"consort/coordinator/sweeps/export"
	"consort/shared/setting"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const (
	maxSweepBody = sweep.MaxTableBytes // bytes of a request with rows or files
	maxRowsLimit = 1000
	maxRowsBytes = 8 << 20 // of the cells and results on a page, after which it ends
)

func (h *Handlers) sweepRoutes() []*route.Route {
	where := route.Text("where", "NAME=VALUE, NAME<VALUE or NAME>VALUE: only rows that meet all conditions").Repeatable()
	notes := []route.Parameter{route.Text(userapi.NoteHeader, "notes on what was left out of the file or changed "+
		"in it, with %XX escapes")}
	return []*route.Route{
		route.New("POST /sweeps", "submitSweep", h.submitSweep, "Create a sweep, or run its missing and failed rows").
			Header(keyHeader).Takes(userapi.SubmitSweep{}).Gives(userapi.SweepChange{}).Creates(userapi.SweepChange{}),
		route.New("POST /sweeps/:name/missing", "findMissingFiles", onSweep(h.findMissingFiles),
			"Ask which files a sweep still needs").Takes(userapi.SweepFiles{}).Gives(userapi.SweepFiles{}),
		route.New("PUT /sweeps/:name/files/:sha256", "putSweepFile", onSweep(h.putSweepFile),
			"Upload a file, before the sweep is submitted").
			With(route.Text("upload", "id of a completed upload that contains the file; the body is then empty")).
			Header(followingHeader).
			TakesFiles(route.OneFile).GivesNothing(),
		route.New("PUT /sweeps/:name/files", "putSweepFiles", onSweep(h.putSweepFiles), "Upload several small files").
			Note("The body is a tar archive. Its file names must be unique, but are otherwise ignored.").
			Header(followingHeader).
			TakesFiles(route.OneFile).GivesNothing(),
		route.New("DELETE /sweeps/:name/files", "releaseSweepFiles", onSweep(h.releaseSweepFiles),
			"Delete the files of a sweep that was not submitted").Note("Jobs keep their files.").GivesNothing(),
		route.New("GET /sweeps", "listSweeps", h.listSweeps, "List sweeps, newest first").
			With(byCursor, byLimit).Gives(userapi.SweepList{}),
		route.New("GET /sweeps/:name", "getSweep", h.getSweep, "Read a sweep, or wait for it").
			Note("With the parameter where, the counts, failures and phase describe only the selected rows; wait "+
				"still applies to all rows.").
			With(byWait, byVersion, where).Gives(userapi.Sweep{}),
		route.New("GET /sweeps/:name/rows", "listRows", h.listRows, "List the rows of a sweep").
			With(where, byCursor, route.Integer("limit", fmt.Sprint("number of rows per page, at most ", maxRowsLimit))).
			Gives(userapi.SweepRows{}),
		route.New("GET /sweeps/:name/table", "getSweepTable", h.getSweepTable, "Download the table of a sweep").
			With(route.Text("format", "csv (default), ecsv, vot or fits"), where,
				route.Text("columns", "only these columns, separated by commas"),
				route.Text("stack", "name of a result that is a table: stack the tables of all rows")).
			Answer(route.Answer{Status: http.StatusOK, Types: export.ContentTypes(), Headers: notes}),
		route.New("GET /sweeps/:name/results", "getSweepResults", h.getSweepResults, "Download the results of the rows").
			With(where, route.Text("result", "only this result")).
			Answer(route.Answer{Status: http.StatusOK, Types: []string{"application/zip"}, Headers: notes}),
		route.New("POST /sweeps/:name/retry", "retrySweep", onSweep(h.retrySweep), "Run the failed rows again").
			Header(keyHeader).Takes(userapi.RetrySweep{}).Gives(userapi.SweepChange{}),
		route.New("POST /sweeps/:name/abort", "abortSweep", onSweep(h.abortSweep), "Abort a sweep").GivesNothing(),
		route.New("POST /sweeps/:name/pause", "pauseSweep", onSweep(h.pauseSweep), "Pause a sweep").GivesNothing(),
		route.New("POST /sweeps/:name/resume", "resumeSweep", onSweep(h.resumeSweep), "Resume a sweep, or change "+
			"its limits").
			Takes(userapi.SweepLimits{}).GivesNothing(),
		route.New("PUT /sweeps/:name/destruction", "keepSweep", onSweep(h.keepSweep), "Set when a sweep's files "+
			"are deleted").
			Takes(userapi.KeepSweep{}).GivesNothing(),
		route.New("PATCH /sweeps/:name/sharing", "shareSweep", onSweep(h.shareSweep), "Share a sweep, or stop "+
			"sharing it").
			Takes(userapi.ChangeSharing{}).GivesNothing(),
		route.New("DELETE /sweeps/:name", "deleteSweep", onSweep(h.deleteSweep), "Delete a sweep and its jobs").
			GivesNothing(),
	}
}

func (h *Handlers) abortSweep(c *fiber.Ctx, p auth.Principal, name string) error {
	return sendSaved(c, false, h.Sweeps.Abort(request.Context(c), p, name))
}

func (h *Handlers) pauseSweep(c *fiber.Ctx, p auth.Principal, name string) error {
	return sendSaved(c, false, h.Sweeps.Pause(request.Context(c), p, name))
}

func (h *Handlers) resumeSweep(c *fiber.Ctx, p auth.Principal, name string) error {
	var limits userapi.SweepLimits
	if err := request.StrictJSON(c, maxBody, &limits); err != nil {
		return err
	}
	return sendSaved(c, false, h.Sweeps.Resume(request.Context(c), p, name, limits))
}

func (h *Handlers) deleteSweep(c *fiber.Ctx, p auth.Principal, name string) error {
	return sendSaved(c, false, h.Sweeps.Delete(request.Context(c), p, name))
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
		list.Sweeps = append(list.Sweeps, h.Sweeps.Summary(request.Principal(c), r))
	}
	return c.JSON(list)
}

func (h *Handlers) submitSweep(c *fiber.Ctx) error {
	p := request.Principal(c)
	if err := h.Sweeps.AllowSubmit(p); err != nil { // before a large body is read
		return err
	}
	var r userapi.SubmitSweep
	if err := request.StrictJSON(c, maxSweepBody, &r); err != nil {
		return err
	}
	if _, problems := readSettings(r.Settings); problems != nil {
		return &jobs.InvalidError{Problems: problems}
	}
	r.Values = h.valuesFor(r.Definition, r.Values)
	var err error
	if r.Key, err = request.IdempotencyKey(c); err != nil {
		return err
	}
	change, err := h.Sweeps.Submit(request.Context(c), p, r)
	if err != nil {
		return err
	}
	change.Notes = append(change.Notes, h.Usage.Warnings(p)...)
	notify := strings.Join(r.Settings[setting.NotifyField], "")
	change.Notes = append(change.Notes, h.Notices.Warnings(p.Owner(), notify)...)
	if !r.DryRun && change.New == change.Sweep.Counts.Rows {
		c.Location(request.Base(c) + request.EscapePath("api", "v1", "sweeps", r.Name))
		c.Status(http.StatusCreated)
	}
	return c.JSON(change)
}

func (h *Handlers) getSweep(c *fiber.Ctx) error {
	version, timeout, err := queryWait(c)
	if err != nil {
		return err
	}
	sheet, err := h.openSweep(c)
	if err == nil && timeout > 0 {
		ctx, stop := request.ClientContext(c)
		defer stop()
		sheet, err = h.Sweeps.Wait(ctx, request.Principal(c), sheet.Record.Id, version, timeout)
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
	if c.Query("where") != "" {
		rows, err := selectRows(c, sheet)
		if err != nil {
			return err
		}
		sheet.Narrow(&view, rows)
		h.Sweeps.OfferOtherSites(sheet, &view)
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

	slices.Sort(rows) // for the cursor
	list, columns := userapi.SweepRows{Rows: []userapi.SweepRow{}}, sheet.Columns()
	bytes := 0
	for _, i := range rows {
		if int64(i) < from {
			continue
		}
		if len(list.Rows) == limit || bytes > maxRowsBytes {
			list.Next = strconv.Itoa(i)
			break
		}
		view := sheet.RowView(i, columns)
		j := &jobs.Job{Job: &state.Job{Id: view.Job, Definition: sheet.Record.Definition}, Definition: sheet.DefinitionOf(i)}
		for _, o := range sheet.Row(i).Results {
			view.Results = append(view.Results, resultView(c, j, o))
		}
		list.Rows = append(list.Rows, view)
		more := sizeOfRow(&view)
		const jsonMemory = 8 // for each byte, with some escapes
		if err := request.Meter(c).Take(jsonMemory * more); err != nil {
			return err
		}
		bytes += more
	}
	return c.JSON(list)
}

// sizeOfRow returns about how many bytes the JSON of a row has.
func sizeOfRow(row *userapi.SweepRow) int {
	const fieldBytes, resultBytes = 6, 300
	bytes := len(row.Reason) + resultBytes*len(row.Results)
	for _, cells := range []map[string]string{row.Cells, row.Values} {
		for name, cell := range cells {
			bytes += len(name) + len(cell) + fieldBytes
		}
	}
	return bytes
}

func (h *Handlers) retrySweep(c *fiber.Ctx, p auth.Principal, name string) error {
	var r userapi.RetrySweep
	if err := request.StrictJSON(c, maxBody, &r); err != nil {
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
