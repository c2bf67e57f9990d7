package response

import (
	"net"
	"sync"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/content"
	"consort/shared/meter"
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

// memoryLimiter limits the memory of the answers that are being sent. The answers of one user get half of it. At the
// limit it disconnects the slowest client, so that slow clients cannot block the others.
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
	user    string
	size    int64
	since   time.Time
	sent    int64 // bytes; guarded by limiter.mu
}

// ReserveMemory counts size bytes for an answer until Release. It fails with meter.ErrDownloads if there is no room.
func ReserveMemory(c *fiber.Ctx, size int64) (*Reservation, error) {
	return answerMemory.reserve(c.Context().Conn(), request.Meter(c).User(), size)
}

// ReserveZipMemory is ReserveMemory for a ZIP file that is made while it is sent. It adds the memory of the member
// that is open.
func ReserveZipMemory(c *fiber.Ctx, size int64) (*Reservation, error) {
	return zipMemory.reserve(c.Context().Conn(), request.Meter(c).User(), size+content.SmallFile+pipeMemory)
}

// ReserveSiteMemory is ReserveMemory for the inputs of a job. Many sites must not take the memory of users' answers.
func ReserveSiteMemory(c *fiber.Ctx, size int64) (*Reservation, error) {
	return siteMemory.reserve(c.Context().Conn(), request.Meter(c).User(), size+pipeMemory)
}

func (a *memoryLimiter) reserve(conn net.Conn, user string, size int64) (*Reservation, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if own := a.usedBy(user); own > 0 && own+size > a.limit/2 {
		return nil, meter.ErrDownloads
	}

	for a.used+size > a.limit && len(a.reservations) > 0 { // a single answer can be larger than the limit
		slow := a.slowest()
		if slow == nil {
			return nil, meter.ErrDownloads
		}
		request.CloseNow(slow.conn)
		a.remove(slow)
	}

	r := &Reservation{limiter: a, conn: conn, user: user, size: size, since: a.now()}
	a.reservations[r] = struct{}{}
	a.used += size
	return r, nil
}

// usedBy returns the bytes of a user's answers. The caller holds mu.
func (a *memoryLimiter) usedBy(user string) (bytes int64) {
	for h := range a.reservations {
		if h.user == user {
			bytes += h.size
		}
	}
	return bytes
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
