package uws

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/command"
	"consort/coordinator/datalink"
	"consort/coordinator/jobs"
	"consort/shared/prov"
	"consort/shared/userapi"
	"consort/shared/uws"
	"consort/shared/votable"
)

// fixedResults are the results that every job has in addition to its outputs: logs, and the provenance in all formats.
// They also have addresses directly below the job, as in OPUS.
var fixedResults = append([]string{"stdout", "stderr"}, provenanceResults()...)

func provenanceResults() []string {
	var names []string
	for _, f := range provformat.All() {
		names = append(names, f.ResultID)
	}
	return names
}

func isLog(name string) bool { return name == "stdout" || name == "stderr" }

func (h *Handlers) getResults(c *fiber.Ctx) error {
	document, err := h.ReadDocument(c)
	if err != nil {
		return err
	}
	return h.sendXML(c, uws.AppendResults(nil, document.Results))
}

// getResult answers with a result by its id. The job document links to an address that ends in the file's name, for
// clients that use it for the download; here the headers have the name.
func (h *Handlers) getResult(c *fiber.Ctx) error {
	id, err := request.Param(c, "result")
	if err != nil {
		return err
	}
	if slices.Contains(fixedResults, id) {
		return h.getFixedResult(id)(c)
	}

	j, t, o, err := h.readOutput(c, id)
	if err != nil {
		return err
	}
	return h.sendResult(c, j, o, t.url)
}

// sendResult answers with the file of a result, or with the list of a collection. url is the address of the job.
func (h *Handlers) sendResult(c *fiber.Ctx, j *jobs.Job, o *command.Output, url string) error {
	if o.Collection {
		h.linkProvenance(c, prov.ResultID(j.Id, o.Id))
		return h.sendManifest(c, j, o, url)
	}
	if err := h.Jobs.FetchResults(request.Context(c), j, o); err != nil {
		return err
	}
	f, err := h.Jobs.OpenResult(j, o)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentLocation, url+request.EscapePath("results", o.Id, o.FileName))
	h.linkProvenance(c, prov.ResultID(j.Id, o.Id))
	return response.SendFile(c, f)
}

// getResultFile answers with the file of a result by its name, or with a file of a collection by its path.
func (h *Handlers) getResultFile(c *fiber.Ctx) error {
	id, err := request.Param(c, "result")
	if err != nil {
		return err
	}
	path, err := request.WildcardParam(c)
	if err != nil {
		return err
	}
	j, _, o, err := h.readOutput(c, id)
	if err != nil {
		return err
	}

	if err := h.Jobs.FetchResults(request.Context(c), j, o); err != nil {
		return err
	}
	f, err := h.Jobs.OpenResultFile(request.Context(c), j, o, path)
	if err != nil {
		return err
	}
	node := prov.ResultID(j.Id, o.Id)
	if o.Collection {
		node = prov.MemberID(j.Id, o.Id, path)
	}
	h.linkProvenance(c, node)
	return response.SendFile(c, f)
}

// linkProvenance adds links to the provenance of a file, and to the service for more (W3C PROV-AQ, section 3.1).
func (h *Handlers) linkProvenance(c *fiber.Ctx, node prov.QName) {
	base, entity := request.Base(c), h.Authority()+"/id/entity/"+node.Local
	link := func(url, relation string) {
		c.Response().Header.Add(fiber.HeaderLink, fmt.Sprintf(`<%s>; rel="%s"; anchor="%s"`, url, relation, entity))
	}
	link(provformat.NodeURL(base, node, ""), userapi.RelProvenance)
	link(base+provformat.Path, userapi.RelQueryService)
}

func (h *Handlers) readOutput(c *fiber.Ctx, id string) (*jobs.Job, target, *command.Output, error) {
	j, t, err := h.readJob(c)
	if err != nil {
		return nil, t, nil, err
	}
	o := j.Output(id)
	if o == nil {
		return nil, t, nil, httperror.NotFound("the job has no such result")
	}
	return j, t, o, nil
}

// folderType is the media type of a folder in the list of a collection. Its row has no hash and no URL.
const folderType = "inode/directory"

// manifestTime limits how long a manifest is sent, because a read transaction is open meanwhile.
const manifestTime = 5 * time.Minute

// sendManifest sends the list of a collection's files as a VOTable.
func (h *Handlers) sendManifest(c *fiber.Ctx, j *jobs.Job, o *command.Output, url string) error {
	if uws.Phase(j.Phase) == uws.Archived {
		return httperror.NotFound("the files of this job were destroyed at the end of their retention")
	}
	codes, err := datalink.NewCatalogue(h.Definitions, request.Principal(c), request.Base(c))
	if err != nil {
		return err
	}
	services := codes.Fitting(datalink.Column{Name: votable.FileURLColumn, Result: j.Definition.Output(o.Id)})

	ctx := request.Context(c)
	return response.StreamList(c, votable.ContentType, func(w *bufio.Writer, flush func() error) {
		ctx, cancel := context.WithTimeout(ctx, manifestTime)
		defer cancel()
		if err := h.writeManifest(ctx, w, flush, j, o, url, services); err == nil {
			_ = flush() // it fails only if the client has disconnected
		}
	})
}

func (h *Handlers) writeManifest(
	ctx context.Context, w io.Writer, flush func() error, j *jobs.Job, o *command.Output, url string,
	services []votable.Service,
) error {
	m, err := votable.NewFileListWriter(w, o.Id, "Files of result "+o.Id+" of job "+j.Id, services...)
	if err != nil {
		return err
	}
	n := 0
	err = h.Jobs.Members(ctx, j, o, func(f *command.File) error {
		if n++; n%256 == 0 {
			if err := errors.Join(ctx.Err(), flush()); err != nil {
				return err
			}
		}
		if f.IsFolder() {
			return m.Add(votable.File{Path: f.Path, ContentType: folderType})
		}
		return m.Add(votable.File{
			Path: f.Path, Size: f.Size, SHA256: f.Sha256, ContentType: f.ContentType,
			URL: url + request.EscapePath("results", o.Id, f.Path),
		})
	})
	if err != nil {
		return errors.Join(err, m.CloseError("the list of files is incomplete"))
	}
	return m.Close()
}

// getFixedResult returns the handler for a log or a provenance document.
func (h *Handlers) getFixedResult(name string) fiber.Handler {
	for _, f := range provformat.All() {
		if f.ResultID == name {
			return func(c *fiber.Ctx) error { return h.sendProvenance(c, f) }
		}
	}
	return func(c *fiber.Ctx) error { return h.sendLog(c, name) }
}

func (h *Handlers) sendProvenance(c *fiber.Ctx, format provformat.Format) error {
	t, err := h.readTarget(c)
	if err != nil {
		return err
	}
	preferences, err := provformat.ReadPreferences(c)
	if err != nil {
		return err
	}
	if format.Name == provformat.ROCrate {
		return h.Crates.Send(c, t.list, t.id, preferences.WithFiles)
	}

	ctx, stop := request.ClientContext(c)
	defer stop()
	answer, err := h.Studies.JobGraph(ctx, t.Principal, t.list, t.id, format.IsPicture())
	if err != nil {
		return err
	}
	defer answer.Release()

	options := preferences.Options()
	options.Title, options.Focus = "Provenance of job "+t.id, []prov.QName{prov.JobID(t.id)}
	options.Link = format.Links(ctx, c, h.Provenance, t.id)
	return format.Send(ctx, c, answer.Graph, t.id, options)
}

// sendLog answers with the complete log if it is stored, otherwise with the part that the site has sent so far.
func (h *Handlers) sendLog(c *fiber.Ctx, name string) error {
	t, err := h.readTarget(c)
	if err != nil {
		return err
	}
	attempt, err := request.Attempt(c)
	if err != nil {
		return err
	}
	f, data, err := h.Jobs.StoredLog(request.Context(c), t.Principal, t.list, t.id, attempt, name)
	if err != nil {
		return err
	}
	if attempt == jobs.NewestAttempt {
		h.linkProvenance(c, prov.ResultID(t.id, name))
	}
	if f == nil {
		c.Set(fiber.HeaderContentType, uws.PlainTextType)
		return c.Send(data)
	}
	return response.SendFile(c, &jobs.File{Reader: f, Name: name + ".txt", ContentType: uws.PlainTextType, Size: f.Size()})
}
