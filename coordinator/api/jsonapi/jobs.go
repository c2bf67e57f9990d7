package jsonapi

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/api/route"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func (h *Handlers) jobRoutes() []*route.Route {
	return []*route.Route{
		route.New("GET /jobs", "listJobs", h.listJobs, "List jobs, newest first").
			With(request.JobQueryParameters...).Gives(userapi.JobList{}),
		route.New("GET /jobs/:id", "getJob", h.getJob, "Read a job, or wait for it").
			With(byWait, byVersion).Gives(userapi.Job{}),
		route.New("GET /jobs/:id/why", "explainJob", h.getWhy, "Read what a job waits for").Gives(userapi.Why{}),
		route.New("GET /jobs/:id/logs/:stream", "getLog", h.getLog, "Read a part of a log, also while the job runs").
			With(route.Integer("offset", "offset of the first byte to return"), route.Integer("wait", "seconds to wait for more text"),
				route.Integer("attempt", "number of the attempt (its epoch); default: the newest attempt")).
			Answer(route.Answer{Status: http.StatusOK, Types: []string{fiber.MIMETextPlain}, Headers: []route.Parameter{
				route.Integer(userapi.LogNextHeader, "offset for the next request"),
				route.Flag(userapi.LogCompleteHeader, "this is the end of the log"),
				route.Integer(userapi.LogEpochHeader, "attempt that wrote the log"),
				route.Integer(userapi.LogFirstHeader, "first offset that is still available"),
			}}),
		route.New("GET /jobs/:id/results/:result", "getResult", h.getResult, "Download a result that is one file").
			Note("The main result is also called result.").GivesStoredFile(),
		route.New("GET /jobs/:id/results/:result/table", "getResultTable", h.getResultTable, "Read a result as a table").
			With(route.Text("path", "path of a file in a collection")).Gives(userapi.ResultTable{}),
		route.New("GET /jobs/:id/results/:result/members", "listMembers", h.listMembers, "List the files of a collection").
			With(byCursor).Gives(userapi.MemberList{}),
		route.New("GET /jobs/:id/results/:result/tar", "getMembers", h.getMembersTar, "Download a collection").
			With(route.Integer("offset", "number of files to skip"), route.Integer("limit", "number of files to return")).GivesFile(userapi.TarType),
		route.New("GET /jobs/:id/home", "getHome", h.getHome, "Download a script's temporary home directory").
			Note("Only the job's owner gets this tar file.").GivesFile(userapi.TarType),
		route.New("PUT /jobs/:id/notify", "setNotify", h.setNotify, "Ask for a notification when a job is done").
			Takes(userapi.Notify{}).GivesNothing(),
	}
}

func (h *Handlers) listJobs(c *fiber.Ctx) error {
	pairs, err := request.Query(c)
	if err != nil {
		return err
	}
	q, err := request.JobQuery(pairs)
	if err != nil {
		return err
	}

	page, err := h.Jobs.Page(request.Context(c), request.Principal(c), q)
	if err != nil {
		return err
	}
	list := userapi.JobList{Jobs: []userapi.Summary{}, Next: page.Next, Guest: h.Guard.IsGuest(request.Principal(c))}
	values, err := h.Jobs.FirstValues(request.Principal(c), page.Jobs)
	if err != nil {
		return err
	}
	scripts := slices.DeleteFunc(slices.Clone(page.Jobs), func(j *state.Job) bool { return !ids.IsScript(j.Definition) })
	given, err := h.Jobs.Given(request.Principal(c), scripts)
	if err != nil {
		return err
	}

	for i, j := range page.Jobs {
		list.Jobs = append(list.Jobs, h.summaryView(request.Principal(c), request.Base(c), j))
		list.Jobs[i].Value = values[j.Id]
		list.Jobs[i].Command = given[j.Id].Fill(list.Jobs[i].Command)
	}
	return c.JSON(list)
}

func (h *Handlers) readJob(c *fiber.Ctx) (*jobs.Job, error) {
	id, err := request.Param(c, "id")
	if err != nil {
		return nil, err
	}
	return h.Jobs.Get(request.Context(c), request.Principal(c), "", id)
}

func (h *Handlers) getJob(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	version, timeout, err := queryWait(c)
	if err != nil {
		return err
	}
	if timeout > 0 {
		ctx, stop := request.ClientContext(c)
		defer stop()
		if err := h.Jobs.WaitForVersion(ctx, request.Principal(c), id, version, timeout); err != nil {
			return httperror.HideForbidden(err)
		}
	}
	view, err := h.wholeJob(c, id)
	if err != nil {
		return err
	}
	return c.JSON(view)
}

// wholeJob returns all that the caller may know of a job.
func (h *Handlers) wholeJob(c *fiber.Ctx, id string) (view userapi.Job, err error) {
	j, attempts, err := h.Jobs.GetWithAttempts(request.Context(c), request.Principal(c), "", id)
	if err != nil {
		return view, httperror.HideForbidden(err)
	}
	view = jobView(c, j, attempts)
	view.Script = h.Definitions.ScriptName(view.Definition, view.DefinitionVersion)
	if err := h.addInputProvenance(c, &view); err != nil {
		return view, httperror.HideForbidden(err)
	}
	outdated, err := h.Jobs.Outdated(request.Principal(c), j)
	if err != nil {
		return view, err
	}
	view.Outdated = len(outdated) > 0
	view.Variables = h.Jobs.Variables(request.Principal(c), j)
	if view.Git, err = h.Jobs.Git(j); err != nil {
		return view, err
	}

	ownFiles := h.Jobs.OwnFileNotes(request.Principal(c), j, attempts)
	notes := slices.Concat(siteapi.JoinNotes(outdated, nil), j.CodedNotes(), siteapi.JoinNotes(ownFiles, nil))
	view.Notes = notes.Texts()
	view.NoteCodes = notes.Codes()

	h.addOwnFiles(c, &view, j, attempts)
	view.NewerVersion = h.Jobs.NewerVersion(request.Principal(c), j)
	view.Reason, view.DefinitionNotice = h.Scheduler.Explain(j.Job), h.Jobs.DefinitionNotice(j)
	view.Progress = userapi.Progress(h.Jobs.Progress(request.Principal(c), j.Job))
	view.LacksPrivate = j.Private != nil
	if view.Public, err = h.publicIdentifier(c, j); err != nil {
		return view, err
	}
	if j.Failure != nil && len(attempts) > 0 {
		view.NodeNotice = h.Sites.NodeNotice(attempts[len(attempts)-1])
	}
	err = h.addSameResults(c, &view)
	return view, err
}

// readResult returns the job and the result in the path of a request.
func (h *Handlers) readResult(c *fiber.Ctx) (*jobs.Job, *command.Output, error) {
	j, err := h.readJob(c)
	if err != nil {
		return nil, nil, httperror.HideForbidden(err)
	}
	result, err := request.Param(c, "result")
	if err != nil {
		return nil, nil, err
	}
	o := j.Output(result)
	if o == nil {
		return nil, nil, httperror.NotFound(fmt.Sprintf("the job is %s, and has no result %.64q", j.Phase, result))
	}
	return j, o, nil
}

func (h *Handlers) getResult(c *fiber.Ctx) error {
	j, o, err := h.readResult(c)
	if err != nil {
		return err
	}
	if o.Collection {
		return httperror.BadRequest("the result is a collection; add /members to the path to list it, or /tar to " +
			"download it")
	}
	if err := h.Jobs.FetchResults(request.Context(c), j, o); err != nil {
		return err
	}
	f, err := h.Jobs.OpenResult(j, o)
	if err != nil {
		return err
	}
	return response.SendFile(c, f)
}

func (h *Handlers) getLog(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	stream := strings.Clone(c.Params("stream"))
	if stream != "stdout" && stream != "stderr" {
		return httperror.NotFound(fmt.Sprintf("unknown log %.40q; the logs are stdout and stderr", stream))
	}
	offset, err := queryNumber(c, "offset", math.MaxInt64)
	if err != nil {
		return err
	}
	wait, err := queryNumber(c, "wait", math.MaxInt64)
	if err != nil {
		return err
	}
	attempt, err := request.Attempt(c)
	if err != nil {
		return err
	}

	w, err := h.Jobs.ReadLog(request.Context(c), request.Principal(c), "", id, attempt, stream, offset,
		time.Duration(min(wait, 3600))*time.Second)
	if errors.Is(err, command.ErrInvalid) || errors.Is(err, jobs.ErrPrivateLog) {
		return err
	}
	if err != nil {
		return httperror.HideForbidden(err)
	}
	c.Set(userapi.LogNextHeader, strconv.FormatInt(w.Next(), 10))
	c.Set(userapi.LogEpochHeader, strconv.FormatUint(w.Epoch, 10))
	c.Set(userapi.LogFirstHeader, strconv.FormatInt(w.First, 10))
	c.Set(userapi.LogCompleteHeader, strconv.FormatBool(w.Complete))
	c.Set(fiber.HeaderContentType, "text/plain; charset=utf-8")
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.Send(w.Data)
}
