package response

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/jobs"
	"consort/coordinator/running"
	"consort/shared/userapi"
)

// SendSnapshot sends the current content of the running job's file that the query names.
func SendSnapshot(c *fiber.Ctx, service *running.Service, j *jobs.Job) error {
	ctx := request.Context(c)
	snapshot, err := service.Take(ctx, request.Principal(c), j, userapi.RunningFile{Path: c.Query("path")})
	if err != nil {
		return err
	}
	f, err := service.Open(ctx, snapshot)
	if err != nil {
		return err
	}

	if snapshot.Changed {
		c.Set(userapi.SnapshotChangedHeader, "1")
	}
	c.Set(fiber.HeaderCacheControl, "no-store")
	return SendFile(c, f)
}
