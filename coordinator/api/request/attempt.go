package request

import (
	"strconv"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/jobs"
)

// Attempt returns the epoch that the parameter attempt of the query names, or jobs.NewestAttempt.
func Attempt(c *fiber.Ctx) (uint64, error) {
	query, err := Query(c)
	if err != nil {
		return 0, err
	}
	text, _, err := query.Single("attempt")
	if err != nil || text == "" {
		return jobs.NewestAttempt, err
	}
	epoch, err := strconv.ParseUint(text, 10, 64)
	if err != nil || epoch == 0 {
		return 0, httperror.BadRequest("attempt must be an attempt number, starting at 1")
	}
	return epoch, nil
}
