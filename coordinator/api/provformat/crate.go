package provformat

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"slices"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/provenance"
	"consort/shared/prov"
	"consort/shared/rocrate"
	"consort/shared/userapi"
)

// Crates sends RO-Crates.
type Crates struct {
	Jobs       *jobs.Service
	Provenance *provenance.Service
	// Authority returns the IRI with which the identifiers of provenance begin.
	Authority func() string
}

// Estimated memory of a crate while it is sent, without its documents.
const (
	jobMemory  = 64 << 10
	fileMemory = 1 << 10 // for each file of a collection
)

// jobCrate is a crate with its job, and the memory of both.
type jobCrate struct {
	*rocrate.Crate
	job       *jobs.Job
	memory    int64
	documents []*response.Document
}

func (crate *jobCrate) close() {
	for _, d := range crate.documents {
		d.Close()
	}
}

// Send answers with the crate of a job, with the files of the job or with links to them. list is the name of the job's
// definition if the client gave it, or "".
func (s Crates) Send(c *fiber.Ctx, list, id string, withFiles bool) error {
	ctx, stop := request.ClientContext(c)
	defer stop()
	p := request.Principal(c)
	p.Publishes = withFiles
	answer, err := s.Provenance.JobGraphWithFacts(ctx, p, list, id)
	if err != nil {
		return err
	}
	defer answer.Release() // the plan of the crate takes the place of the graph
	crate, err := s.build(ctx, c, answer)
	if err != nil {
		return err
	}
	base, job := request.Base(c), crate.job
	crate.URL = func(result, path string) string {
		segments := []string{"rest", job.Job.Definition, job.Id, "results", result}
		if path != "" {
			segments = append(segments, path)
		}
		return base + request.EscapePath(segments...)
	}
	format, _ := ByName(ROCrate)

	if job.LacksFiles() {
		c.Set(userapi.WarningHeader, "the crate lacks the outputs and logs that are hidden files, can contain a "+
			"secret, or are not public")
	}
	if withFiles {
		return s.stream(c, format, crate)
	}
	defer crate.close()
	document, err := response.NewDocument(ctx, c, func(w io.Writer) error { return rocrate.Write(w, *crate.Crate) })
	if err != nil {
		return err
	}
	format.SetHeaders(c, job.Id)
	return document.Send(c)
}

// stream sends a crate with the files of the job, which may take hours. It closes the crate.
func (s Crates) stream(c *fiber.Ctx, format Format, crate *jobCrate) error {
	isStreaming := false
	defer func() {
		if !isStreaming {
			crate.close()
		}
	}()
	if err := s.Jobs.FetchResults(request.Context(c), crate.job, crate.job.Results.GetOutputs()...); err != nil {
		return err
	}
	crate.Open = s.fileOpener(request.Context(c), request.Principal(c), crate.job)
	format.SetHeaders(c, crate.job.Id)
	if c.Method() == fiber.MethodHead {
		return response.Stream(c, format.ContentType(), nil)
	}
	held, err := response.ReserveMemory(c, crate.memory+response.StreamMemory)
	if err != nil {
		return err
	}
	request.Meter(c).ReleaseAll() // the stream keeps the meter open, and must not keep the turn
	isStreaming = true
	return response.Stream(c, format.ContentType(), func(w *bufio.Writer, flush func() error) {
		defer crate.close()
		defer held.Release()
		// After an error the client sees that the crate is incomplete: the directory at the end of the zip file is
		// missing.
		if err := rocrate.Write(held.Writer(w, flush), *crate.Crate); err == nil {
			_ = flush()
		}
	})
}

// build collects the parts of a crate. It replaces the graph of the answer by documents, which are smaller.
func (s Crates) build(ctx context.Context, c *fiber.Ctx, answer *provenance.Answer) (*jobCrate, error) {
	graph := answer.Graph
	answer.Graph = nil
	record := answer.Facts
	record.Logs = slices.DeleteFunc(record.Logs, func(l prov.Log) bool {
		return l.ID != "stdout" && l.ID != "stderr"
	})
	record.InternalProvenance = nil // it is in the documents
	crate := &jobCrate{Crate: &rocrate.Crate{Job: *record, Authority: s.Authority()}, job: answer.Job, memory: jobMemory}
	crate.memory += fileMemory * int64(len(record.Project.Files))
	for i := range record.Results {
		crate.memory += fileMemory * int64(len(record.Results[i].Members))
	}

	for _, name := range []string{"PROV-JSON", "PROV-TURTLE"} {
		format, _ := ByName(name)
		document, err := response.NewDocument(ctx, c, func(w io.Writer) error {
			return format.write(w, graph, Options{Model: prov.W3C})
		})
		if err != nil {
			crate.close()
			return nil, err
		}
		crate.documents = append(crate.documents, document)
		crate.memory += document.Size()
		crate.Documents = append(crate.Documents, rocrate.Document{
			Name: "prov" + format.Extension, MediaType: format.ContentType(), Description: "Provenance of the job as " + name,
			Write: func(w io.Writer) error { _, err := document.WriteTo(w); return err },
		})
	}
	return crate, nil
}

// fileOpener returns a function that opens a result of a job, or a file of a collection by its path.
func (s Crates) fileOpener(
	ctx context.Context, p auth.Principal, job *jobs.Job,
) func(result, path string) (io.ReadCloser, error) {
	return func(result, path string) (io.ReadCloser, error) {
		if result == "stdout" || result == "stderr" {
			f, kept, err := s.Jobs.StoredLog(ctx, p, job.Job.Definition, job.Id, jobs.NewestAttempt, result)
			if err != nil || f != nil {
				return f, err
			}
			return io.NopCloser(bytes.NewReader(kept)), nil
		}
		output := job.Output(result)
		switch {
		case output == nil:
			return nil, command.ErrNotFound
		case path != "":
			return s.Jobs.OpenMember(ctx, job, output, path)
		}
		return s.Jobs.OpenResult(job, output)
	}
}
