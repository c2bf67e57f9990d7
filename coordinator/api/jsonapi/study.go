package jsonapi

import (
	"bufio"
	"cmp"
	"io"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/api/route"
	"consort/coordinator/studies"
	"consort/shared/userapi"
)

const linesType = "application/jsonl"

func (h *Handlers) studyRoutes() []*route.Route {
	id := route.Text("id", "identifier of a job or result, or sweep:NAME").Required()
	also := route.Text("also", "further identifiers, separated by commas; shared steps are listed once")
	without := route.Text("without", "ids of steps to leave out unless a job is known to have read their outputs")
	secrets := route.Flag("secrets", "after the records, add a line for each of your own jobs that its site has searched "+
		"for secrets: `job`, the names of the secrets that were `searched` for, and by SHA-256 the results and logs "+
		"in which one was `found`")
	return []*route.Route{
		route.New("GET /provenance/study", "getStudy", h.getStudy, "Describe and cite all steps that led to a result").
			With(id, also, without).Gives(userapi.Study{}),
		route.New("GET /provenance/study/jobs", "getStudyJobs", h.getStudyJobs, "Download the records of all jobs "+
			"that led to a result").
			With(id, also, without, secrets).GivesFile(linesType),
		route.New("POST /provenance/study/files", "getStudyFiles", h.getStudyFiles, "Download files that these "+
			"records refer to").
			With(route.Integer("offset", "number of bytes to skip")).Takes(userapi.StudyFiles{}).GivesFile(fiber.MIMEOctetStream),
		route.New("POST /provenance/study/keep", "keepStudy", h.keepStudy, "Keep the files of a result and its "+
			"upstream jobs longer").
			Takes(userapi.KeepStudy{}).Gives(userapi.KeptStudy{}),
		route.New("POST /provenance/lost-history", "findLostHistory", h.findLostHistory, "List the later results that "+
			"would lose their history by a deletion").
			Note("Nothing is deleted.").Takes(userapi.Deletion{}).Gives(userapi.LostHistory{}),
	}
}

func (h *Handlers) findLostHistory(c *fiber.Ctx) error {
	const bytesPerJob = 40
	var d userapi.Deletion
	if err := request.JSON(c, bytesPerJob*userapi.MaxCheckedJobs, &d); err != nil {
		return err
	}
	ctx, stop := request.ClientContext(c)
	defer stop()
	lost, err := h.Studies.LostHistory(ctx, request.Principal(c), d)
	if err != nil {
		return err
	}
	return c.JSON(lost)
}

func (h *Handlers) openStudy(c *fiber.Ctx) (*studies.Study, error) {
	l, err := readListParameters(c, true)
	if err != nil {
		return nil, err
	}
	lists, err := readParameters(c, "also", "without")
	if err != nil {
		return nil, err
	}
	secrets, err := queryBoolean(c, "secrets")
	if err != nil {
		return nil, err
	}

	isComma := func(r rune) bool { return r == ',' }
	q := userapi.StudyQuery{
		IDs:     append([]string{l.id}, strings.FieldsFunc(lists["also"], isComma)...),
		Without: strings.FieldsFunc(lists["without"], isComma),
		Secrets: secrets,
	}

	ctx, stop := request.ClientContext(c)
	defer stop()
	return h.Studies.OpenAll(ctx, request.Principal(c), q)
}

func (h *Handlers) getStudy(c *fiber.Ctx) error {
	s, err := h.openStudy(c)
	if err != nil {
		return hideForbiddenNode(err)
	}
	return c.JSON(&s.Study)
}

func (h *Handlers) getStudyJobs(c *fiber.Ctx) error {
	s, err := h.openStudy(c)
	if err != nil {
		return hideForbiddenNode(err)
	}
	return streamBuffered(c, linesType, min(s.Memory()+response.ZipMemory(s.MostFiles), response.ZipMemory(maxZipFiles)), s.WriteJobs)
}

func (h *Handlers) getStudyFiles(c *fiber.Ctx) error {
	var asked userapi.StudyFiles
	text, err := queryValue(c, "offset")
	if err != nil {
		return err
	}
	if err := request.JSON(c, maxBody, &asked); err != nil {
		return err
	}
	offset, err := strconv.ParseUint(cmp.Or(text, "0"), 10, 63)
	if err != nil {
		return httperror.BadRequest("offset must be a whole number of at least 0")
	}
	if err := h.Studies.AllowFiles(request.Context(c), request.Principal(c), asked.Files); err != nil {
		return err
	}
	return streamBuffered(c, fiber.MIMEOctetStream, response.ZipMemory(0), func(w io.Writer) error {
		return h.Studies.WriteFiles(w, asked.Files, int64(offset))
	})
}

// streamBuffered is for an answer of many small pieces.
func streamBuffered(c *fiber.Ctx, contentType string, memory int64, write func(io.Writer) error) error {
	held, err := response.ReserveZipMemory(c, memory)
	if err != nil {
		return err
	}
	return held.StreamWhole(c, contentType, func(w io.Writer) error {
		out := bufio.NewWriterSize(w, 64<<10)
		if err := write(out); err != nil {
			return err
		}
		return out.Flush()
	})
}

func (h *Handlers) keepStudy(c *fiber.Ctx) error {
	var k userapi.KeepStudy
	if err := request.JSON(c, maxBody, &k); err != nil {
		return err
	}
	k.ID = provformat.IDFromURL(request.Base(c), k.ID)
	kept, err := h.Studies.Keep(request.Context(c), request.Principal(c), k)
	if err != nil {
		return hideUnknownNode(err)
	}
	return c.JSON(kept)
}
