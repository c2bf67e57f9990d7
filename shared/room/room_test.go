package room_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"consort/shared/room"
)

const gb = 1_000_000_000

var keep = room.Limit{Fraction: 0.1, Bytes: 100 * gb}

// disk has 1,000 GB, of which the limit keeps 100.
type disk struct {
	*room.Account
	free int64
}

func newDisk(spare int64) *disk {
	d := &disk{free: 100*gb + spare}
	d.Account = room.New(func() (room.Disk, error) { return room.Disk{Free: d.free, Size: 1000 * gb}, nil })
	return d
}

func (d *disk) write(c *room.Claim, bytes int64) error {
	err := c.Use(bytes, keep)
	if err == nil {
		d.free -= bytes
	}
	return err
}

func (d *disk) wantSpare(t *testing.T, when string, want int64) {
	t.Helper()
	short, _ := errors.AsType[*room.Shortage](d.Check(want+1, keep))
	if err := d.Check(want, keep); err != nil || short == nil || short.Spare != want {
		t.Errorf("%s: want room for exactly %d bytes; that many got %v, and one more got %v", when, want, err, short)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("got %v, want success", err)
	}
}

func TestEachByteCountsOnce(t *testing.T) {
	d := newDisk(10 * gb)
	c := d.Claim()
	must(t, c.Reserve(6*gb, keep))
	d.wantSpare(t, "after the reservation", 4*gb)
	must(t, d.write(c, 5*gb))
	d.wantSpare(t, "while it is written", 4*gb)
	must(t, d.write(c, 2*gb))
	d.wantSpare(t, "after more than was reserved", 3*gb)
	must(t, c.Reserve(3*gb, keep))
	c.Release()
	d.wantSpare(t, "after the release", 3*gb)
}

func TestStreamLeavesTheRoomOfOthers(t *testing.T) {
	d := newDisk(10 * gb)
	known, stream := d.Claim(), d.Claim()
	must(t, known.Reserve(6*gb, keep))
	written := int64(0)
	for d.write(stream, gb) == nil {
		written += gb
	}
	if written != 4*gb {
		t.Errorf("the stream wrote %d bytes, want 4 GB", written)
	}
	must(t, d.write(known, 6*gb))
}

func TestReservedWriteStopsAtTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(10 * gb)
		c := d.Claim()
		must(t, c.Reserve(6*gb, keep))
		d.free -= 9 * gb
		time.Sleep(time.Second)
		if d.write(c, 2*gb) == nil {
			t.Error("a write took the disk below its limit after another program had filled it, want a shortage")
		}
	})
}

func TestNever(t *testing.T) {
	for bytes, want := range map[int64]bool{900 * gb: false, 900*gb + 1: true, 1<<63 - 1: true} {
		short, _ := errors.AsType[*room.Shortage](newDisk(gb).Check(bytes, keep))
		if short == nil || short.Never != want {
			t.Errorf("%d bytes got %+v, want a shortage with Never = %v", bytes, short, want)
		}
	}
}

func TestIdleTransferBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(600 * gb)
		c := d.Transfer()
		must(t, c.Reserve(600*gb, keep))
		d.wantSpare(t, "just after the reservation", 0)
		time.Sleep(3 * time.Second)
		d.wantSpare(t, "without any bytes", 600*gb)

		must(t, d.write(c, 1000))
		time.Sleep(time.Second)
		d.wantSpare(t, "at a speed that needs years", 600*gb-1000)

		must(t, d.write(c, gb-1000))
		time.Sleep(room.IdleTime - time.Second)
		d.wantSpare(t, "in a short pause", 0)
		time.Sleep(time.Second)
		d.wantSpare(t, "after a long pause", 599*gb)

		must(t, d.Claim().Reserve(gb, keep))
		if d.write(c, 1) == nil {
			t.Error("the transfer went on after its room was given away, want a shortage")
		}
	})
}

func TestSlowTransferBlocksNobody(t *testing.T) {
	for rate, want := range map[int64]bool{8_000: false, 200_000: true} {
		synctest.Test(t, func(t *testing.T) {
			d := newDisk(gb)
			c := d.Transfer()
			must(t, c.Reserve(gb, keep))
			for range 10 {
				must(t, d.write(c, rate))
				time.Sleep(time.Second)
			}
			if holds := d.Check(gb/2, keep) != nil; holds != want {
				t.Errorf("a transfer of %d bytes per second holds its room: %v, want %v", rate, holds, want)
			}
		})
	}
}
