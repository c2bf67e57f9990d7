package jsonapi

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/command"
	"consort/coordinator/datalink"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/coordinator/sweeps"
	"consort/coordinator/sweeps/export"
	"consort/shared/lazyregexp"
	"consort/shared/userapi"
)

// maxZipFiles limits a ZIP file, whose directory is in memory until its end.
const maxZipFiles = 200_000

// heldMemory is the memory as which a sheet counts while it is downloaded, because the cache cannot free it then. Two of
// the largest downloads fit at once.
func heldMemory(sheet *sweeps.Sheet) int64 { return int64(min(sweeps.Memory(sheet.Record)/2, 48<<20)) }

// openRows opens the sweep of a request, and selects its rows. It also returns a parameter that names a result.
func (h *Handlers) openRows(c *fiber.Ctx, key string) (sheet *sweeps.Sheet, rows []int, result string, err error) {
	if result, err = queryValue(c, key); err != nil {
		return nil, nil, "", err
	}
	if sheet, err = h.openSweep(c); err != nil {
		return nil, nil, "", err
	}
	if result == "result" { // as for a job
		result = sheet.Definition.Main().Name
	}
	rows, err = selectRows(c, sheet)
	return sheet, rows, result, err
}

// describeDownload sets the name of the file, and the notes about it.
func describeDownload(c *fiber.Ctx, sheet *sweeps.Sheet, result, ending string, notes []string) {
	name := sheet.Record.Name
	if result != "" {
		name += "-" + result
	}
	c.Set(fiber.HeaderContentDisposition, fmt.Sprintf(`attachment; filename="%s.%s"`, name, ending))
	for _, note := range notes {
		c.Response().Header.Add(userapi.NoteHeader, notInHeader.ReplaceAllStringFunc(note, url.PathEscape))
	}
}

// notInHeader matches what a note has as %XX.
var notInHeader = lazyregexp.New(`[^ -~]|%`)

func (h *Handlers) getSweepTable(c *fiber.Ctx) error {
	name, err := queryValue(c, "format")
	if err != nil {
		return err
	}
	format, err := export.FormatNamed(name)
	if err != nil {
		return err
	}
	columns, err := queryValue(c, "columns")
	if err != nil {
		return err
	}
	sheet, rows, stack, err := h.openRows(c, "stack")
	if err != nil {
		return err
	}

	return streamTable(c, format.ContentType, heldMemory(sheet), func(ctx context.Context) (*export.File, error) {
		table, err := h.sweepTable(ctx, c, sheet, rows, stack)
		if err == nil && columns != "" {
			err = table.Choose(strings.Split(columns, ","))
		}
		if err != nil {
			return nil, err
		}
		file, err := table.In(format)
		if err != nil {
			return nil, err
		}
		if file.Codes, err = datalink.NewCatalogue(h.Definitions, request.Principal(c), request.Base(c)); err != nil {
			return nil, err
		}
		describeDownload(c, sheet, stack, format.Name, file.Notes)
		return file, nil
	})
}

func (h *Handlers) getResultTable(c *fiber.Ctx) error {
	j, o, err := h.readResult(c)
	if err != nil {
		return err
	}
	path, err := queryValue(c, "path")
	if err != nil {
		return err
	}
	if o.Collection == (path == "") {
		return httperror.BadRequest("for a collection, give the path of one file; for other results, give no path")
	}
	if err := h.Jobs.FetchResults(request.Context(c), j, o); err != nil {
		return err
	}
	if o.Collection {
		f, err := h.Jobs.OpenMember(request.Context(c), j, o, path)
		if err != nil {
			return err
		}
		f.Close()
		o = &command.Output{Id: o.Id, FileName: f.Name, Sha256: f.SHA256, Size: f.Size, ContentType: f.ContentType}
	}
	return streamTable(c, fiber.MIMEApplicationJSON, 0, func(ctx context.Context) (*export.File, error) {
		return export.OfResult(ctx, h.Jobs, j, o)
	})
}

// streamTable sends the file that prepare returns. Both passes end when the client leaves. held is further memory.
func streamTable(
	c *fiber.Ctx, contentType string, held int64, prepare func(context.Context) (*export.File, error),
) error {
	ctx, stop := request.ClientContext(c)
	isStreamed := false
	defer func() {
		if !isStreamed {
			stop()
		}
	}()
	file, err := prepare(ctx)
	if err != nil {
		return err
	}
	memory, err := response.ReserveZipMemory(c, response.StreamMemory+file.Memory()+held)
	if err != nil {
		c.Response().Header.Del(fiber.HeaderContentDisposition)
		return err
	}
	isStreamed = c.Method() != fiber.MethodHead
	return memory.StreamWhole(c, contentType, func(w io.Writer) error {
		defer stop()
		return file.Write(w)
	})
}

func (h *Handlers) sweepTable(
	ctx context.Context, c *fiber.Ctx, sheet *sweeps.Sheet, rows []int, stack string,
) (*export.Table, error) {
	if stack != "" {
		return export.Stack(ctx, h.Jobs, request.Principal(c), sheet, rows, stack)
	}
	list := request.Base(c) + request.EscapePath("rest", sheet.Record.Definition) + "/"
	return export.OfSweep(ctx, sheet, rows, func(job, result string) string { return list + job + "/results/" + result })
}

// getSweepResults answers with a ZIP file that has a folder for each row.
func (h *Handlers) getSweepResults(c *fiber.Ctx) error {
	sheet, rows, result, err := h.openRows(c, "result")
	if err != nil {
		return err
	}
	rows, notes, err := export.RowsWith(sheet, rows, result)
	if err != nil {
		return err
	}

	var files int64
	var unsent []state.Staying
	for _, i := range rows {
		unsent = append(unsent, jobs.Unsent(sheet.Row(i).Job, chosenResults(sheet.Row(i), result)...)...)
		files += response.CountFiles(chosenResults(sheet.Row(i), result))
	}
	if files > maxZipFiles {
		return fmt.Errorf("%w: the rows have %d files, but a ZIP file can hold only %d; select fewer rows, or "+
			"use: consort sweep results get", command.ErrInvalid, files, maxZipFiles)
	}
	if err := h.Jobs.Fetch(request.Context(c), unsent); err != nil {
		return err
	}
	memory, err := response.ReserveZipMemory(c, response.ZipMemory(files)+heldMemory(sheet))
	if err != nil {
		return err
	}

	ctx, p := request.Context(c), request.Principal(c)
	describeDownload(c, sheet, result, "zip", notes)
	return memory.StreamWhole(c, "application/zip", func(w io.Writer) error {
		archive := response.NewResultsZip(ctx, h.Jobs, w)
		for _, i := range rows {
			j, err := h.Jobs.Get(ctx, p, "", sheet.Row(i).Job)
			if err != nil {
				return err
			}
			if err := archive.Add(sheet.Name(i), j, chosenResults(sheet.Row(i), result)); err != nil {
				return err
			}
		}
		return archive.Close(notes...)
	})
}

// chosenResults returns one result of a row, or all for "".
func chosenResults(r *sweeps.Row, result string) []*command.Output {
	for _, o := range r.Results {
		if o.Id == result {
			return []*command.Output{o}
		}
	}
	return r.Results
}
