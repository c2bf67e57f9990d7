package history

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"iter"
	"slices"
)

// findPrints looks for the text of each step where the step has left it, in the whole file, and at the start of
// each line. A table can be larger than the memory, as the chain of a sampler is.
func findPrints(file *io.SectionReader, steps []*Step) []*Step {
	lastWith := map[string]*Step{} // by Print.SHA256
	for _, s := range steps {
		lastWith[s.Printed.SHA256] = s
	}
	isFound := map[*Step]bool{}
	buffer := make([]byte, 64<<10)
	look := func(start, size int64) {
		if start < 0 || start+size > file.Size() {
			return
		}
		sum := sha256.New()
		if _, err := io.CopyBuffer(sum, io.NewSectionReader(file, start, size), buffer); err != nil {
			return
		}
		if s := lastWith[hex.EncodeToString(sum.Sum(nil))]; s != nil {
			isFound[s] = true
		}
	}

	sizes := map[string][]int64{} // of the missing texts, by Print.FirstLine
	for _, s := range lastWith {
		look(s.Printed.End-s.Printed.Size, s.Printed.Size)
		if !isFound[s] && s.Printed.Size == file.Size() {
			look(0, file.Size())
		}
		if !isFound[s] && !slices.Contains(sizes[s.Printed.FirstLine], s.Printed.Size) {
			sizes[s.Printed.FirstLine] = append(sizes[s.Printed.FirstLine], s.Printed.Size)
		}
	}
	for start, line := range hashLines(file) {
		if len(isFound) == len(lastWith) {
			break
		}
		for _, size := range sizes[line] {
			look(start, size)
		}
	}
	return slices.DeleteFunc(slices.Clone(steps), func(s *Step) bool { return !isFound[s] })
}

// hashLines yields the offset of each line, and its SHA-256 without the newline. The first zero byte ends the lines, so
// that a large image is not read to its end.
func hashLines(file io.Reader) iter.Seq2[int64, string] {
	return func(yield func(int64, string) bool) {
		reader := bufio.NewReaderSize(file, 64<<10)
		sum := sha256.New()
		var start, end int64
		for {
			part, err := reader.ReadSlice('\n')
			if bytes.IndexByte(part, 0) >= 0 {
				return
			}
			end += int64(len(part))
			sum.Write(bytes.TrimSuffix(part, []byte("\n")))
			if errors.Is(err, bufio.ErrBufferFull) {
				continue
			}
			if !yield(start, hex.EncodeToString(sum.Sum(nil))) || err != nil {
				return
			}
			start = end
			sum.Reset()
		}
	}
}
