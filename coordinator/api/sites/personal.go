package sites

import (
	"sync/atomic"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/sites"
	"consort/shared/ids"
	"consort/shared/meter"
	"consort/shared/siteapi"
)

// maxOwnPolls is how many polls of a personal site wait for their whole time. An agent gives up a poll for each new offer.
const maxOwnPolls = 32

// pollLimit returns the greatest size in bytes of a site's poll. The leader keeps the last one.
func pollLimit(site string) int64 {
	if ids.IsPersonal(site) {
		return maxMessage
	}
	return maxPoll
}

// admitPersonal limits the poll of a personal site.
func (h *Handlers) admitPersonal(site string, r *siteapi.PollRequest) (leave func(), _ error) {
	if err := sites.TrimPersonal(site, r); err != nil {
		return nil, err
	}
	known, _ := h.waiting.LoadOrStore(site, new(atomic.Int32))
	open := known.(*atomic.Int32)
	if n := open.Add(1); n > 2*maxOwnPolls {
		open.Add(-1)
		return nil, meter.ErrBusy
	} else if n > maxOwnPolls {
		r.Wait = min(r.Wait, 1)
	}
	return func() { open.Add(-1) }, nil
}

func (h *Handlers) kept(c *fiber.Ctx) error {
	const bytesOfAttempt = 200
	site, err := h.authenticate(c)
	if err != nil {
		return err
	}
	var r siteapi.KeptRequest
	if err := request.JSON(c, siteapi.MaxKept*bytesOfAttempt, &r); err != nil {
		return err
	}
	answer, err := h.Attempts.Kept(request.Context(c), site, r)
	if err != nil {
		return err
	}
	return c.JSON(answer)
}

func (h *Handlers) answerQuestion(c *fiber.Ctx) error {
	site, err := h.authenticate(c)
	if err != nil {
		return err
	}
	var answer siteapi.FileAnswer
	if err := request.JSON(c, siteapi.MaxFileAnswer, &answer); err != nil {
		return err
	}
	if err := h.Sites.Answer(request.Context(c), site, answer); err != nil {
		return err
	}
	return c.JSON(struct{}{})
}
