package wal

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"strconv"
	"syscall"
)

const header = "consort-log 1\n"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checkLine(text []byte) error {
	if len(text) == 0 || len(text) > MaxLine || bytes.IndexByte(text, '\n') >= 0 {
		return fmt.Errorf("%w: %d bytes", ErrLine, len(text))
	}
	return nil
}

// encode returns a line of the file, with checksum, length and synced in front of the text.
func encode(text []byte, synced int64) []byte {
	numbers := fmt.Appendf(nil, "%d %d ", len(text), synced)
	sum := crc32.Update(crc32.Checksum(numbers, castagnoli), castagnoli, text)
	return fmt.Appendf(make([]byte, 0, len(text)+len(numbers)+10), "%08x %s%s\n", sum, numbers, text)
}

// decode reads a line of the file, without its line feed. It accepts only what encode writes.
func decode(line []byte) (text []byte, synced int64, ok bool) {
	sum, rest, found := bytes.Cut(line, []byte(" "))
	if !found || len(sum) != 8 {
		return nil, 0, false
	}
	want, err := strconv.ParseUint(string(sum), 16, 32)
	if err != nil || uint32(want) != crc32.Checksum(rest, castagnoli) {
		return nil, 0, false
	}
	length, rest, found := bytes.Cut(rest, []byte(" "))
	if !found {
		return nil, 0, false
	}
	upto, text, found := bytes.Cut(rest, []byte(" "))
	if !found {
		return nil, 0, false
	}
	n, err1 := strconv.Atoi(string(length))
	synced, err2 := strconv.ParseInt(string(upto), 10, 64)
	if err1 != nil || err2 != nil || n != len(text) || checkLine(text) != nil || synced < 0 {
		return nil, 0, false
	}
	return text, synced, true
}

// scan calls replay with every line of data, and returns the length of the valid part.
func scan(data []byte, replay func([]byte) error) (good int64, err error) {
	if !bytes.HasPrefix(data, []byte(header)) {
		return 0, fmt.Errorf("%w: it must begin with %q", ErrNotALog, header)
	}

	at := len(header)
	for at < len(data) {
		end := bytes.IndexByte(data[at:], '\n')
		if end < 0 {
			break
		}
		text, _, ok := decode(data[at : at+end])
		if !ok {
			break
		}
		if err := replay(text); err != nil {
			return 0, fmt.Errorf("line at byte %d: %w", at, err)
		}
		at += end + 1
	}

	if err := checkTail(data[at:], int64(at)); err != nil {
		return 0, err
	}
	return int64(at), nil
}

// checkTail decides whether bytes after the valid part can be the end of an interrupted write. They cannot if a later
// line shows that they had been synced, or if a valid line follows and no byte before it is NUL: bytes that a power
// cut has destroyed read as NUL, which no line contains.
func checkTail(tail []byte, at int64) error {
	gap := -1 // length of the damaged part before the first valid line
	next := 0
	for line := range bytes.Lines(tail) {
		if _, synced, ok := decode(bytes.TrimSuffix(line, []byte("\n"))); ok && line[len(line)-1] == '\n' {
			if gap < 0 {
				gap = next
			}
			if synced > at {
				return fmt.Errorf("%w: the line at byte %d is not valid, although the first %d bytes had been "+
					"safely written to disk",
					ErrCorrupt, at, synced)
			}
		}
		next += len(line)
	}

	if gap >= 0 && bytes.IndexByte(tail[:gap], 0) < 0 {
		return fmt.Errorf("%w: the line at byte %d is not valid, but later ones are", ErrCorrupt, at)
	}
	return nil
}

// datasync is fsync without the file's times.
func datasync(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if !errors.Is(err, syscall.EINTR) {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}
