package jsonapi

import (
	"archive/tar"
	"bufio"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// maxMembers is the number of files in a page of a collection.
const maxMembers = 1000

// readCollection reads the collection in the path of a request.
func (h *Handlers) readCollection(c *fiber.Ctx) (*jobs.Job, *command.Output, *jobs.Listing, error) {
	j, err := h.readJob(c)
	if err != nil {
		return nil, nil, nil, httperror.HideForbidden(err)
	}
	result, err := request.Param(c, "result")
	if err != nil {
		return nil, nil, nil, err
	}
	out := j.Output(result)
	if out == nil || !out.Collection {
		return nil, nil, nil, httperror.NotFound("the job has no collection with this name")
	}
	members, err := h.Jobs.Listing(request.Context(c), j, out)
	return j, out, members, err
}

// listMembers answers with a page of files. Folders have a field of their own, because clients download every member.
func (h *Handlers) listMembers(c *fiber.Ctx) error {
	j, out, members, err := h.readCollection(c)
	if err != nil {
		return err
	}
	skip, err := queryNumber(c, "cursor", math.MaxInt32)
	if err != nil {
		return err
	}

	list := userapi.MemberList{Members: []userapi.Member{}, Root: members.Root}
	if skip == 0 {
		list.Folders = members.Folders
	}
	if skip+maxMembers < int64(len(members.Files)) {
		list.Next = strconv.FormatInt(skip+maxMembers, 10)
	}
	base := jobURL(c, j.Job)
	for _, f := range filesFrom(members, skip, maxMembers) {
		list.Members = append(list.Members, userapi.Member{
			Path: f.Path, URL: base + request.EscapePath("results", out.Id, f.Path), SHA256: f.Sha256, Size: f.Size,
			ContentType: f.ContentType, Modified: modifiedTime(f.ModifiedNs), Change: changes[f.Change],
		})
	}
	return c.JSON(list)
}

var changes = map[command.File_Change]siteapi.Change{
	command.File_WRITTEN: siteapi.Written, command.File_PASSED_ON: siteapi.PassedOn,
}

func modifiedTime(ns int64) time.Time {
	if ns == 0 {
		return time.Time{}
	}
	return time.Unix(0, ns).UTC()
}

// filesFrom returns at most limit files of a collection, after the first skip.
func filesFrom(members *jobs.Listing, skip, limit int64) []*command.File {
	n := int64(len(members.Files))
	return members.Files[min(skip, n):min(skip+limit, n)]
}

// getMembersTar answers with a collection as a tar file. With offset or limit, it has only these files, and no folders.
func (h *Handlers) getMembersTar(c *fiber.Ctx) error {
	j, o, members, err := h.readCollection(c)
	if err != nil {
		return err
	}
	if uws.Phase(j.Phase) == uws.Archived {
		return httperror.NotFound("the files of this job were destroyed at the end of their retention")
	}
	offset, err := queryNumber(c, "offset", math.MaxInt32)
	if err != nil {
		return err
	}
	limit, err := queryNumber(c, "limit", math.MaxInt32)
	if err != nil {
		return err
	}

	if err := h.Jobs.FetchResults(request.Context(c), j, o); err != nil {
		return err
	}
	var folders []string
	if c.Query("limit") == "" {
		if limit = math.MaxInt32; offset == 0 {
			folders = members.Folders
		}
	}
	files := slices.Clone(filesFrom(members, offset, limit)) // a slow client must not keep the whole list in memory
	memory, err := response.ReserveZipMemory(c, tarBuffer+jobs.MemberMemory*int64(len(files)+len(folders)))
	if err != nil {
		return err
	}
	if c.Method() == fiber.MethodHead {
		memory.Release()
	}
	conn := c.Context().Conn()
	return response.Stream(c, userapi.TarType, func(w *bufio.Writer, flush func() error) {
		defer memory.Release()
		if err := h.writeTar(memory.Writer(w, flush), j, folders, files); err != nil {
			request.CloseNow(conn) // the status has been sent; without the end of the answer, clients report a failure
			return
		}
		_ = flush() // it fails only if the client has disconnected
	})
}

// tarBuffer is the size of the buffer through which files are copied.
const tarBuffer = 64 << 10

func (h *Handlers) writeTar(w io.Writer, j *jobs.Job, folders []string, files []*command.File) error {
	archive, buffer := tar.NewWriter(w), make([]byte, tarBuffer)
	ended := time.UnixMicro(j.EndedUs).Truncate(time.Second)
	for _, path := range folders {
		if err := archive.WriteHeader(&tar.Header{Name: path, Mode: 0o755, ModTime: ended}); err != nil {
			return err
		}
	}
	for _, m := range files {
		if err := archive.WriteHeader(&tar.Header{Name: m.Path, Size: m.Size, Mode: 0o644, ModTime: ended}); err != nil {
			return err
		}
		f, err := h.Jobs.OpenListed(j, m)
		if err != nil {
			return err
		}
		_, err = io.CopyBuffer(archive, io.LimitReader(f, m.Size+1), buffer)
		f.Close()
		if err != nil {
			return fmt.Errorf("send %s: %w", m.Path, err)
		}
	}
	return archive.Close()
}
