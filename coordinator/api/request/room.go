package request

import (
	"io"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
)

// Disk is where a node keeps the files of requests.
type Disk interface {
	TempDir() (string, error)
	NewReservation(content.Kind) *filestore.Reservation
}

// RoomKey is the user value with the disk space for the files in a request's body. It lasts from the trial of a request
// (see TrialKey) to its end, where fasthttp closes it.
type RoomKey struct{}

type bodyRoom struct{ *filestore.Reservation }

func (r bodyRoom) Close() error {
	r.Release()
	return nil
}

// FileBody is Body for a body with files. It first reserves disk space for the length that the request announces, and
// fails with 503 or 413 if there is none. From then on, the store writes into that space if it gets Context(c).
func FileBody(c *fiber.Ctx, limit int64) (io.Reader, error) {
	if err := reserve(c, limit, Length(c)); err != nil {
		return nil, err
	}
	return Body(c, limit)
}

// HasRoom reports whether the trial of a request has already reserved the room for its body.
func HasRoom(c *fiber.Ctx) bool { return c.Context().UserValue(RoomKey{}) != nil }

func reserve(c *fiber.Ctx, limit, bytes int64) error {
	disk := GetInfo(c).Disk
	if err := checkHeader(c, limit); err != nil || disk == nil {
		return err
	}
	held, ok := c.Context().UserValue(RoomKey{}).(bodyRoom)
	if !ok {
		held = bodyRoom{disk.NewReservation(content.Ordinary)}
		c.Context().SetUserValue(RoomKey{}, held)
	}
	c.SetUserContext(held.In(Context(c)))
	if Length(c) <= receivedBody { // it has arrived, and may have no file: jobs can be aborted when the disk is full
		return nil
	}
	return held.Reserve(Context(c), bytes, 0)
}

// spooledBody is FileBody for files that are written twice: to a temporary file while they are read, and to the store
// after their check.
func spooledBody(c *fiber.Ctx, limit int64) (io.Reader, error) {
	if err := reserve(c, limit, 2*Length(c)); err != nil {
		return nil, err
	}
	body, err := Body(c, limit)
	if space := content.RoomOf(Context(c)); space != nil && err == nil {
		body = spooled{body, space}
	}
	return body, err
}

type spooled struct {
	body  io.Reader
	space *content.Room
}

func (s spooled) Read(p []byte) (int, error) {
	n, err := s.body.Read(p)
	if noRoom := s.space.Use(n); noRoom != nil {
		return 0, noRoom
	}
	return n, err
}
