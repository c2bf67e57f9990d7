package uws

import (
	"bufio"
	"context"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/uws"
)

// pageSize is the number of jobs that one read transaction reads. No transaction is open while a page is sent, so that
// slow clients do not block the state.
const pageSize = 500

// getList answers with the jobs of a list that the caller can see. The newest comes first.
func (h *Handlers) getList(c *fiber.Ctx) error {
	_, name, err := h.readListName(c)
	if err != nil {
		return err
	}
	query, err := request.Query(c)
	if err != nil {
		return err
	}
	filter, err := uws.ParseFilter(query.All())
	if err != nil {
		return err
	}

	p := h.newPager(request.Principal(c), name, filter, h.Dialect.ListURL(c, name))
	ctx := request.Context(c)
	// The first page is read before the status is sent, so that an error can have its own status.
	document, err := p.next(ctx, uws.AppendJobListStart(nil))
	if err != nil {
		return err
	}
	if p.done {
		return h.sendXML(c, uws.AppendJobListEnd(document))
	}
	return response.StreamList(c, uws.ContentType, func(w *bufio.Writer, flush func() error) {
		p.stream(ctx, h.Dialect.Start(document), w, flush)
	})
}

// pager writes a list page by page.
type pager struct {
	jobs      *jobs.Service
	dialect   Dialect
	principal auth.Principal
	query     jobs.Query
	left      int // jobs that are still to be sent; negative: no limit
	base      string
	done      bool
}

func (h *Handlers) newPager(p auth.Principal, name string, f uws.Filter, base string) *pager {
	q := jobs.Query{Definition: name, After: f.After}
	for _, phase := range f.Phases {
		q.Phases = append(q.Phases, string(phase))
	}
	left := -1
	if f.Last > 0 {
		left = f.Last
	}
	return &pager{jobs: h.Jobs, dialect: h.Dialect, principal: p, query: q, left: left, base: base}
}

// next reads the next page and appends it to dst.
func (p *pager) next(ctx context.Context, dst []byte) ([]byte, error) {
	p.query.Limit = pageSize
	if p.left >= 0 {
		p.query.Limit = min(pageSize, p.left)
	}
	n := 0
	err := p.jobs.List(ctx, p.principal, p.query, func(j *state.Job) error {
		n++
		p.query.Cursor = state.Cursor(j)
		id, owner := p.dialect.Names(j)
		dst = uws.AppendJobRef(dst, &uws.JobRef{
			ID: id, Href: p.base + request.EscapePath(id), Phase: uws.Phase(j.Phase), RunID: j.Label,
			OwnerID: owner, CreationTime: state.Time(j.CreatedUs),
		})
		return nil
	})
	if p.left >= 0 {
		p.left -= n
	}
	p.done = n < pageSize || p.left == 0
	return dst, err
}

// stream sends the first page and all that follow. After an error the end of the document is missing, so that clients
// see that the list is incomplete.
func (p *pager) stream(ctx context.Context, page []byte, w *bufio.Writer, flush func() error) {
	for {
		if _, err := w.Write(page); err != nil || flush() != nil {
			return
		}
		if p.done {
			return
		}
		var err error
		if page, err = p.next(ctx, page[:0]); err != nil {
			return
		}
		if p.done {
			page = uws.AppendJobListEnd(page)
		}
	}
}
