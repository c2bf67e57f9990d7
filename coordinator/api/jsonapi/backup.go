package jsonapi

import (
	"bufio"
	"fmt"
	"io"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/api/route"
	"consort/shared/backupfile"
	"consort/shared/userapi"
)

// backupRoutes use POST, so that a link cannot make the browser of an operator load all data.
func (h *Handlers) backupRoutes() []*route.Route {
	return []*route.Route{
		route.New("POST /cluster/backup", "downloadBackup", h.sendBackup, "Download a backup").GivesFile(userapi.TarType),
		route.New("POST /cluster/backup/state", "downloadBackupState", h.sendBackupState,
			"Download a backup that lists its files but does not contain them").GivesFile(userapi.TarType),
		route.New("POST /cluster/backup/files", "downloadBackupFiles", h.sendBackupFiles, "Download files that a "+
			"backup lists").
			Note(fmt.Sprintf("At most %d in one request. Files that were deleted in the meantime are left out.", backupfile.MaxAskedFiles)).
			Takes(userapi.FileHashes{}).GivesFile(userapi.TarType),
		route.New("PUT /cluster/backup/running", "holdBackup", h.holdBackup, "Keep the files that a backup lists "+
			"for an hour").
			Takes(userapi.SavedBackup{}).GivesNothing(),
		route.New("PUT /cluster/backup/last", "recordBackup", h.recordBackup, "Report that a backup and its "+
			"listed files are saved").
			Takes(userapi.SavedBackup{}).GivesNothing(),
	}
}

const maxBackupRequest = 1 << 20 // bytes

func (h *Handlers) readBackupRequest(c *fiber.Ctx, into any) error {
	if err := h.Backups.Allow(request.Principal(c)); err != nil {
		return err
	}
	return request.JSON(c, maxBackupRequest, into)
}

func (h *Handlers) sendBackup(c *fiber.Ctx) error {
	write, err := h.Backups.Prepare(request.Context(c), request.Principal(c))
	return sendArchive(c, write, err)
}

func (h *Handlers) sendBackupState(c *fiber.Ctx) error {
	write, err := h.Backups.PrepareState(request.Context(c), request.Principal(c))
	return sendArchive(c, write, err)
}

func (h *Handlers) sendBackupFiles(c *fiber.Ctx) error {
	var r userapi.FileHashes
	if err := h.readBackupRequest(c, &r); err != nil {
		return err
	}
	write, err := h.Backups.PrepareFiles(request.Context(c), request.Principal(c), r.SHA256)
	return sendArchive(c, write, err)
}

func (h *Handlers) recordBackup(c *fiber.Ctx) error {
	var r userapi.SavedBackup
	if err := h.readBackupRequest(c, &r); err != nil {
		return err
	}
	return sendSaved(c, false, h.Backups.Record(request.Context(c), request.Principal(c), r.Time, r.MissingFiles))
}

func (h *Handlers) holdBackup(c *fiber.Ctx) error {
	var r userapi.SavedBackup
	if err := h.readBackupRequest(c, &r); err != nil {
		return err
	}
	return sendSaved(c, false, h.Backups.Hold(request.Context(c), request.Principal(c), r.Time))
}

func sendArchive(c *fiber.Ctx, write func(io.Writer), err error) error {
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderCacheControl, "no-store")
	return response.Stream(c, "application/x-tar", func(w *bufio.Writer, flush func() error) {
		write(flushingWriter{w, flush})
	})
}

// flushingWriter sends each write at once. That also renews the time limit of the connection.
type flushingWriter struct {
	buffer *bufio.Writer
	flush  func() error
}

func (w flushingWriter) Write(p []byte) (int, error) {
	n, err := w.buffer.Write(p)
	if err != nil {
		return n, err
	}
	return n, w.flush()
}
