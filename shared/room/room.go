// Package room keeps the account of a disk. Whoever is about to write files reserves their size first, so that two
// writers never count on the same free space. Coordinators and agents have one Account for each disk.
package room

import (
	"fmt"
	"sync"
	"time"

	"consort/shared/config"
)

const (
	// IdleTime is how long the claim of a transfer holds without new bytes.
	IdleTime = 15 * time.Second
	// startTime is how long it holds before its first bytes.
	startTime = 3 * time.Second
	// A transfer also counts as idle if it has fewer bytes per second than slowestRate, or would need longer than
	// longestTransfer at its present speed.
	slowestRate     = 100_000
	longestTransfer = 7 * 24 * time.Hour
	// measureGap is how long a measurement serves for writes. Each packet of an upload needs one.
	measureGap = 250 * time.Millisecond
	// block is what most file systems allocate at least.
	block = 4 << 10
)

// Disk is a measurement of a file system, in bytes.
type Disk struct{ Free, Size int64 }

// Limit is the space that must stay free on a disk: a fraction of a small one, or so many bytes of a large one.
type Limit struct {
	Fraction float64 // 0 to 1
	Bytes    int64
	AtLeast  int64 // bytes, even on the smallest disk
}

// On returns the limit in bytes for a disk.
func (l Limit) On(d Disk) int64 {
	return max(l.AtLeast, min(l.Bytes, int64(l.Fraction*float64(d.Size))))
}

// OnDisk returns how much room a file of a size takes.
func OnDisk(size int64) int64 { return max(size, size+block-1) / block * block }

// Shortage is the error for bytes that do not fit.
type Shortage struct {
	Needed   int64
	Spare    int64 // free above the limit, and not reserved
	Reserved int64 // by others
	Capacity int64 // the size of the disk less the limit
	Never    bool  // they would not fit on the empty disk either
}

func (s *Shortage) Error() string {
	needed := config.Size(s.Needed).Decimal()
	if s.Never {
		return fmt.Sprintf("%s are needed, but the disk can hold only %s", needed, config.Size(s.Capacity).Decimal())
	}
	text := fmt.Sprintf("%s are needed, but only %s are available", needed, config.Size(s.Spare).Decimal())
	if s.Reserved > 0 {
		text += fmt.Sprintf(", and %s are reserved for files that are still being written", config.Size(s.Reserved).Decimal())
	}
	return text
}

// Account has the claims on one disk. Its methods and those of its claims can be called concurrently.
type Account struct {
	measure func() (Disk, error)

	mu         sync.Mutex
	claims     map[*Claim]struct{} // those that miss bytes
	written    int64               // by all claims so far
	disk       Disk                // as if nothing had been written: free holds written more than was measured
	measuredAt time.Time
}

// New returns the account of the disk that measure describes. No lock is held while measure runs, so a file server that
// hangs holds up only those who need a new measurement. A disk whose size is 0 has no limit that could be known.
func New(measure func() (Disk, error)) *Account {
	return &Account{measure: measure, claims: map[*Claim]struct{}{}}
}

// refresh measures the disk, unless the last measurement is younger than maxAge.
func (a *Account) refresh(maxAge time.Duration) error {
	a.mu.Lock()
	written := a.written
	isFresh := time.Since(a.measuredAt) < maxAge
	a.mu.Unlock()
	if isFresh {
		return nil
	}

	disk, err := a.measure()
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.disk = Disk{Free: disk.Free + written, Size: disk.Size}
	a.measuredAt = time.Now()
	return nil
}

// now returns the last measurement, less what was written since. The caller holds mu.
func (a *Account) now() Disk { return Disk{Free: a.disk.Free - a.written, Size: a.disk.Size} }

// Disk returns a recent measurement.
func (a *Account) Disk() (Disk, error) {
	if err := a.refresh(measureGap); err != nil {
		return Disk{}, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.now(), nil
}

// Check fails with a *Shortage if a new claim could not reserve so many bytes now.
func (a *Account) Check(bytes int64, keep Limit) error {
	claim := a.Claim()
	defer claim.Release()
	return claim.Reserve(bytes, keep)
}

// Reserved returns the bytes that all claims have yet to write. It does not measure the disk.
func (a *Account) Reserved() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.Claim().reservedByOthers()
}

// Claim returns a claim without any room yet. It holds until Release.
func (a *Account) Claim() *Claim { return &Claim{account: a} }

// Transfer is Claim for bytes that somebody else sends. It holds only while they arrive, so that an idle sender cannot
// block the others. When the sender continues, it gets its room again if that is still there.
func (a *Account) Transfer() *Claim { return &Claim{account: a, lapses: true} }

// Claim is the room of one writer.
type Claim struct {
	account *Account
	lapses  bool

	// These are guarded by the account's mu.
	missing, written int64
	until            time.Time // of a claim that lapses
}

func (c *Claim) holds(now time.Time) bool { return !c.lapses || now.Before(c.until) }

// Reserve replaces the bytes that the claim has yet to write. It fails with a *Shortage if they would leave less than a
// limit free, beside the other claims. Then the claim has no room.
func (c *Claim) Reserve(bytes int64, keep Limit) error {
	if err := c.account.refresh(0); err != nil {
		return err
	}
	c.account.mu.Lock()
	defer c.account.mu.Unlock()
	if err := c.shortage(bytes, keep, c.reservedByOthers()); err != nil {
		c.set(0)
		c.until = time.Time{}
		return err
	}
	c.set(bytes)
	c.until = time.Now().Add(startTime)
	return nil
}

// Use is called before so many bytes are written. What exceeds the reserved room is reserved now. It fails with a
// *Shortage if that is impossible, or if something else has filled the disk up to the limit.
func (c *Claim) Use(bytes int64, keep Limit) error {
	if err := c.account.refresh(measureGap); err != nil {
		return err
	}
	if c.use(bytes, keep) == nil {
		return nil
	}
	if err := c.account.refresh(0); err != nil { // somebody may just have deleted files
		return err
	}
	return c.use(bytes, keep)
}

func (c *Claim) use(bytes int64, keep Limit) error {
	c.account.mu.Lock()
	defer c.account.mu.Unlock()
	now := time.Now()
	needed, others := bytes, int64(0)
	if bytes > c.missing || !c.holds(now) {
		needed = max(bytes, c.missing)
		others = c.reservedByOthers()
	}
	if err := c.shortage(needed, keep, others); err != nil {
		c.until = now
		return err
	}

	c.set(max(0, c.missing-bytes))
	c.written += bytes
	c.account.written += bytes
	share := float64(bytes) / float64(max(1, c.written+c.missing))
	earned := min(share*longestTransfer.Seconds(), float64(bytes)/slowestRate, IdleTime.Seconds())
	left := max(0, c.until.Sub(now)) + time.Duration(earned*float64(time.Second))
	c.until = now.Add(min(left, IdleTime))
	return nil
}

// reservedByOthers returns the bytes that the other claims have yet to write. It drops those that have lapsed from the
// account, and their next use adds them again. The caller holds mu.
func (c *Claim) reservedByOthers() (bytes int64) {
	now := time.Now()
	for other := range c.account.claims {
		if !other.holds(now) {
			delete(c.account.claims, other)
		} else if other != c {
			bytes += other.missing
		}
	}
	return bytes
}

// shortage returns nil if so many more bytes fit beside those of others. The caller holds mu.
func (c *Claim) shortage(bytes int64, keep Limit, others int64) error {
	disk := c.account.now()
	spare := disk.Free - keep.On(disk) - others
	if disk.Size == 0 || bytes <= max(0, spare) {
		return nil
	}
	capacity := max(0, disk.Size-keep.On(disk))
	if bytes > capacity-c.written {
		return &Shortage{Needed: max(bytes, bytes+c.written), Capacity: capacity, Never: true}
	}
	return &Shortage{Needed: bytes, Spare: max(0, spare), Reserved: others, Capacity: capacity}
}

// Set replaces the bytes that the claim has yet to write, whether they fit or not. It is for a writer that cannot be
// refused any more, such as a job that runs.
func (c *Claim) Set(bytes int64) {
	c.account.mu.Lock()
	defer c.account.mu.Unlock()
	c.set(bytes)
}

func (c *Claim) set(missing int64) {
	c.missing = missing
	if missing > 0 {
		c.account.claims[c] = struct{}{}
	} else {
		delete(c.account.claims, c)
	}
}

// Missing returns the bytes that the claim has yet to write.
func (c *Claim) Missing() int64 {
	c.account.mu.Lock()
	defer c.account.mu.Unlock()
	return c.missing
}

// Renew lets the claim of a transfer hold as if bytes had just arrived, unless it has lapsed.
func (c *Claim) Renew() {
	c.account.mu.Lock()
	defer c.account.mu.Unlock()
	if now := time.Now(); c.holds(now) {
		c.until = now.Add(IdleTime)
	}
}

// IsIdle reports whether the claim of a transfer has lapsed.
func (c *Claim) IsIdle() bool {
	c.account.mu.Lock()
	defer c.account.mu.Unlock()
	return !c.holds(time.Now())
}

// Release gives up the room that was not used. It can be repeated.
func (c *Claim) Release() {
	c.account.mu.Lock()
	defer c.account.mu.Unlock()
	c.set(0)
	c.until = time.Time{}
}
