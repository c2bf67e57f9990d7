package response

import (
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/jobs"
)

// Limits of the memory that answers use while clients read them.
const (
	maxAnswerMemory = 64 << 20         // bytes of all documents together
	maxZipMemory    = 128 << 20        // bytes of all ZIP files that are being made
	maxSiteMemory   = 256 << 20        // bytes of all lists of files that sites fetch
	minSendTime     = 30 * time.Second // every client has this time, even if it is slow
)

// answerMemory limits the memory of all documents that this process sends. ZIP files have a limit of their own, because
// their clients need a long time.
var (
	answerMemory = memoryLimiter{limit: maxAnswerMemory, now: time.Now, reservations: map[*Reservation]struct{}{}}
	siteMemory   = memoryLimiter{limit: maxSiteMemory, now: time.Now, reservations: map[*Reservation]struct{}{}}
	zipMemory    = memoryLimiter{limit: maxZipMemory, now: time.Now, reservations: map[*Reservation]struct{}{}}
)

// memoryLimiter limits the memory of the answers that are being sent. At the limit it disconnects the slowest client,
// so that slow clients cannot block the others.
type memoryLimiter struct {
	limit int64
	now   func() time.Time

	mu           sync.Mutex
	used         int64
	reservations map[*Reservation]struct{}
}

// Reservation is the memory of one answer, until it has been sent.
type Reservation struct {
	limiter *memoryLimiter
	conn    net.Conn
	size    int64
	since   time.Time
	sent    int64 // bytes; guarded by limiter.mu
}

// ReserveMemory counts size bytes for an answer until Release. It fails with jobs.ErrBusy if there is no room.
func ReserveMemory(c *fiber.Ctx, size int64) (*Reservation, error) {
	return answerMemory.reserve(c.Context().Conn(), size)
}

// ReserveZipMemory is ReserveMemory for a ZIP file that is made while it is sent.
func ReserveZipMemory(c *fiber.Ctx, size int64) (*Reservation, error) {
	return zipMemory.reserve(c.Context().Conn(), size)
}

// ReserveSiteMemory is ReserveMemory for the inputs of a job. Many sites must not take the memory of users' answers.
func ReserveSiteMemory(c *fiber.Ctx, size int64) (*Reservation, error) {
	return siteMemory.reserve(c.Context().Conn(), size)
}

func (a *memoryLimiter) reserve(conn net.Conn, size int64) (*Reservation, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for a.used+size > a.limit && len(a.reservations) > 0 { // a single answer can be larger than the limit
		slow := a.slowest()
		if slow == nil {
			return nil, fmt.Errorf("%w: slow clients are using all the memory that the server reserves for large "+
				"responses; try again later", jobs.ErrBusy)
		}
		request.CloseNow(slow.conn)
		a.remove(slow)
	}

	r := &Reservation{limiter: a, conn: conn, size: size, since: a.now()}
	a.reservations[r] = struct{}{}
	a.used += size
	return r, nil
}

// slowest returns the answer with the lowest rate, or nil if all have just begun. The caller holds mu.
func (a *memoryLimiter) slowest() *Reservation {
	var found *Reservation
	lowest := 0.0
	for h := range a.reservations {
		took := a.now().Sub(h.since)
		if took < minSendTime {
			continue
		}
		if rate := float64(h.sent) / took.Seconds(); found == nil || rate < lowest {
			found, lowest = h, rate
		}
	}
	return found
}

func (a *memoryLimiter) remove(h *Reservation) {
	if _, there := a.reservations[h]; there {
		delete(a.reservations, h)
		a.used -= h.size
	}
}

// CountSent counts n more bytes that the client has read.
func (h *Reservation) CountSent(n int) {
	h.limiter.mu.Lock()
	defer h.limiter.mu.Unlock()
	h.sent += int64(n)
}

// Release frees the memory. It can be called again.
func (h *Reservation) Release() {
	h.limiter.mu.Lock()
	defer h.limiter.mu.Unlock()
	h.limiter.remove(h)
}
