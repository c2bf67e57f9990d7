package uws

import (
	"strconv"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/state"
	"consort/shared/uws"
)

// getText answers with one property of a job as plain text, for example at /phase. It reads only the record of the job,
// without its parameters and results.
func (h *Handlers) getText(text func(*state.Job) string) fiber.Handler {
	return func(c *fiber.Ctx) error {
		j, _, err := h.readHead(c)
		if err != nil {
			return err
		}
		return SendText(c, text(j))
	}
}

func phaseText(j *state.Job) string { return j.Phase }

func durationText(j *state.Job) string {
	return strconv.FormatInt(min(j.RunLimitSeconds, 1<<31-1), 10)
}

func destructionText(j *state.Job) string {
	if j.DestructionUs == 0 {
		return ""
	}
	return uws.FormatTime(state.Time(j.DestructionUs))
}

// quoteText is empty, because there is no estimate when a job will end.
func quoteText(*state.Job) string { return "" }

func (h *Handlers) ownerText(j *state.Job) string {
	_, owner := h.Dialect.Names(j)
	return owner
}

// getError answers with the error of a failed job. The status is 200, because the request itself succeeded. For a job
// that did not fail it is 404 (DALI 1.1, section 2.1).
func (h *Handlers) getError(c *fiber.Ctx) error {
	j, _, err := h.readHead(c)
	if err != nil {
		return err
	}
	summary := errorSummary(j)
	if summary == nil {
		return httperror.NotFound("the job has no error")
	}
	return SendText(c, summary.Message+"\n")
}
