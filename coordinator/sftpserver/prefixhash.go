package sftpserver

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"consort/coordinator/content"
)

// maxSpans limits the memory for a file whose client writes separate pieces.
const maxSpans = 1024

// errScattered is returned for a file with more than maxSpans separate pieces.
var errScattered = errors.New("the file arrives in too many separate pieces: write the file roughly from its " +
	"start to its end")

// span is the half-open range [from, to) of a file's bytes.
type span struct{ from, to int64 }

// prefixHash hashes a file from its start while its pieces arrive in any order. Pieces after a gap are read back and
// hashed when the gap is filled. So the hash always covers the first bytes of the file without a gap, and a broken
// upload can resume after them.
//
// It is not safe for concurrent use. The caller has one lock for each write to the file together with its call here.
type prefixHash struct {
	sum    *content.Hasher
	hashed int64  // bytes hashed so far, all from the start
	ahead  []span // written but not hashed; sorted, with gaps between them, each ending after hashed
}

func newPrefixHash() *prefixHash { return &prefixHash{sum: content.NewHasher()} }

// add is called after b was written at off, which is not before the end of the hashed bytes. It hashes b at once if
// there is no gap.
func (p *prefixHash) add(b []byte, off int64) error {
	if off == p.hashed {
		p.sum.Write(b)
		p.hashed += int64(len(b))
		p.trim()
		return nil
	}
	return p.markWritten(off, off+int64(len(b)))
}

// markWritten adds [from, to), which is after the hashed bytes, to the spans.
func (p *prefixHash) markWritten(from, to int64) error {
	if from >= to {
		return nil
	}
	// i is the first span that touches the new one, j the first that lies wholly after it.
	i, _ := slices.BinarySearchFunc(p.ahead, from, func(s span, at int64) int { return cmp.Compare(s.to, at) })
	j := i
	for ; j < len(p.ahead) && p.ahead[j].from <= to; j++ {
		from, to = min(from, p.ahead[j].from), max(to, p.ahead[j].to)
	}
	if i == j && len(p.ahead) >= maxSpans {
		return errScattered
	}
	p.ahead = slices.Replace(p.ahead, i, j, span{from, to})
	return nil
}

// trim removes hashed bytes from the spans.
func (p *prefixHash) trim() {
	i := 0
	for i < len(p.ahead) && p.ahead[i].to <= p.hashed {
		i++
	}
	p.ahead = slices.Delete(p.ahead, 0, i)
	if len(p.ahead) > 0 && p.ahead[0].from < p.hashed {
		p.ahead[0].from = p.hashed
	}
}

// contiguous returns the number of bytes from the start without a gap, hashed or not.
func (p *prefixHash) contiguous() int64 {
	if len(p.ahead) > 0 && p.ahead[0].from == p.hashed {
		return p.ahead[0].to
	}
	return p.hashed
}

// hashMore reads back and hashes at most len(buf) of the contiguous bytes. It reports whether more are left.
func (p *prefixHash) hashMore(file io.ReaderAt, buf []byte) (more bool, err error) {
	todo := min(p.contiguous()-p.hashed, int64(len(buf)))
	if todo <= 0 {
		return false, nil
	}
	if n, err := file.ReadAt(buf[:todo], p.hashed); int64(n) < todo {
		return false, fmt.Errorf("read back what was written: %w", err)
	}
	p.sum.Write(buf[:todo])
	p.hashed += todo
	p.trim()
	return p.contiguous() > p.hashed, nil
}

// hex returns the SHA-256 of the hashed bytes.
func (p *prefixHash) hex() string { return p.sum.File().SHA256 }
